package upstream

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxStrikes is how many late or unusable replies in a row mark an upstream as down.
	maxStrikes = 3
	// minBackoff and maxBackoff bound how long an upstream that is down is tried last. The time doubles with each
	// failure.
	minBackoff, maxBackoff = time.Second, time.Minute
	// minDelay is the shortest wait before a second upstream is asked. A healthy resolver needs tens of milliseconds to
	// recurse.
	minDelay = 50 * time.Millisecond
	// firstDelay is that wait for an upstream without RTT samples.
	firstDelay = 200 * time.Millisecond
)

// health tracks one upstream. The zero value counts as up. Callers pass the time.
type health struct {
	srtt, rttvar time.Duration // of UDP replies, smoothed as in RFC 6298 section 2; 0 before the first

	strikes  int  // late or unusable replies since the last good one
	down     bool // tried last until retry
	failures int  // exponent of the backoff; a good reply only halves it, which penalizes flapping
	since    time.Time
	retry    time.Time // time of the next probe, while down
}

// answered records a good reply.
func (h *health) answered(rtt time.Duration) {
	rtt = max(rtt, time.Microsecond)
	if h.srtt == 0 {
		h.srtt, h.rttvar = rtt, rtt/2
	} else {
		h.rttvar += ((h.srtt - rtt).Abs() - h.rttvar) / 4
		h.srtt += (rtt - h.srtt) / 8
	}
	h.strikes, h.down, h.failures = 0, false, h.failures/2
}

// failed records an attempt without a reply. It ignores attempts that began before the last failure, so that many
// queries to a dead upstream count as one failure.
func (h *health) failed(begun, now time.Time) {
	if h.down && begun.Before(h.since) {
		return
	}
	backoff := min(minBackoff<<min(h.failures, 16), maxBackoff)
	h.failures = min(h.failures+1, 16)
	h.strikes, h.down, h.since, h.retry = 0, true, now, now.Add(backoff)
}

// strike records a late or unusable reply. Several in a row count as a failure, and so does one while the upstream is
// down.
func (h *health) strike(begun, now time.Time) {
	h.strikes++
	if h.down || h.strikes >= maxStrikes {
		h.failed(begun, now)
	}
}

// due reports whether an upstream that is down should be probed.
func (h *health) due(now time.Time) bool { return h.down && !now.Before(h.retry) }

// delay returns the time after which a reply counts as late. limit is the timeout of one attempt.
func (h *health) delay(limit time.Duration) time.Duration {
	d := firstDelay
	if h.srtt > 0 {
		d = max(h.srtt+4*h.rttvar, minDelay)
	}
	return min(d, limit/2)
}

// upstream is one recursor.
type upstream struct {
	addr   netip.AddrPort
	folds  atomic.Bool // it does not preserve letter case, so 0x20 is off
	loops  atomic.Bool // it has sent our own queries back
	edns   ednsState
	health health // guarded by the pool's lock
}

// upstreamPool holds the configured upstreams and guards their health.
type upstreamPool struct {
	list []*upstream // as configured
	mu   sync.Mutex
}

func newPool(addrs []netip.AddrPort) *upstreamPool {
	p := &upstreamPool{}
	for _, a := range addrs {
		p.list = append(p.list, &upstream{addr: a})
	}
	return p
}

// order returns the upstreams in the order to try for one query: those that are up, as configured or shuffled, then
// those that are down. One that is due for a probe counts as up for this query. It is then last again for lease, so
// that a dead upstream delays only one query.
func (p *upstreamPool) order(now time.Time, random bool, lease time.Duration) []*upstream {
	list := p.list
	if random {
		list = slices.Clone(list)
		rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	out, probing := make([]*upstream, 0, len(list)), false
	var down []*upstream
	for _, u := range list {
		switch h := &u.health; {
		case !h.down:
			out = append(out, u)
		case !probing && h.due(now):
			probing = true
			h.retry = now.Add(lease)
			out = append(out, u)
		default:
			down = append(down, u)
		}
	}
	slices.SortStableFunc(down, func(a, b *upstream) int { return a.health.retry.Compare(b.health.retry) })
	return append(out, down...)
}

// delay returns how long to wait for u before another upstream is asked.
func (p *upstreamPool) delay(u *upstream, limit time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return u.health.delay(limit)
}

// update changes the health of u, and reports whether it went down or came back.
func (p *upstreamPool) update(u *upstream, change func(*health)) (down, back bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	was := u.health.down
	change(&u.health)
	return !was && u.health.down, was && !u.health.down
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

// DisableHedging turns off hedged requests and assumes that all upstreams support EDNS. It is for tests that count
// queries.
func (r *Resolver) DisableHedging() {
	for _, u := range r.pool.list {
		u.edns.answered()
	}
	r.hedges.mu.Lock()
	defer r.hedges.mu.Unlock()
	r.hedges.spent = 1 << 30
}
