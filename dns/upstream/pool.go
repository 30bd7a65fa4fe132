package upstream

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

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
