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

// position is an index in one history. A zero lineage is unknown, and stands for any.
type position struct {
	lineage catalog.Lineage
	index   uint64
}

// reachedBy reports whether a state holds everything up to the position. A higher index of another history does not.
func (p position) reachedBy(s *state.Snapshot) bool {
	return s.Index >= p.index && (p.lineage == catalog.Lineage{} || p.lineage == s.Lineage())
}

// readPosition returns what a state must reach to be as fresh as a mode asks. The member must lead.
func readPosition(ctx context.Context, m Member, state *state.State, mode catalog.Consistency) (position, error) {
	index, err := m.ReadIndex(ctx, mode)
	return position{state.Snapshot().Lineage(), index}, err
}

// indexes asks the leader for the index of a mode, for many readers at once: one
// request is under way, and the next serves all who have come since that one began.
// A reader is never served by a request that began before it.
type indexes struct {
	f    *Forwarder
	mode catalog.Consistency
	work sync.WaitGroup

	mu   sync.Mutex
	busy bool
	over bool   // closed
	next *round // nil while nobody waits for it

	failures int // in a row; of run alone
}

// round is a request with its readers.
type round struct {
	done    chan struct{} // closed when at and err are set
	at      position
	err     error
	readers int // under indexes.mu until the request begins
}

func newIndexes(f *Forwarder, mode catalog.Consistency) *indexes { return &indexes{f: f, mode: mode} }

// get returns a position that was the leader's after get was called.
func (x *indexes) get(ctx context.Context) (position, error) {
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

// join enters the next round.
func (x *indexes) join() *round {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.next != nil {
		x.next.readers++
		return x.next
	}
	r := &round{done: make(chan struct{}), readers: 1}
	x.next = r
	if !x.busy && !x.over {
		x.busy = true
		x.work.Go(x.run)
	}
	return r
}

// close returns when no request is under way; the forwarder's context has ended.
func (x *indexes) close() {
	x.mu.Lock()
	x.over = true
	x.mu.Unlock()
	x.work.Wait()
}

// run serves rounds until nobody waits for one. An attempt after a failed one may
// turn to another server.
func (x *indexes) run() {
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
		x.f.cfg.Metrics.Shared(r.readers - 1) // nobody enters it any more
		r.at, r.err = x.fetch(x.failures)
		x.failures++
		if r.err == nil {
			x.failures = 0
		}
		close(r.done)
	}
}

// fetch asks once.
func (x *indexes) fetch(attempt int) (position, error) {
	f := x.f
	leader, _ := f.leader()
	addr, relay := f.target(leader, attempt)
	if f.leads(addr) {
		ctx, cancel := context.WithTimeoutCause(f.ctx, f.cfg.Attempt, errSlow)
		defer cancel()
		return readPosition(ctx, f.cfg.Member, f.cfg.State(), x.mode)
	}
	if addr == "" {
		return position{}, f.leaderless()
	}
	f.cfg.Metrics.Indexed()
	r, _, err := f.ask(f.ctx, addr, query{path: pathIndex, params: url.Values{"mode": {nameOf(x.mode)}}, relay: relay})
	switch {
	case err != nil:
		return position{}, err
	case r.Effect == elsewhere:
		return position{}, fmt.Errorf("%s does not lead", addr)
	case r.Code != "":
		return position{}, errors.New(r.Text)
	}
	return position{r.Lineage, r.Index}, nil
}
