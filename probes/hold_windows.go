package probes

// defaultMaxHeld returns the same value as on a Unix system whose limit is unknown.
func defaultMaxHeld() int { return 256 }
