package local

import (
	"context"
	"time"
)

const (
	// coalesceDelay is how long the first change after a quiet period waits, so that checks that fail together share
	// one raft entry.
	coalesceDelay = 3 * time.Millisecond
	// urgentGap is the minimum time between two raft entries of this agent.
	urgentGap = 20 * time.Millisecond
	// Routine changes cause at most routineBurst entries per routinePeriod. This bounds the load that an agent with
	// flapping checks puts on the cluster.
	routineBurst  = 4
	routinePeriod = 400 * time.Millisecond
	// flapWindow defines flapping: a failure within this time of the check's second-last transition is routine, not
	// urgent.
	flapWindow = 3 * time.Second
	// driftDelay is the delay before the syncer reacts to a change of this node's rows in the catalog. Usually the
	// change is its own write, seen late. The delay also slows two writers that fight over a row.
	driftDelay = 500 * time.Millisecond
)

// triggers start a pass early. Each channel fires by being closed. A nil channel is disabled.
type triggers struct {
	requested  <-chan struct{} // a caller waits; not paced, as each call costs at most one pass
	urgent     <-chan struct{} // a change that must be synced at once
	routine    <-chan struct{} // any other change that must be synced
	aclChanged <-chan struct{} // denied writes may be allowed now
	drift      <-chan struct{} // this node's rows changed in the catalog
}

// pacer limits the rate of raft entries. The zero value has no recent writes.
type pacer struct {
	writes [routineBurst]time.Time // ring buffer
	next   int                     // index of the oldest write
}

// record notes that an entry was written.
func (p *pacer) record(now time.Time) {
	p.writes[p.next] = now
	p.next = (p.next + 1) % routineBurst
}

// nextUrgent returns the earliest time to send an urgent change that occurs now.
func (p *pacer) nextUrgent(now time.Time) time.Time {
	last := p.writes[(p.next+routineBurst-1)%routineBurst]
	return later(now.Add(coalesceDelay), last.Add(urgentGap))
}

// nextRoutine returns the earliest time to send a routine change that occurs now.
func (p *pacer) nextRoutine(now time.Time) time.Time {
	return later(p.nextUrgent(now), p.writes[p.next].Add(routinePeriod))
}

// waitForPass waits until pause ends, or until a trigger has fired and the pacer allows a pass. It returns false if ctx
// ends.
func waitForPass(ctx context.Context, w triggers, pause time.Duration, p *pacer) bool {
	end := time.Now().Add(pause)
	timer := time.NewTimer(pause)
	defer timer.Stop()
	by := func(at time.Time) {
		if at.Before(end) {
			end = at
			timer.Reset(time.Until(end))
		}
	}
	for {
		select {
		case <-ctx.Done():
			return false
		case <-w.requested:
			return true
		case <-w.urgent:
			w.urgent = nil
			by(p.nextUrgent(time.Now()))
		case <-w.aclChanged:
			w.aclChanged = nil
			by(p.nextUrgent(time.Now()))
		case <-w.routine:
			w.routine = nil
			by(p.nextRoutine(time.Now()))
		case <-w.drift:
			w.drift = nil
			by(time.Now().Add(driftDelay))
		case <-timer.C:
			return true
		}
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
