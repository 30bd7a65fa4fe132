package upstream

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net/netip"
	"strings"
	"sync"
	"time"

	"muster/dns/internal/wire"
)

const (
	// probePrefix begins the first label of a loop probe. probeRandom is the number of random characters after it.
	probePrefix, probeRandom = "loop-probe-", 16
	// An upstream gets one loop probe per probeInterval, with a burst of probeBurst. Half of the burst is reserved for
	// queries that are about to time out.
	probeInterval, probeBurst = time.Minute, 16
	// loopMemory is how long an upstream that has sent a probe back gets probes without a limit.
	loopMemory = time.Minute
)

// errLoop ends an attempt whose probe has come back.
var errLoop = errors.New("forwarding loop: it sends this name back to muster")

// loopProbes finds upstreams that forward a name back to this server. The query itself cannot show that: forwarders
// drop EDNS options, change the letter case, and hold a query back while an equal one is outstanding. So a late query is
// followed by one for a random name below its own, which takes the same way and which no client knows.
type loopProbes struct {
	prefix string // of this server's probes; those of other servers are forwarded as any name is

	mu  sync.Mutex
	out map[string]func() // what to call when a probe comes back, by its first label
}

func newLoopProbes() *loopProbes {
	return &loopProbes{prefix: probePrefix + randomText(probeRandom/2), out: map[string]func(){}}
}

func randomText(n int) string { return strings.ToLower(rand.Text()[:n]) }

// expect returns a new label, and calls returned if it comes back before the call of forget.
func (p *loopProbes) expect(returned func()) (label string, forget func()) {
	label = p.prefix + randomText(probeRandom)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.out[label] = returned
	return label, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.out, label)
	}
}

// IsLoop reports whether an incoming question is one of our loop probes. The query that caused the probe then stops
// waiting for the upstream that sent it back.
func (r *Resolver) IsLoop(q Question) bool {
	p, label := r.probes, q.name[1:1+q.name[0]]
	if !bytes.HasPrefix(label, []byte(p.prefix)) {
		return false
	}
	p.mu.Lock()
	returned := p.out[string(label)]
	p.mu.Unlock()
	if returned != nil {
		returned()
	}
	return true
}

// mayLoop reports whether a query may have come from an upstream: it has been asked twice, or from the upstream's host.
func (f *flight) mayLoop(u *upstream) bool {
	return f.joined.Load() || sameHost(f.client, u.addr.Addr())
}

func sameHost(a, b netip.Addr) bool {
	return a.Unmap() == b.Unmap() || a.IsLoopback() && b.IsLoopback()
}

// allowProbe reports whether the upstream may get a loop probe now.
func (u *upstream) allowProbe(now time.Time, urgent bool) bool {
	if at := u.looped.Load(); at != nil && now.Sub(*at) < loopMemory {
		return true
	}
	return (urgent || u.probes.TokensAt(now) > probeBurst/2) && u.probes.AllowN(now, 1)
}

// probeLoop sends a loop probe for a question, and calls abort if it comes back before ctx ends.
func (r *Resolver) probeLoop(ctx context.Context, abort context.CancelCauseFunc, u *upstream, q Question, timeout time.Duration) {
	label, forget := r.probes.expect(func() {
		now := time.Now()
		u.looped.Store(&now)
		if suppressed, ok := r.loopLog.AllowKey(u.addr.String()); ok {
			r.log.Warn("forwarding loop: recursor sends our queries back to us", "recursor", u.addr, "name", q.text(), "suppressed", suppressed)
		}
		abort(errLoop)
	})
	defer forget()
	probe := q
	probe.name = append(append([]byte{byte(len(label))}, label...), q.name...)
	if len(probe.name) > wire.MaxName {
		return
	}
	_ = r.send(ctx, u, probe.query(true, false), timeout) // only the probe's return matters, not its reply
}
