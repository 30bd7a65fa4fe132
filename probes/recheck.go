package probes

import (
	"time"

	"muster/catalog"
	"muster/catalog/pkg/notify"
)

// Recheck tells the Runner that a check's program may have been replaced. The check is probed at once, and then as
// often as a new one until a probe succeeds.
//
// The failures of these extra probes are reported, but change no status. A program may take five seconds to start
// between two regular probes, and its sessions must not end because somebody waits for it.
func (r *Runner) Recheck(checkID string) {
	if c := r.check(checkID); c != nil {
		notify.Signal(c.recheck)
	}
}

// recheckPlan schedules the probes of [Runner.Recheck]. The zero value has none.
type recheckPlan struct {
	at    time.Time     // of the next one
	delay time.Duration // from then to the one after it
}

func (p recheckPlan) dueBy(t time.Time) bool { return !p.at.IsZero() && !p.at.After(t) }

// after returns the plan after a probe of any kind.
func (p recheckPlan) after(start time.Time, result catalog.Status, interval time.Duration) recheckPlan {
	switch {
	case succeeded(result):
		return recheckPlan{}
	case !p.dueBy(start):
		return p
	case p.delay >= interval:
		return recheckPlan{}
	}
	return recheckPlan{at: start.Add(p.delay), delay: 2 * p.delay}
}
