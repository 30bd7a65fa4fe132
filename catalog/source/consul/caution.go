package consul

import "time"

// lossGuard delays removals when a side may have lost rows by accident: after a restore, with a new data directory, or
// with a token that can read less than before. The delay gives agents time to register again.
type lossGuard struct {
	settle time.Duration // how long removals are delayed
	until  time.Time     // zero if nothing is delayed
	resets int           // index resets seen so far
}

const (
	// SettleTime is how long copies are kept after a suspected data loss. Consul agents sync with their servers every
	// minute, or every few minutes in clusters of thousands.
	SettleTime = 10 * time.Minute
	// fewRows is how many rows may vanish at once without suspicion.
	fewRows = 10
)

// holds reports whether removals must wait. Of copies rows, lost have vanished without a replacement. resets counts how
// often the side's index went backwards.
func (c *lossGuard) holds(lost, copies, resets int, now time.Time) bool {
	switch {
	case resets != c.resets, c.until.IsZero() && lost > fewRows && 2*lost > copies:
		c.until, c.resets = now.Add(c.settle), resets
	case !now.Before(c.until) && lost == 0:
		c.until = time.Time{}
	}
	return now.Before(c.until)
}
