package probes

import (
	"math/rand/v2"
	"time"

	"muster/catalog"
)

// initialRetry is the first retry delay of a check that has never succeeded. It doubles up to the interval, so that a
// service that is about to listen is noticed soon.
const initialRetry = time.Second

// pacer computes the delays between regular probes. The probing goroutine owns it.
type pacer struct {
	interval time.Duration
	retry    time.Duration // next retry delay; 0 once the check has succeeded
	shift    time.Duration // subtracted once from the next interval
}

// newPacer returns a pacer for a check that started at the same time as startedWith other checks.
func newPacer(interval time.Duration, succeeded bool, startedWith int) pacer {
	p := pacer{interval: interval}
	if !succeeded {
		p.retry = initialRetry
	}
	// The first probes of a large batch run together. The shift spreads later ones over the interval.
	const few, apart = 100, 10 * time.Millisecond
	if spread := min(interval, time.Duration(startedWith-few)*apart); spread > 0 {
		p.shift = rand.N(spread)
	}
	return p
}

// nextDelay returns the time from the start of a probe to the start of the next. A check that is not critical yet gets
// no quick retries, because they would make it reach its failure threshold early.
func (p *pacer) nextDelay(result, status catalog.Status) time.Duration {
	if result != "" && result != catalog.Critical {
		p.retry = 0
	}
	if p.retry > 0 && p.retry < p.interval && status == catalog.Critical {
		pause := p.retry
		p.retry *= 2
		return pause - rand.N(pause/8)
	}
	pause := p.interval - p.shift
	p.shift = 0
	return pause
}

// Registered tells the Runner that a service was registered again, which usually means that it restarted. Its failing
// checks are probed soon, like new ones.
func (r *Runner) Registered(serviceID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.checks {
		if c.def.ServiceID == serviceID {
			signal(c.reregistered)
		}
	}
}
