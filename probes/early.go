package probes

import (
	"math/rand/v2"
	"time"

	"muster/catalog"
)

// retryFirst is the first pause after a failure of a check that has never succeeded. It is
// doubled with each, up to the interval: a program that is about to listen is found soon.
const retryFirst = time.Second

// pacer says when a check is probed next. It belongs to the goroutine that probes.
type pacer struct {
	interval time.Duration
	retry    time.Duration // next pause of a check that has yet to succeed; 0: it has
	shift    time.Duration // taken off the next pause, once
}

// newPacer returns a pacer. crowd is how many other checks started with this one.
func newPacer(interval time.Duration, succeeded bool, crowd int) pacer {
	p := pacer{interval: interval}
	if !succeeded {
		p.retry = retryFirst
	}
	// Many checks that start together are probed together at first, and then all over the interval.
	const few, apart = 100, 10 * time.Millisecond
	if spread := min(interval, time.Duration(crowd-few)*apart); spread > 0 {
		p.shift = rand.N(spread)
	}
	return p
}

// after returns the time from the start of a probe to that of the next one, given what the probe
// saw and the status of the check. One that does not fail yet is not hurried to do so.
func (p *pacer) after(saw, status catalog.Status) time.Duration {
	if saw != "" && saw != catalog.Critical {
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

// Registered tells the Runner that somebody registered a service again, as programs do when they
// start. Those of its checks that fail are probed soon, as if they were new.
func (r *Runner) Registered(serviceID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.checks {
		if c.def.ServiceID == serviceID {
			signal(c.anew)
		}
	}
}
