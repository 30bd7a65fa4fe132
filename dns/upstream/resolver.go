package upstream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/metrics"
)

// Config configures a Resolver.
type Config struct {
	Addrs      []netip.AddrPort // without duplicates
	Random     bool             // try them in random order
	Timeout    time.Duration    // per attempt and transport
	CacheBytes int              // 0 turns the cache off
}

// Deps are the dependencies of a Resolver.
type Deps struct {
	Logger  *slog.Logger
	Metrics *metrics.Recursor
	// Dial connects to an upstream over "udp" or "tcp". If it is nil, the system's network is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Resolver forwards questions to upstreams. A reload creates a new Resolver, which keeps the cache and the health data
// if the upstreams and the cache size are the same.
type Resolver struct {
	*sharedState
	random  bool
	timeout time.Duration
	ask     func(ctx context.Context, u *upstream, q Question) (f Reply, rtt time.Duration, err error)
	log     *slog.Logger
	metrics *metrics.Recursor
}

// sharedState is the part of a Resolver that survives reloads.
type sharedState struct {
	addrs   []netip.AddrPort
	bytes   int
	pool    *upstreamPool
	hedges  hedgeBudget
	cache   *replyCache
	flights flights
	loops   loopDetector
}

// New returns a resolver, or nil if there is no upstream. before is the resolver that it replaces, or nil.
func New(cfg Config, before *Resolver, deps Deps) *Resolver {
	log, counts := deps.Logger, deps.Metrics
	if deps.Dial == nil {
		deps.Dial = new(net.Dialer).DialContext
	}
	if len(cfg.Addrs) == 0 {
		counts.Cached(0)
		return nil
	}
	r := &Resolver{random: cfg.Random, timeout: cfg.Timeout, log: log, metrics: counts}
	if before != nil && slices.Equal(before.addrs, cfg.Addrs) && before.bytes == cfg.CacheBytes {
		r.sharedState = before.sharedState
	} else {
		r.sharedState = &sharedState{addrs: cfg.Addrs, bytes: cfg.CacheBytes, pool: newPool(cfg.Addrs), cache: newReplyCache(cfg.CacheBytes)}
		counts.Cached(0)
	}
	r.ask = (&exchanger{connect: deps.Dial, timeout: r.timeout, loops: &r.loops, log: log, metrics: counts}).ask
	return r
}

// Cached returns the cached reply, if there is one.
func (r *Resolver) Cached(q Question) (Reply, bool) {
	f, ok := r.fresh(q.key())
	if ok {
		r.metrics.Hit()
	}
	return f, ok
}

// fresh returns the cached reply if it is within its TTL.
func (r *Resolver) fresh(key []byte) (Reply, bool) {
	e := r.cache.get(key)
	if e == nil {
		return Reply{}, false
	}
	age := time.Since(e.put)
	return e.aged(age), e.fresh(age)
}

// Resolve asks the upstreams. Concurrent calls with the same question share one query.
func (r *Resolver) Resolve(ctx context.Context, q Question) Reply {
	key := q.key()
	f, shared := r.flights.do(ctx, string(key), func() Reply {
		// Another flight may have filled the cache since the caller checked it.
		if f, ok := r.fresh(key); ok {
			return f
		}
		f := r.race(ctx, q)
		r.cache.put(string(key), f, 0, time.Now(), 0)
		r.metrics.Cached(r.cache.size())
		return f
	})
	if shared {
		r.metrics.LookedUp("shared")
	} else {
		r.metrics.LookedUp("miss")
	}
	return f
}

// try asks one upstream and updates its health. A panic becomes an error, so that a bug does not stop the agent.
func (r *Resolver) try(ctx context.Context, u *upstream, q Question) (reply Reply) {
	defer func() {
		if p := recover(); p != nil {
			r.log.Error("panic while querying a recursor", "recursor", u.addr, "panic", p, "stack", string(debug.Stack()))
			reply = Reply{err: fmt.Errorf("recursor %s: internal error", u.addr)}
		}
	}()
	begun := time.Now()
	f, rtt, err := r.ask(ctx, u, q)
	result := r.classify(ctx, err)
	if result == "" {
		return Reply{err: errCanceled}
	}
	r.metrics.Tried(result)
	r.record(u, result, begun, rtt)
	switch {
	case result == "ok":
		r.metrics.Replied(time.Since(begun))
		return f
	case result == "timeout":
		err = fmt.Errorf("no reply in %s", r.timeout)
	}
	return Reply{err: fmt.Errorf("recursor %s: %w", u.addr, err)}
}

// classify returns the metric label for an attempt's result. It is empty if the caller gave up, which says nothing
// about the upstream.
func (r *Resolver) classify(ctx context.Context, err error) string {
	_, refused := errors.AsType[refusal](err)
	network, _ := errors.AsType[net.Error](err)
	switch {
	case err == nil:
		return "ok"
	case refused:
		return "refused"
	case errors.Is(context.Cause(ctx), errLost):
		return "lost"
	case ctx.Err() != nil:
		return ""
	case network != nil && network.Timeout():
		return "timeout"
	}
	return "other"
}

// record updates an upstream's health, and logs when it goes down or comes back.
func (r *Resolver) record(u *upstream, result string, begun time.Time, rtt time.Duration) {
	now := time.Now()
	down, back := r.pool.update(u, func(h *health) {
		switch result {
		case "ok":
			h.answered(rtt)
		case "refused":
			h.strike(begun, now)
		case "lost":
			// An attempt that has only just started was not slow.
			if now.Sub(begun) >= h.delay(r.timeout) {
				h.strike(begun, now)
			}
		default:
			h.failed(begun, now)
		}
	})
	if down {
		r.log.Warn("recursor is failing and will be tried last", "recursor", u.addr, "last", result)
	}
	if back {
		r.log.Info("recursor answers again", "recursor", u.addr)
	}
}

// IsLoop reports whether an incoming question is our own, sent back by an upstream.
func (r *Resolver) IsLoop(q Question) bool {
	u := r.loops.find(q.spelled, q.qtype)
	if u == nil {
		return false
	}
	if !u.loops.Swap(true) {
		r.log.Warn("forwarding loop: recursor sends our queries back to us", "recursor", u.addr)
	}
	return true
}

// errLost cancels the remaining attempts when one has succeeded.
var errLost = errors.New("another upstream was faster")

// race asks the upstreams in order until one replies NOERROR or NXDOMAIN. The next is asked as soon as an attempt
// fails, and once per query also when a reply is late. The first good reply wins. A single upstream is asked again
// instead, because packets get lost.
//
// At most two attempts run at once, and race waits for all of them to end. It returns a truncated reply only if no
// upstream gave a complete one.
func (r *Resolver) race(ctx context.Context, q Question) Reply {
	order := r.pool.order(time.Now(), r.random, r.timeout)
	if len(order) == 1 {
		order = append(order, order[0])
	}
	r.hedges.earn()
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer func() {
		cancel(errLost)
		running.Wait()
	}()

	tries := make(chan Reply, len(order))
	late := time.NewTimer(0)
	defer late.Stop()
	waiting, next, hedged := 0, 0, false
	begin := func() {
		u := order[next]
		waiting, next = waiting+1, next+1
		late.Reset(r.pool.delay(u, r.timeout))
		running.Go(func() { tries <- r.try(ctx, u, q) })
	}
	begin()
	var failures []string
	var cut Reply
	for waiting > 0 {
		select {
		case f := <-tries:
			if f.err == nil && !f.truncated {
				return f
			}
			waiting--
			if f.truncated {
				cut = f
			} else {
				failures = append(failures, f.err.Error())
			}
			if next < len(order) && order[next] != order[next-1] && ctx.Err() == nil {
				begin()
			}
		case <-late.C:
			if hedged || next == len(order) || !r.hedges.spend() {
				continue
			}
			hedged = true
			r.metrics.Hedged()
			begin()
		}
	}
	if ctx.Err() != nil {
		return Reply{err: errCanceled}
	}
	if cut.truncated {
		return cut
	}
	return Reply{err: errors.New(strings.Join(failures, "; ")), negative: true, ttl: failureTTL}
}

// errCanceled means that the caller gave up before there was an answer.
var errCanceled = errors.New("given up")

// flights lets concurrent equal questions share one upstream query. The zero value is ready to use.
type flights struct {
	mu    sync.Mutex
	byKey map[string]*flight
}

type flight struct {
	done  chan struct{} // closed when reply is set
	reply Reply
}

// do calls work, or waits for the result of a running call with the same key. work runs under its caller's context. If
// that ends first, one of the waiters takes over.
func (f *flights) do(ctx context.Context, key string, work func() Reply) (reply Reply, shared bool) {
	for {
		running, mine := f.join(key)
		if mine {
			defer f.finish(key, running)
			running.reply = work()
			return running.reply, false
		}
		select {
		case <-ctx.Done():
			return Reply{err: errCanceled}, true
		case <-running.done:
			if !errors.Is(running.reply.err, errCanceled) {
				return running.reply, true
			}
		}
	}
}

// join returns the flight for a key, and whether the caller must run it.
func (f *flights) join(key string) (running *flight, mine bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if running, ok := f.byKey[key]; ok {
		return running, false
	}
	if f.byKey == nil {
		f.byKey = map[string]*flight{}
	}
	// Waiters see errCanceled if work panics.
	running = &flight{done: make(chan struct{}), reply: Reply{err: errCanceled}}
	f.byKey[key] = running
	return running, true
}

func (f *flights) finish(key string, running *flight) {
	f.mu.Lock()
	delete(f.byKey, key)
	f.mu.Unlock()
	close(running.done)
}
