package dns

import (
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"muster/dns/cookie"
	"muster/dns/internal/wire"
	"muster/dns/ratelimit"
	"muster/metrics"
)

// checkedCookie is the result of verifying a query's COOKIE option.
type checkedCookie struct {
	state cookie.State
	space [cookie.ReplySize]byte
}

// check verifies the option, which may be missing. A malformed option counts as missing.
func (c *checkedCookie) check(by *cookie.Checker, o cookie.Option, client netip.Addr, now time.Time) {
	c.state = cookie.None
	if o != nil && o.WellFormed() {
		c.state, _ = by.Answer(c.space[:0], o, client, now)
	}
}

// reply returns the COOKIE option for the reply, or nil.
func (c *checkedCookie) reply() []byte {
	if c.state == cookie.None {
		return nil
	}
	return c.space[:]
}

// checkCookie verifies and counts the COOKIE option of a query on the slow path.
func (h *Handler) checkCookie(q *query, now time.Time) {
	if q.edns.Cookie != nil {
		q.cookie.check(h.cookies, q.edns.Cookie, q.client, now)
		h.metrics.Cookie(cookieNames[q.cookie.state])
	}
}

// cookieNames maps the states of an option that is present to metric labels.
var cookieNames = [...]metrics.Cookie{
	cookie.None: metrics.CookieMalformed, cookie.ClientOnly: metrics.CookieClient, cookie.Bad: metrics.CookieBad, cookie.Good: metrics.CookieGood,
}

// rateNames maps reply classes to metric labels.
var rateNames = [...]metrics.ReplyClass{
	ratelimit.Answer: metrics.Answers, ratelimit.NXDomain: metrics.NXDomains, ratelimit.Error: metrics.Errors,
}

// rateLimit applies the rate limit to a UDP reply. A valid cookie proves the client's address and exempts it. The
// result is the same reply, a truncated one, or one without a message if nothing is to be sent. q is nil for a
// malformed query.
func (h *Handler) rateLimit(set *settings, client netip.Addr, msg []byte, q *query, r reply, now time.Time) reply {
	if q != nil && q.cookie.state == cookie.Good {
		return r
	}
	class := ratelimit.ClassOf(r.rcode)
	switch set.rate.Allow(client, class, len(r.msg), now) {
	case ratelimit.Drop:
		h.metrics.Limited(rateNames[class], metrics.LimitDrop)
		r.msg = nil
	case ratelimit.Truncate:
		h.metrics.Limited(rateNames[class], metrics.LimitSlip)
		if q == nil {
			return r // only a header, which is no longer than the query
		}
		r.msg = appendSlip(make([]byte, 0, wire.MinUDPSize), msg, q.end, slip{
			rcode: r.rcode, ra: set.offersRecursion(client, q.forContainers), edns: q.edns.Present, do: q.edns.DO, cookie: q.cookie.reply(),
		})
		if class != ratelimit.Error {
			r.rcode = dns.RcodeSuccess
		}
	}
	return r
}

// Truncate handles a UDP reply that the kernel refused with EMSGSIZE. It remembers the client's path MTU, shortens the
// reply in place and returns the new size. It returns 0 if that does not help.
func (h *Handler) Truncate(reply []byte, client netip.Addr) (size int) {
	limit := h.paths.Learn(client, len(reply), time.Now())
	if size = wire.Truncate(reply, limit); size >= len(reply) || size > limit {
		return 0
	}
	h.log.Debug("dns reply truncated to the path MTU", "client", client, "bytes", limit)
	return size
}

// slip describes the reply to a rate-limited client.
type slip struct {
	rcode    int
	ra       bool // recursion is available to this client
	edns, do bool // the query had an OPT record, and DO
	cookie   []byte
}

// appendSlip appends the reply to a rate-limited client: the question with TC set. A real client retries over TCP, and
// the owner of a forged address gets no more bytes than the attacker sent. Errors keep their code, because TCP would
// give the same. end is the offset after the query's question.
func appendSlip(dst, query []byte, end int, s slip) []byte {
	const qr, tc, rd, ra, cd = 1 << 15, 1 << 9, 1 << 8, 1 << 7, 1 << 4
	flags := qr | binary.BigEndian.Uint16(query[2:])&(rd|cd)
	rcode := s.rcode
	if ratelimit.ClassOf(rcode) != ratelimit.Error {
		flags, rcode = flags|tc, dns.RcodeSuccess
	}
	if s.ra {
		flags |= ra
	}
	dst = append(dst, query[:2]...)
	dst = binary.BigEndian.AppendUint16(dst, flags|uint16(rcode)&0xf)
	dst = append(dst, query[4], query[5], 0, 0, 0, 0, 0, 0)
	if s.edns {
		dst[len(dst)-1] = 1
	}
	dst = append(dst, query[wire.HeaderSize:end]...)
	if !s.edns {
		return dst
	}
	var space [2 * cookie.ReplySize]byte
	options, opt := space[:0], len(dst)
	if s.cookie != nil {
		options = wire.AppendOption(options, dns.EDNS0COOKIE, s.cookie)
	}
	dst = wire.AppendOPT(dst, s.do, options, nil)
	dst[opt+5] = byte(rcode >> 4)
	return dst
}
