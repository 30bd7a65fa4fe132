package upstream

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/pkg/longlock"
	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
	"muster/metrics"
)

const (
	// staleWait is how long a client waits for a new answer before it gets an expired one (RFC 8767 section 5).
	staleWait = 1800 * time.Millisecond
	// maxRenewals limits the queries that renew cached replies in the background.
	maxRenewals = 256
)

// Config configures a Resolver.
type Config struct {
	// Rules maps domains, in lower case with the final dot, to their upstreams: "ip:port" or "host:port". The longest
	// domain that contains a name applies.
	Rules map[string][]string
	// File has the format of resolv.conf. Its name servers follow those of the rule for ".". It may be empty.
	File       string
	HostsFile  string        // has the format of /etc/hosts; it may be empty
	Random     bool          // the upstreams of a rule are equals; otherwise an earlier one is preferred
	Timeout    time.Duration // per attempt and transport
	CacheBytes int           // 0 turns the cache off
	MaxStale   time.Duration // how long past its TTL a reply may stand in for an answer; 0 means never
}

// Deps are the dependencies of a Resolver. All are optional.
type Deps struct {
	Logger  *slog.Logger
	Metrics *metrics.Recursor
	// Dial connects to an upstream over "udp" or "tcp". If it is nil, the system's network is used.
	// A *net.UDPConn may be connected again for later queries.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Lookup finds the addresses of a host name. If it is nil, the system's resolver does.
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	// Beat times the looks at resolv.conf and the hosts file.
	Beat *wait.Beat
	// ResolvConf is the path of the host's resolv.conf, for [Resolver.System].
	ResolvConf string
}

// Resolver forwards questions to upstreams and caches their replies. It is safe for concurrent use.
type Resolver struct {
	log     *slog.Logger
	metrics *metrics.Recursor
	dial    func(ctx context.Context, network, address string) (net.Conn, error)
	lookup  func(ctx context.Context, network, host string) ([]netip.Addr, error)
	beat    *wait.Beat

	routes   atomic.Pointer[routes]
	own      *atomic.Pointer[[]netip.AddrPort] // where this server listens; empty until Start
	flights  flights
	patient  atomic.Bool // see DisableHedging
	probes   *loopProbes
	loopLog  throttle.Log
	renewals chan struct{} // one token per renewal in the background
	idle     socketPool
	buffers  sync.Pool // of *[maxReply]byte

	system   *System // nil without Deps.ResolvConf
	isSystem bool    // this resolver is the inside of a System

	// Only Start and Reload set these.
	started       bool
	stopFollowing context.CancelFunc

	reloading longlock.Mutex // serializes Reload and Start: an agent starts DNS in the background

	mu      sync.Mutex      // orders changes of routes, and the start of goroutines with Close
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// New returns a resolver. Until Start, it knows only the upstreams that are given as addresses. Queries can start
// goroutines, which run until Close.
func New(cfg Config, deps Deps) *Resolver {
	r := &Resolver{
		log: deps.Logger, metrics: deps.Metrics, dial: deps.Dial, lookup: deps.Lookup, beat: deps.Beat,
		probes: newLoopProbes(), loopLog: throttle.Log{Interval: time.Minute, MaxInterval: time.Hour},
		renewals: make(chan struct{}, maxRenewals), buffers: sync.Pool{New: func() any { return new([maxReply]byte) }},
		stopFollowing: func() {}, own: new(atomic.Pointer[[]netip.AddrPort]),
	}
	r.SetOwn(nil)
	if r.dial == nil {
		r.dial = new(net.Dialer).DialContext
	}
	if r.log == nil {
		r.log = slog.New(slog.DiscardHandler)
	}
	if r.lookup == nil {
		r.lookup = new(net.Resolver).LookupNetIP
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.routes.Store(newRoutes(cfg, nil, nil, &routes{}))
	if deps.ResolvConf != "" {
		r.system = newSystem(r, deps)
	}
	return r
}

// Close ends the work in the background and waits for it. It is idempotent.
func (r *Resolver) Close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.running.Wait()
	r.idle.close()

	if r.system != nil {
		r.system.r.Close()
	}
}

// spawn runs work in the background, unless the resolver is closed.
func (r *Resolver) spawn(work func()) (started bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil {
		return false
	}
	r.running.Go(work)
	return true
}

// Rule returns the domain of the rule that applies to a question, or "". alone is set if there is no other rule.
func (r *Resolver) Rule(q Question) (domain string, alone bool) {
	rt := r.routes.Load()
	if to := rt.ruleFor(q.name); to != nil {
		domain = to.domain
	}
	return domain, len(rt.rules) == 1
}

// Cached returns a reply that needs no wait: a fresh one, or an expired one while the upstreams are known to fail. A
// fresh one that is about to expire is renewed in the background.
func (r *Resolver) Cached(q Question) (Reply, bool) {
	rt := r.routes.Load()
	e := rt.cache.get(q.key())
	if e == nil {
		return Reply{}, false
	}
	age := time.Since(e.put)
	switch {
	case e.fresh(age):
		if e.due(age) && !e.refreshing.Swap(true) {
			r.renew(rt.newFlight(q, netip.Addr{}))
		}
		r.metrics.Hit()
	case rt.servesExpired(e, age, q.name):
		r.metrics.LookedUp("stale")
	default:
		return Reply{}, false
	}
	return e.aged(age), true
}

// Has reports whether [Resolver.Cached] would find a reply. It counts nothing and renews nothing.
func (r *Resolver) Has(q Question) bool {
	rt := r.routes.Load()
	e := rt.cache.peek(q.key())
	if e == nil {
		return false
	}

	age := time.Since(e.put)
	return e.fresh(age) || rt.servesExpired(e, age, q.name)
}

// servesExpired reports whether the expired entry for a name is answered without a wait for the upstreams.
func (rt *routes) servesExpired(e *entry, age time.Duration, name []byte) bool {
	return e.usableStale(age, rt.MaxStale) && e.hopeless(age, rt.ruleFor(name))
}

// hopeless reports whether the upstreams cannot be expected to renew an expired entry. One that is always overdue counts
// as down, but still answers.
func (e *entry) hopeless(age time.Duration, to *rule) bool {
	return e.failedLately(age) || to.allDown() && !e.reply.overdue
}

func (to *rule) allDown() bool {
	return !slices.ContainsFunc(to.members, func(m member) bool { return !m.isDown() })
}

// Resolve asks the upstreams for a client. Concurrent calls with the same question share one query. If the upstreams fail
// or take long, an expired reply stands in.
func (r *Resolver) Resolve(ctx context.Context, q Question, client netip.Addr) Reply {
	f := r.routes.Load().newFlight(q, client)
	if f.rule == nil { // a reload has removed it
		return Reply{err: errors.New("no recursor is set for this name")}
	}
	e := f.routes.cache.peek([]byte(f.key.question))
	if e != nil && e.fresh(time.Since(e.put)) { // another flight has ended since the caller looked
		r.metrics.LookedUp("shared")
		return e.aged(time.Since(e.put))
	}
	if e != nil && e.usableStale(time.Since(e.put), f.routes.MaxStale) {
		return r.resolveExpired(ctx, f, e)
	}
	reply, shared := r.fly(ctx, f)
	if shared {
		r.metrics.LookedUp("shared")
	} else {
		r.metrics.LookedUp("miss")
	}
	return reply
}

// resolveExpired is Resolve for a question with an expired reply. The query goes on after the client has stopped waiting,
// so that a slow answer still reaches the cache.
func (r *Resolver) resolveExpired(ctx context.Context, f *flight, expired *entry) Reply {
	waiting, cancel := context.WithTimeout(ctx, staleWait)
	defer cancel()

	reply := r.flyInBackground(waiting, f)
	if reply.err == nil {
		r.metrics.LookedUp("miss")
		return reply
	}
	r.metrics.LookedUp("stale")
	return expired.aged(time.Since(expired.put))
}

// flyInBackground is fly with a query that goes on when ctx ends, unless too many do so already.
func (r *Resolver) flyInBackground(ctx context.Context, f *flight) Reply {
	renewed := r.renew(f)
	if renewed == nil {
		reply, _ := r.fly(ctx, f)
		return reply
	}

	select {
	case reply := <-renewed:
		return reply
	case <-ctx.Done():
		return Reply{err: errCanceled}
	}
}

// renew asks the upstreams in the background. It returns nil if too many renewals are running.
func (r *Resolver) renew(f *flight) <-chan Reply {
	select {
	case r.renewals <- struct{}{}:
	default:
		return nil
	}
	renewed := make(chan Reply, 1)
	r.spawn(func() {
		defer func() { <-r.renewals }()
		reply, _ := r.fly(r.ctx, f)
		renewed <- reply
	})
	return renewed
}

// fly asks the upstreams and caches the result, or waits for an equal flight that does.
func (r *Resolver) fly(ctx context.Context, f *flight) (reply Reply, shared bool) {
	return r.flights.do(ctx, f, func() Reply {
		// A first failure is only noted. Stub resolvers try again at once, and that try must reach the upstreams.
		repeats := f.routes.cache.peek([]byte(f.key.question)).repeats(time.Now())
		reply := r.ask(ctx, f)
		if reply.err != nil && repeats {
			reply.ttl = failureTTL
		}
		if errors.Is(reply.err, errCanceled) {
			return reply
		}
		r.store(f, reply)
		if reply.err != nil || reply.failover { // the overdue reply to an earlier flight may have come meanwhile
			e, now := f.routes.cache.peek([]byte(f.key.question)), time.Now()
			if e != nil && e.fresh(now.Sub(e.put)) && e.reply.beats(&reply) {
				return e.aged(now.Sub(e.put))
			}
		}
		return reply
	})
}

// store caches the result of a flight.
func (r *Resolver) store(f *flight, reply Reply) {
	f.routes.cache.put(f.key.question, reply, f.key.epoch, time.Now(), f.routes.MaxStale)
	r.metrics.Cached(r.routes.Load().cache.size())
}

// Flush removes the cached replies for a fully qualified name and for all names below it, and returns their number. That
// includes the replies whose aliases lead to these names. An address stands for its reverse name.
func (r *Resolver) Flush(name string) (int, error) {
	if reverse, err := dns.ReverseAddr(strings.TrimSuffix(name, ".")); err == nil {
		name = reverse
	}
	domain, err := wireName(name)
	if err != nil {
		return 0, err
	}
	lowerName(domain)

	matches := func(e *entry) bool {
		asked := e.key[:len(e.key)-keySuffix]
		for len(asked) > len(domain) {
			asked = asked[1+asked[0]:]
		}
		return asked == string(domain) || e.reply.mentions(name)
	}

	removed := r.flush(matches)
	if r.system != nil {
		removed += r.system.r.flush(matches)
	}
	return removed, nil
}

func (r *Resolver) flush(match func(*entry) bool) int {
	cache := r.routes.Load().cache
	removed := cache.flush(match)
	r.metrics.Cached(cache.size())
	return removed
}
