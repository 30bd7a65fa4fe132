package rpc

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"

	"muster/catalog"
	"muster/catalog/state"
)

// position is an index in one history. A zero lineage is unknown and matches any.
type position struct {
	lineage catalog.Lineage
	index   uint64
}

// reachedBy reports whether a state holds everything up to the position. A higher index in another history does not
// count.
func (p position) reachedBy(s *state.Snapshot) bool {
	return s.Index >= p.index && (p.lineage == catalog.Lineage{} || p.lineage == s.Lineage())
}

// readPosition returns the position that a state must reach to serve a read in the given mode. The member must be the
// leader.
func readPosition(ctx context.Context, m Member, state *state.State, mode catalog.Consistency) (position, error) {
	index, err := m.ReadIndex(ctx, mode)
	return position{state.Snapshot().Lineage(), index}, err
}

// indexBatcher asks the leader for the read index of one mode, on behalf of many readers. One request is in flight, and
// the next serves all readers that arrived meanwhile. A reader is never served by a request that began before it.
type indexBatcher struct {
	f    *Forwarder
	mode catalog.Consistency
	work sync.WaitGroup

	mu     sync.Mutex
	busy   bool
	closed bool
	next   *indexBatch // nil while no reader waits

	failures int // consecutive; used only by run
}

// indexBatch is one request and its readers.
type indexBatch struct {
	done    chan struct{} // closed when at and err are set
	at      position
	err     error
	readers int // guarded by indexBatcher.mu until the request begins
}

func newIndexBatcher(f *Forwarder, mode catalog.Consistency) *indexBatcher {
	return &indexBatcher{f: f, mode: mode}
}

// get returns a position that the leader had after get was called.
func (x *indexBatcher) get(ctx context.Context) (position, error) {
	r := x.join()
	select {
	case <-r.done:
		return r.at, r.err
	case <-ctx.Done():
		return position{}, context.Cause(ctx)
	case <-x.f.ctx.Done():
		return position{}, errClosed
	}
}

// join adds a reader to the next batch.
func (x *indexBatcher) join() *indexBatch {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.next != nil {
		x.next.readers++
		return x.next
	}
	r := &indexBatch{done: make(chan struct{}), readers: 1}
	x.next = r
	if !x.busy && !x.closed {
		x.busy = true
		x.work.Go(x.run)
	}
	return r
}

// close waits for the request in flight. The forwarder's context must have ended.
func (x *indexBatcher) close() {
	x.mu.Lock()
	x.closed = true
	x.mu.Unlock()
	x.work.Wait()
}

// run serves batches until no reader waits. After a failure the next attempt may go to another server.
func (x *indexBatcher) run() {
	for {
		x.mu.Lock()
		r := x.next
		x.next = nil
		if r == nil {
			x.busy = false
			x.mu.Unlock()
			return
		}
		x.mu.Unlock()
		x.f.cfg.Metrics.Shared(r.readers - 1) // no reader can join it now
		r.at, r.err = x.fetch(x.failures)
		x.failures++
		if r.err == nil {
			x.failures = 0
		}
		close(r.done)
	}
}

// fetch makes one attempt.
func (x *indexBatcher) fetch(attempt int) (position, error) {
	f := x.f
	leader, _ := f.leader()
	addr, relay := f.target(leader, attempt)
	if f.leads(addr) {
		ctx, cancel := context.WithTimeoutCause(f.ctx, f.cfg.Attempt, errSlow)
		defer cancel()
		return readPosition(ctx, f.cfg.Member, f.cfg.State(), x.mode)
	}
	if addr == "" {
		return position{}, f.noLeaderError()
	}
	f.cfg.Metrics.Indexed()
	r, _, err := f.callLeader(f.ctx, addr, query{path: pathIndex, params: url.Values{"mode": {modeName(x.mode)}}, relay: relay})
	switch {
	case err != nil:
		return position{}, err
	case r.Effect == effectNotLeader:
		return position{}, fmt.Errorf("%s is not the leader", addr)
	case r.Code != "":
		return position{}, errors.New(r.Text)
	}
	return position{r.Lineage, r.Index}, nil
}
