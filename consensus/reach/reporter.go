package reach

import (
	"log/slog"
	"slices"
	"strings"
	"time"

	"muster/catalog/pkg/throttle"
)

const (
	// The pause between two lines starts at minLogInterval. It grows up to maxLogInterval while a link flaps.
	minLogInterval = 10 * time.Second
	maxLogInterval = 5 * time.Minute
	// maxLoggedHosts limits the names in one line.
	maxLoggedHosts = 20
)

// reporter writes the tracker's log lines.
type reporter struct {
	log               *slog.Logger
	changes, failures *throttle.Log
	logged            []string // the hosts of the last line
}

func newReporter(log *slog.Logger) reporter {
	return reporter{
		log:      log,
		changes:  &throttle.Log{Interval: minLogInterval, MaxInterval: maxLogInterval},
		failures: &throttle.Log{Interval: minLogInterval, MaxInterval: maxLogInterval},
	}
}

// report logs the set if it differs from the last line. One goroutine calls it in each round, so a change that the
// throttle holds back is logged later.
func (r *reporter) report(out *Set) {
	names := out.Names()
	if slices.Equal(names, r.logged) || !r.changes.Allow() {
		return
	}
	r.logged = names

	if len(names) == 0 {
		r.log.Info("no host is out of reach any more")
		return
	}

	shown := names[:min(len(names), maxLoggedHosts)]
	r.log.Warn("this agent cannot reach some hosts, so its DNS answers prefer others; check the network",
		"count", len(names), "hosts", strings.Join(shown, ", "))
}

// cannotTry logs an attempt that did not leave this host. Any goroutine may call it.
func (r *reporter) cannotTry(node string, err error) {
	if r.failures.Allow() {
		r.log.Warn("cannot test whether a host is in reach", "host", node, "error", err)
	}
}
