package local

import (
	"context"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/state"
)

// failureTimer measures how long a failed probe takes to appear in the catalog that this agent's DNS reads.
type failureTimer struct {
	node     string
	snapshot func() *state.Snapshot
	observe  func(time.Duration)

	mu      sync.Mutex
	pending map[string]time.Time // by check ID: when the failure was seen
	wake    chan struct{}        // capacity 1
}

func newFailureTimer(node string, snapshot func() *state.Snapshot, observe func(time.Duration)) *failureTimer {
	return &failureTimer{node: node, snapshot: snapshot, observe: observe, pending: map[string]time.Time{}, wake: make(chan struct{}, 1)}
}

// record notes a probe result before it is sent to the catalog.
func (f *failureTimer) record(checkID string, res health.Result) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if res.Status != catalog.Critical {
		delete(f.pending, checkID)
		return
	}
	if _, waiting := f.pending[checkID]; waiting {
		return
	}
	if c := f.snapshot().Check(f.node, checkID); c != nil && (c.Status == catalog.Critical || !res.AppliesTo(c)) {
		return // the catalog will not change
	}
	f.pending[checkID] = res.Seen
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// run measures until ctx ends.
func (f *failureTimer) run(ctx context.Context) {
	for {
		snap := f.snapshot()
		var changed <-chan struct{}
		if f.collect(snap) > 0 {
			changed = snap.NodeIndex(f.node).Changed
		}
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case <-changed:
		}
	}
}

// maxFailureWait ends the wait for a failure that never arrives because its check was removed.
const maxFailureWait = time.Minute

// collect measures the pending failures that the snapshot shows, and returns how many are still pending.
func (f *failureTimer) collect(snap *state.Snapshot) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, seen := range f.pending {
		waited := time.Since(seen)
		if c := snap.Check(f.node, id); c != nil && c.Status == catalog.Critical {
			f.observe(waited)
			delete(f.pending, id)
		} else if waited > maxFailureWait {
			delete(f.pending, id)
		}
	}
	return len(f.pending)
}
