package upstream

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/time/rate"

	"muster/catalog/pkg/wait"
)

const (
	// pingInterval is the pause between two pings of an upstream that is down.
	pingInterval = time.Second
	// systemPingTime ends the pings of a [System]. In a closed network, the servers in resolv.conf never answer.
	systemPingTime = time.Minute
	// minDelay is the shortest time after which a reply is late. A healthy resolver needs tens of milliseconds to
	// recurse.
	minDelay = 50 * time.Millisecond
	// firstDelay is that time for an upstream without RTT samples.
	firstDelay = 200 * time.Millisecond
)

// upstream is one recursor. All rules with its address share it.
type upstream struct {
	addr        netip.AddrPort
	edns        ednsState
	pinging     atomic.Bool               // a ping is outstanding
	testingEDNS atomic.Bool               // see testEDNS
	hedges      hedgeBudget               // for its late replies
	overdue     chan struct{}             // one token per socket that waits for an overdue reply
	probes      *rate.Limiter             // of loop probes
	looped      atomic.Pointer[time.Time] // when it last sent a loop probe back

	mu     sync.Mutex
	health health
}

// health tracks whether an upstream replies. It is down only when it is silent altogether. Slow answers, refusals and
// timeouts for some names say nothing about the names that it alone knows.
type health struct {
	srtt, rttvar time.Duration // of answers over UDP, smoothed as in RFC 6298 section 2; 0 before the first
	replies      uint64        // counts its replies of any kind
	downSince    time.Time     // zero while it is up
	ping         Question      // the last one that it answered
	missed       Question      // the last one that came while it was down
}

func newUpstream(addr netip.AddrPort) *upstream {
	return &upstream{
		addr: addr, probes: rate.NewLimiter(rate.Every(probeInterval), probeBurst),
		overdue: make(chan struct{}, maxOverdue),
		health:  health{ping: Question{name: []byte{0}, qtype: dns.TypeNS}},
	}
}

// state returns a copy of the upstream's health.
func (u *upstream) state() health {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.health
}

func (u *upstream) isDown() bool { return !u.state().downSince.IsZero() }

// passOver reports whether the upstream is down, and then notes the question for a later ping.
func (u *upstream) passOver(q Question) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.health.downSince.IsZero() {
		return false
	}
	u.health.missed = q
	return true
}

// answered records an answer.
func (u *upstream) answered(q Question, rtt time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	h := &u.health
	h.ping, rtt = q, max(rtt, time.Microsecond)
	if h.srtt == 0 {
		h.srtt, h.rttvar = rtt, rtt/2
		return
	}
	h.rttvar += ((h.srtt - rtt).Abs() - h.rttvar) / 4
	h.srtt += (rtt - h.srtt) / 8
}

// delay returns the time after which an upstream's reply is late.
func (r *Resolver) delay(u *upstream, timeout time.Duration) time.Duration {
	d := firstDelay
	if h := u.state(); r.patient.Load() {
		d = timeout
	} else if h.srtt > 0 {
		d = max(h.srtt+4*h.rttvar, minDelay)
	}
	return min(d, timeout/2)
}

// heard records a reply of any kind. If the upstream was down, what others answered in its place is flushed.
func (r *Resolver) heard(u *upstream) {
	u.mu.Lock()
	back := !u.health.downSince.IsZero()
	u.health.replies, u.health.downSince = u.health.replies+1, time.Time{}
	u.mu.Unlock()
	if back {
		flushed := r.flush(func(e *entry) bool { return e.reply.failover || e.reply.err != nil })
		r.log.Info("recursor answers again", "recursor", u.addr, "flushed", flushed)
	}
}

// unanswered records a question without a reply. replies is the upstream's count from before it was sent. If nothing has
// come since, the upstream is down, and is pinged until it replies.
func (r *Resolver) unanswered(u *upstream, q Question, replies uint64, why error) {
	now := time.Now()
	u.mu.Lock()
	goesDown := u.health.downSince.IsZero() && u.health.replies == replies
	if goesDown {
		u.health.downSince, u.health.missed = now, q
	}
	u.mu.Unlock()
	if !goesDown {
		return
	}
	r.log.Warn("recursor is failing and will be tried last", "recursor", u.addr, "error", why)
	r.spawn(func() {
		for turn := 0; wait.SleepOrWake(r.ctx, pingInterval, nil) == nil; turn++ {
			rt, h := r.routes.Load(), u.state()
			if h.replies != replies || rt.upstreams[u.addr] != u {
				return
			}
			if r.isSystem && time.Since(h.downSince) > systemPingTime {
				u.forgetFailure()
				return
			}

			query := h.pingQuery()
			if turn%2 == 1 { // a simple server may ignore all but ordinary queries for its own names
				query = h.missed.query(true, false)
			}
			_ = r.ping(u, query, rt.Timeout) // a reply is recorded where it arrives
		}
	})
}

// forgetFailure gives an upstream that is down its usual place in the order again.
func (u *upstream) forgetFailure() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.health.downSince = time.Time{}
}

// check pings an upstream whose reply is overdue, to tell a slow name from a silent server.
func (r *Resolver) check(u *upstream, timeout time.Duration) {
	h := u.state()
	if !h.downSince.IsZero() || u.pinging.Swap(true) {
		return
	}
	r.spawn(func() {
		defer u.pinging.Store(false)
		if err := r.ping(u, h.pingQuery(), timeout); err != nil && r.ctx.Err() == nil {
			r.unanswered(u, h.ping, h.replies, err)
		}
	})
}

// localhost is a question that a resolver answers without its uplink (RFC 6761 section 6.3).
var localhost = Question{name: []byte("\x09localhost\x00"), qtype: dns.TypeA}

// ping sends a query and waits for any reply to it. It also asks for localhost, because a forwarder may pass the query
// on to an uplink that is broken. A reply to either shows that the upstream is up.
func (r *Resolver) ping(u *upstream, query []byte, timeout time.Duration) error {
	r.spawn(func() { _ = r.send(r.ctx, u, localhost.query(false, false), timeout) })
	return r.send(r.ctx, u, query, timeout)
}

// pingQuery returns a query without RD, to which most resolvers reply at once: from the cache, or with a refusal.
func (h *health) pingQuery() []byte { return h.ping.query(false, false) }

// send sends a query over UDP and waits for any reply to it.
func (r *Resolver) send(ctx context.Context, u *upstream, query []byte, timeout time.Duration) error {
	x := exchange{Resolver: r, to: u, timeout: timeout}
	_, err := x.overUDP(ctx, query)
	x.udp.close()
	return err
}

const (
	// One hedged request is allowed per hedgeShare queries, with a burst of hedgeBurst. So a slow network does not get
	// twice the traffic.
	hedgeShare, hedgeBurst = 8, 64
)

// hedgeBudget limits hedged requests, which are sent when a reply is late. The zero value has the full burst.
type hedgeBudget struct {
	mu    sync.Mutex
	spent int // spent and not yet earned back, in 1/hedgeShare of a request
}

// earn credits one query.
func (h *hedgeBudget) earn() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.spent = max(h.spent-1, 0)
}

// spend reports whether a hedged request is allowed, and charges for it.
func (h *hedgeBudget) spend() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.spent+hedgeShare > hedgeBurst*hedgeShare {
		return false
	}
	h.spent += hedgeShare
	return true
}

// DisableHedging sends nothing but the query itself for half of the timeout, and assumes that all upstreams support EDNS.
// It is for tests that count queries.
func (r *Resolver) DisableHedging() {
	for _, u := range r.routes.Load().upstreams {
		u.edns.answered()
	}
	r.patient.Store(true)
}
