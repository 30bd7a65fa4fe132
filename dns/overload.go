package dns

// This file has what a server needs to keep too many misses from slowing its cache hits.

import (
	"context"
	"time"

	"github.com/miekg/dns"

	"muster/dns/internal/wire"
	"muster/dns/resolve"
	"muster/metrics"
)

// Turn is a query's permission to use a processor on the slow path.
type Turn interface {
	// End lets the next query run. It may be called more than once, and from any goroutine.
	End()
}

type turnKey struct{}

// WithTurn returns a context for [Handler.ServeWire]. The handler ends the turn before it waits for another host.
func WithTurn(ctx context.Context, t Turn) context.Context {
	return context.WithValue(ctx, turnKey{}, t)
}

// endTurn must come before each wait on the slow path. Otherwise all other misses wait too.
func endTurn(ctx context.Context) {
	if t, ok := ctx.Value(turnKey{}).(Turn); ok {
		t.End()
	}
}

// Shed answers a message with SERVFAIL, without resolving it.
func (h *Handler) Shed(w ResponseWriter, msg []byte, why metrics.Shed) {
	head, ok := wire.ReadHeader(msg)
	if !ok || head.Response {
		h.metrics.Dropped()
		return
	}
	h.metrics.Shed(why)
	set, now := h.current.Load(), time.Now()
	r := reply{rcode: dns.RcodeServerFailure}
	q, code := readQuery(head, msg)
	if code == dns.RcodeSuccess {
		q.client, q.udp, q.size = w.Client().Unmap(), w.UDP(), wire.MinUDPSize
		h.checkCookie(q, now)
		var err error
		r.qtype = dns.TypeToString[q.question.Qtype]
		if r.msg, _, err = wire.Pack(set.compose(q, resolve.Failed(resolve.Busy)), q.limit(), q.udp, true); err != nil {
			h.log.Error("cannot encode a dns reply", "name", q.question.Name, "error", err)
		}
	}
	if r.msg == nil {
		r = h.errorReply(head, msg, dns.RcodeServerFailure, "other")
	}
	if w.UDP() {
		r = h.rateLimit(set, w.Client(), msg, q, r, now)
	}
	if r.msg != nil {
		h.write(w, r)
		h.metrics.ForeignQuery(metrics.Slow, r.qtype, wire.RcodeName(r.rcode), time.Since(now))
	}
}

// buildLimit limits the time in which a worker builds responses while other queries wait behind them.
type buildLimit struct {
	perBatch time.Duration // 0 means no limit
	batch    uint64        // the last batch that had a miss
	began    time.Time     // when its first miss came
}

// LimitBuilding makes the cache build responses for only this long in each batch. It leaves later misses to the slow
// path. The first miss of a batch is always built.
func (c *Cache) LimitBuilding(perBatch time.Duration) { c.building.perBatch = perBatch }

// allows reports whether a batch may build another response.
func (l *buildLimit) allows(batch uint64) bool {
	if batch != l.batch {
		l.batch, l.began = batch, time.Now()
		return true
	}
	return l.perBatch == 0 || time.Since(l.began) < l.perBatch
}
