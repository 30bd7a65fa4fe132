package logging

import (
	"log"
	"log/slog"
	"os"
)

// ResetStandard makes Go's standard log write to stderr, as it does by default.
//
// raft-wal imports capnslog through a package of etcd, and capnslog takes the standard log for itself in its init
// function. It writes its own format to stderr, or straight to journald if the parent process is init.
func ResetStandard() {
	log.SetFlags(log.LstdFlags)
	log.SetOutput(os.Stderr)
}

// TakeStandard sends the lines of Go's standard log to l, until the next call or [ResetStandard].
//
// Libraries such as net/http and quic-go write there. Their lines would otherwise break a log of JSON lines, miss the log
// file and `muster monitor`, and block while nobody reads stderr.
func (l *Logger) TakeStandard() {
	log.SetFlags(0) // the line gets its time from l
	log.SetOutput(slog.NewLogLogger(l.With("component", "library").Handler(), slog.LevelInfo).Writer())
}
