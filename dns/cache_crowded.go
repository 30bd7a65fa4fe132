package dns

import (
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"muster/metrics"
)

// busyTemplate is the SERVFAIL reply to a signed denial when the signing budget is exhausted.
type busyTemplate struct {
	head      [HeaderSize]byte
	opt, text []byte // OPT records with DO set, without and with the EDE text
}

// rejectIfBusy replaces the query in msg by SERVFAIL if it needs a signed denial and the signing budget is exhausted.
// The slow path would give the same reply, at the cost of about a hundred cache hits. If ok is false, the query is
// unchanged.
func (c *Cache) rejectIfBusy(msg []byte, client netip.Addr) (size int, ok bool) {
	if c.h.signatures.Admits(c.now) {
		return 0, false
	}
	if _, _, ok = c.absent(); !ok {
		return 0, false
	}
	if _, refused := refuseType(c.query.qtype); refused {
		return 0, false
	}
	form := c.busy
	if form == nil {
		form = newBusyTemplate()
		c.busy = form
	}
	var to replyParams
	c.fillParams(&to, client)
	n, opt := c.query.end(), form.opt
	if contains(c.set.cfg.ExplainNetworks, client) && n+len(form.text) <= to.limit {
		opt = form.text
	}
	writeHeader(msg, form.head[:], to.recursion)
	size = n + copy(msg[n:], opt)
	if c.udp {
		size = c.rateLimit(msg, size, dns.RcodeServerFailure, client)
	}
	c.h.metrics.Unsigned(metrics.UnsignedBusy)
	if size > 0 {
		c.h.metrics.Query(metrics.Miss, dns.TypeToString[c.query.qtype], RcodeName(dns.RcodeServerFailure), time.Since(c.now))
		c.log(metrics.Miss, msg, client, dns.RcodeServerFailure, &Reason{Kind: SigningBusy})
	}
	return size, true
}

func newBusyTemplate() *busyTemplate {
	a := Failed(SigningBusy)
	f := &busyTemplate{opt: appendErrors(nil, a.ExtendedErrors(false), false), text: appendErrors(nil, a.ExtendedErrors(true), true)}
	f.head[2], f.head[3] = 1<<7, dns.RcodeServerFailure
	f.head[5], f.head[11] = 1, 1 // one question, one OPT record
	f.opt[7] |= 1 << 7
	f.text[7] |= 1 << 7
	return f
}
