package probes

import (
	"context"
	"time"

	"muster/catalog/pkg/owndelay"
)

const (
	// Probes are restrained while the agent has been delayed for restraintDelay within the last restraintWindow.
	restraintWindow = 2 * time.Second
	restraintDelay  = restraintWindow / 4

	restrainedProbes = 2
	// After startTime a probe waits for its target, which takes no CPU.
	startTime = 5 * time.Millisecond
)

// restraint lets a delayed agent start only a few probes at a time.
//
// An agent that lacks the CPU for its checks soon has a probe running for each of them. Heartbeats, pings and queries
// wait behind all of those at every step, and the whole host fails. With few probes at a time, only the checks fall behind.
type restraint struct {
	own   *owndelay.Meter
	turns chan struct{} // one token for each probe that is starting
}

func newRestraint(own *owndelay.Meter) restraint {
	return restraint{own: own, turns: make(chan struct{}, restrainedProbes)}
}

func (r restraint) applies() bool { return r.own.Within(restraintWindow) >= restraintDelay }

// await returns when a probe may start, or when ctx ends. Call done after the probe.
func (r restraint) await(ctx context.Context) (done func()) {
	nothing := func() {}
	if !r.applies() {
		return nothing
	}

	select {
	case r.turns <- struct{}{}:
	case <-ctx.Done():
		return nothing
	}

	endTurn := func() { <-r.turns }
	if !r.applies() { // all that wait start now
		endTurn()
		return nothing
	}

	stop := r.own.AfterFunc(startTime, endTurn)
	return func() {
		if stop() {
			endTurn()
		}
	}
}
