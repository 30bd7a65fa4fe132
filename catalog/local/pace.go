package local

import (
	"context"
	"time"
)

const (
	// coalesceDelay is how long the first change after a quiet period waits, so that checks that fail together share
	// one raft entry.
	coalesce = 3 * time.Millisecond
	// urgentGap is the minimum time between two raft entries of this agent.
	urgentGap = 20 * time.Millisecond
	// Routine changes cause at most routineBurst entries per routinePeriod. This bounds the load that an agent with
	// flapping checks puts on the cluster.
	newsBurst  = 4
	newsPeriod = 400 * time.Millisecond
	// flapWindow defines flapping: a failure within this time of the check's second-last transition is routine, not
	// urgent.
	restless = 3 * time.Second
	// driftDelay is the delay before the syncer reacts to a change of this node's rows in the catalog. Usually the
	// change is its own write, seen late. The delay also slows two writers that fight over a row.
	settle = 500 * time.Millisecond
)

// triggers start a pass early. Each channel fires by being closed. A nil channel is disabled.
type wakes struct {
	waited  <-chan struct{} // a caller waits; not paced, as each call costs at most one pass
	urgent  <-chan struct{} // a change that must be synced at once
	news    <-chan struct{} // any other change that must be synced
	allowed <-chan struct{} // denied writes may be allowed now
	behind  <-chan struct{} // this node's rows changed in the catalog
}

// pacer limits the rate of raft entries. The zero value has no recent writes.
type pace struct {
	wrote [newsBurst]time.Time // ring buffer
	next  int                  // index of the oldest write
}

// record notes that an entry was written.
func (p *pace) write(now time.Time) {
	p.wrote[p.next] = now
	p.next = (p.next + 1) % newsBurst
}

// nextUrgent returns the earliest time to send an urgent change that occurs now.
func (p *pace) urgent(now time.Time) time.Time {
	last := p.wrote[(p.next+newsBurst-1)%newsBurst]
	return later(now.Add(coalesce), last.Add(urgentGap))
}

// nextRoutine returns the earliest time to send a routine change that occurs now.
func (p *pace) news(now time.Time) time.Time {
	return later(p.urgent(now), p.wrote[p.next].Add(newsPeriod))
}

// waitForPass waits until pause ends, or until a trigger has fired and the pacer allows a pass. It returns false if ctx
// ends.
func rest(ctx context.Context, w wakes, pause time.Duration, p *pace) bool {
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
		case <-w.waited:
			return true
		case <-w.urgent:
			w.urgent = nil
			by(p.urgent(time.Now()))
		case <-w.allowed:
			w.allowed = nil
			by(p.urgent(time.Now()))
		case <-w.news:
			w.news = nil
			by(p.news(time.Now()))
		case <-w.behind:
			w.behind = nil
			by(time.Now().Add(settle))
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
