package rpc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/state"
)

const (
	// writeVisibleTimeout is how long a write waits for the local state to show it.
	writeVisibleTimeout = time.Second
	// catchUpTimeout is how long a read waits for the local state. After that it is better to ask another server.
	catchUpTimeout = 500 * time.Millisecond
	// stateRecheck is how often a waiting reader checks whether the agent has replaced its state.
	stateRecheck = 100 * time.Millisecond
)

// Read returns once the local state is fresh enough for the mode. Stale returns immediately, with an error while
// nothing is loaded. The other modes wait until the state reaches the leader's index.
//
// Read waits through elections until ctx ends, or for 10 s if ctx has no deadline, and then returns Unavailable. It
// returns [catalog.ErrBehind] if a leader has answered but the local state does not catch up.
func (f *Forwarder) Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	if mode == catalog.Stale {
		return f.stale(ctx)
	}
	if f.cfg.Member != nil {
		if cause := f.cfg.Member.Diverged(); cause != nil {
			return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "%w: %w", catalog.ErrBehind, cause)
		}
	}
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()

	began := time.Now()
	for attempt := 0; ; attempt++ {
		leader, changed := f.leader()
		fresh, err := f.tryRead(ctx, leader, mode)
		if err == nil {
			return fresh, nil
		}
		if errors.Is(err, catalog.ErrBehind) {
			return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "%w", err)
		}
		if !f.pause(ctx, changed, attempt) {
			return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "%w", f.withCause(err, began))
		}
		f.cfg.Metrics.Retried("index")
	}
}

// stale returns the freshness of the local state without waiting.
func (f *Forwarder) stale(ctx context.Context) (catalog.Freshness, error) {
	if f.cfg.Member != nil {
		return f.cfg.Member.Read(ctx, catalog.Stale)
	}
	fresh, loaded := f.cfg.Stale()
	if !loaded {
		return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "the catalog is still being loaded, try again")
	}
	return fresh, nil
}

// tryRead makes one attempt.
func (f *Forwarder) tryRead(ctx context.Context, leader string, mode catalog.Consistency) (catalog.Freshness, error) {
	if f.leads(leader) {
		return f.cfg.Member.Read(ctx, mode)
	}
	at, err := f.indexes[mode].get(ctx)
	if err != nil {
		return catalog.Freshness{}, err
	}
	return catalog.Freshness{KnownLeader: true}, f.local.awaitWithin(ctx, catchUpTimeout, at)
}

// stateWaiter waits for the agent's own copy of the catalog to reach a position.
type stateWaiter struct {
	current func() *state.State
	pull    func(index uint64) // hurries a client's feed; it may be nil
	closed  <-chan struct{}
	missed  atomic.Pointer[position] // the last position that the state did not reach in time
}

// awaitWithin waits a short time for the local state to reach a position. After a miss it does not wait again until the
// state has reached the missed position: this server's disk may hang, or it may be loading a large catalog.
func (w *stateWaiter) awaitWithin(ctx context.Context, limit time.Duration, at position) error {
	now := w.current().Snapshot()
	if at.reachedBy(now) {
		return nil
	}
	if w.pull != nil {
		w.pull(at.index)
	}
	if missed := w.missed.Load(); missed != nil && missed.lineage == at.lineage && missed.index <= at.index && !missed.reachedBy(now) {
		return catalog.ErrBehind
	}
	short, cancel := context.WithTimeoutCause(ctx, limit, catalog.ErrBehind)
	defer cancel()
	err := w.await(short, at)
	if errors.Is(err, catalog.ErrBehind) {
		w.missed.Store(&at)
	}
	return err
}

// await waits until the local state has reached a position.
func (w *stateWaiter) await(ctx context.Context, at position) error {
	var tick <-chan time.Time
	for {
		state := w.current()
		now := state.Snapshot()
		if at.reachedBy(now) {
			return nil
		}
		if tick == nil {
			ticker := time.NewTicker(stateRecheck)
			defer ticker.Stop()
			tick = ticker.C
		}
		select {
		case <-state.Reached(max(at.index, now.Index+1)):
		case <-tick:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-w.closed:
			return errClosed
		}
	}
}

// catchUp waits briefly for the local state to show a forwarded write.
func (w *stateWaiter) catchUp(ctx context.Context, index uint64) {
	_ = w.awaitWithin(ctx, writeVisibleTimeout, position{index: index}) // the write has succeeded either way
}

// isBehind reports whether the local state still lacks a position that it did not reach in time.
func (w *stateWaiter) isBehind() bool {
	missed := w.missed.Load()
	if missed == nil {
		return false
	}

	now := w.current().Snapshot()
	return missed.inLineageOf(now) && now.Index < missed.index
}

// position is an index in one lineage. A zero lineage is unknown and matches any.
type position struct {
	lineage catalog.Lineage
	index   uint64
}

// reachedBy reports whether a state holds everything up to the position. A higher index in another lineage does not
// count.
func (p position) reachedBy(s *state.Snapshot) bool {
	return s.Index >= p.index && p.inLineageOf(s)
}

func (p position) inLineageOf(s *state.Snapshot) bool {
	return p.lineage == catalog.Lineage{} || p.lineage == s.Lineage()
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
	r, _, err := f.callLeader(f.ctx, addr, query{path: pathIndex, params: indexParams(x.mode), relay: relay, short: true})
	switch {
	case err != nil:
		return position{}, err
	case r.Effect == effectNotLeader:
		return position{}, fmt.Errorf("%s is not the leader", addr)
	case r.Code != "":
		return position{}, errors.New(r.Text)
	}
	return position{r.Lineage, f.neededIndex(r)}, nil
}

// askIndex asks one server of a datacenter ("" is the local one) for a read index. A follower names its leader instead.
func (f *Forwarder) askIndex(ctx context.Context, dc, addr string, params url.Values) (reply, error) {
	ctx, cancel := f.bind(acl.WithSecret(ctx, "")) // the route needs no token
	defer cancel()

	resp, err := f.roundTrip(ctx, dc, addr, query{path: pathIndex, params: params})
	if err != nil {
		return reply{}, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return reply{}, fmt.Errorf("ask %s: %w", addr, responseError(resp))
	}

	r, err := decodeReply(resp.Body)
	if err != nil {
		return reply{}, fmt.Errorf("ask %s: %w", addr, err)
	}
	return r, nil
}

// neededIndex returns the index that the local state must reach for a reply. A client holds no keys, so it needs only
// the last change that its feed carries.
func (f *Forwarder) neededIndex(r reply) uint64 {
	if f.cfg.Member == nil && r.Needed > 0 {
		return r.Needed
	}
	return r.Index
}
