package probes

import (
	"context"
	"sync"
	"sync/atomic"

	"muster/catalog"
)

// wakeBurst is how many wake-ups may cause probes in a row. After that, the limit is one per catalog.MinInterval. It is
// more than 1 because a target that is shutting down may still accept connections when the first one closes.
const wakeBurst = 3

// Causes of a wake-up. They are metric labels.
const (
	wokenByConnection = "connection"
	wokenByProcess    = "process"
	wokenByListener   = "listener"
)

// waker requests probes between intervals. A wake-up never changes the status by itself.
type waker struct {
	woken   chan struct{}
	healthy chan struct{} // signals a result that was not critical
	failed  atomic.Bool   // set by a critical result
}

func newWaker() *waker {
	return &waker{woken: make(chan struct{}, 1), healthy: make(chan struct{}, 1)}
}

// wake requests a probe now, or right after the running one.
func (c *check) wake(by string) {
	select {
	case c.waker.woken <- struct{}{}:
		c.runner.cfg.Metrics.Woken(by)
	default: // already requested
	}
}

// observe records the status of a probe.
func (w *waker) observe(status catalog.Status) {
	if status == catalog.Critical {
		w.failed.Store(true)
		return
	}
	signal(w.healthy)
}

// signal sends on a channel with a buffer of one, unless a signal is already waiting.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// reset discards the results observed so far.
func (w *waker) reset() {
	w.failed.Store(false)
	select {
	case <-w.healthy:
	default:
	}
}

// startWakers starts the connection hold and process watch that the definition requests. They run until ctx ends, and
// the returned function waits for them.
func (c *check) startWakers(ctx context.Context) (wait func()) {
	var wg sync.WaitGroup
	if c.def.Hold {
		wg.Go(func() { c.hold(ctx) })
	}
	if c.def.Pid != 0 || c.def.PidFile != "" {
		wg.Go(func() { c.watchProcess(ctx) })
	}
	return wg.Wait
}
