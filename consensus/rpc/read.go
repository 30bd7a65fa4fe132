package rpc

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"muster/catalog"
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
		if cause := f.cfg.Member.Quarantined(); cause != nil {
			return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "%w: %w", catalog.ErrBehind, cause)
		}
	}
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	for attempt := 0; ; attempt++ {
		leader, changed := f.leader()
		fresh, err := f.tryRead(ctx, leader, mode)
		if err == nil {
			return fresh, nil
		}
		if errors.Is(err, catalog.ErrBehind) || !f.pause(ctx, changed, attempt) {
			return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "%w", err)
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
	return catalog.Freshness{KnownLeader: true}, f.awaitWithin(ctx, catchUpTimeout, at)
}

// awaitWithin waits a short time for the local state to reach a position. After a miss it does not wait again until the
// state has reached the missed position: this server's disk may hang, or it may be loading a large catalog.
func (f *Forwarder) awaitWithin(ctx context.Context, limit time.Duration, at position) error {
	now := f.cfg.State().Snapshot()
	if at.reachedBy(now) {
		return nil
	}
	if missed := f.missed.Load(); missed != nil && missed.lineage == at.lineage && missed.index <= at.index && !missed.reachedBy(now) {
		return catalog.ErrBehind
	}
	short, cancel := context.WithTimeoutCause(ctx, limit, catalog.ErrBehind)
	defer cancel()
	err := f.await(short, at)
	if errors.Is(err, catalog.ErrBehind) {
		f.missed.Store(&at)
	}
	return err
}

// await waits until the local state has reached a position.
func (f *Forwarder) await(ctx context.Context, at position) error {
	var tick <-chan time.Time
	for {
		state := f.cfg.State()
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
		case <-f.ctx.Done():
			return errClosed
		}
	}
}

// catchUp waits briefly for the local state to show a forwarded write.
func (f *Forwarder) catchUp(ctx context.Context, index uint64) {
	_ = f.awaitWithin(ctx, writeVisibleTimeout, position{index: index}) // the write has succeeded either way
}

// ProxyRead is like Proxy, for a read that this agent cannot serve. It forwards to another local server whose state is
// current.
func (f *Forwarder) ProxyRead() http.Handler {
	return f.proxy(func() []string {
		return slices.DeleteFunc(slices.Clone(f.cfg.Servers()), func(addr string) bool { return addr == f.cfg.Address })
	}, f.cfg.Hold)
}

// behindHeader marks the response of a server whose state is too far behind to serve a read.
const behindHeader = "X-Muster-Behind"
