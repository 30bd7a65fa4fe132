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
	// showTime is how long a write waits for this agent's own state to show it.
	showTime = time.Second
	// soon is how long a read waits for this agent's own state. After that another server is the better one to ask.
	soon = 500 * time.Millisecond
	// recheck is how often a reader looks whether the state it waits on is still the agent's.
	recheck = 100 * time.Millisecond
)

// Read returns once the agent's own state is as fresh as the mode asks: Stale at
// once, with an error while nothing was loaded; the others when it has reached the leader's index. It waits out elections
// until ctx ends, or for 10 s if it does not; the error is Unavailable then. It is a [catalog.ErrBehind] as soon as a
// leader has answered and the state does not get there.
func (f *Forwarder) Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	if mode == catalog.Stale {
		return f.stale(ctx)
	}
	if f.cfg.Member != nil {
		if cause := f.cfg.Member.Quarantined(); cause != nil {
			return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "%w: %w", catalog.ErrBehind, cause)
		}
	}
	ctx, cancel := bound(ctx)
	defer cancel()
	for attempt := 0; ; attempt++ {
		leader, changed := f.leader()
		fresh, err := f.freshen(ctx, leader, mode)
		if err == nil {
			return fresh, nil
		}
		if errors.Is(err, catalog.ErrBehind) || !f.pause(ctx, changed, attempt) {
			return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "%w", err)
		}
		f.cfg.Metrics.Retried("index")
	}
}

// stale describes the agent's own state as it is.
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

// freshen makes one attempt.
func (f *Forwarder) freshen(ctx context.Context, leader string, mode catalog.Consistency) (catalog.Freshness, error) {
	if f.leads(leader) {
		return f.cfg.Member.Read(ctx, mode)
	}
	at, err := f.indexes[mode].get(ctx)
	if err != nil {
		return catalog.Freshness{}, err
	}
	return catalog.Freshness{KnownLeader: true}, f.reachWithin(ctx, soon, at)
}

// reachWithin waits a short time for the agent's state to reach a position. A state that has
// missed one is not waited for again until it has reached that one: the disk
// of this server may hang, or it may be loading a large catalog.
func (f *Forwarder) reachWithin(ctx context.Context, limit time.Duration, at position) error {
	now := f.cfg.State().Snapshot()
	if at.reachedBy(now) {
		return nil
	}
	if missed := f.missed.Load(); missed != nil && missed.lineage == at.lineage && missed.index <= at.index && !missed.reachedBy(now) {
		return catalog.ErrBehind
	}
	short, cancel := context.WithTimeoutCause(ctx, limit, catalog.ErrBehind)
	defer cancel()
	err := f.reach(short, at)
	if errors.Is(err, catalog.ErrBehind) {
		f.missed.Store(&at)
	}
	return err
}

// reach waits until the agent's state has reached a position.
func (f *Forwarder) reach(ctx context.Context, at position) error {
	var tick <-chan time.Time
	for {
		state := f.cfg.State()
		now := state.Snapshot()
		if at.reachedBy(now) {
			return nil
		}
		if tick == nil {
			ticker := time.NewTicker(recheck)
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

// catchUp waits a while for the agent's state to show a write that was made elsewhere.
func (f *Forwarder) catchUp(ctx context.Context, index uint64) {
	_ = f.reachWithin(ctx, showTime, position{index: index}) // the write is done either way
}

// ProxyRead passes an HTTP API request that reads to a server of this datacenter, other than this agent,
// whose state is current. It waits for one in the same way as Proxy.
func (f *Forwarder) ProxyRead() http.Handler {
	return f.proxy(func() []string {
		return slices.DeleteFunc(slices.Clone(f.cfg.Servers()), func(addr string) bool { return addr == f.cfg.Address })
	}, f.cfg.Hold)
}

// behindHeader is in the answer of a server that cannot serve a read because its state is behind.
const behindHeader = "X-Muster-Behind"
