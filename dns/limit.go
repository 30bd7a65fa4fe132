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

// checkCookie verifies a query's COOKIE option and prepares the option for the reply.
func (h *Handler) checkCookie(q *query, now time.Time) {
	switch {
	case q.edns.Cookie == nil:
		return
	case !q.edns.Cookie.WellFormed():
		h.metrics.Cookie(metrics.CookieMalformed)
		return
	}
	q.cookie, q.cookies = h.cookies.Answer(q.edns.Cookie, q.client, now)
	h.metrics.Cookie(cookieNames[q.cookie])
}

// cookieNames maps cookie states to metric labels.
var cookieNames = map[cookie.State]metrics.Cookie{
	cookie.ClientOnly: metrics.CookieClient, cookie.Bad: metrics.CookieBad, cookie.Good: metrics.CookieGood,
}

// rateNames maps reply classes to metric labels.
var rateNames = [...]metrics.ReplyClass{
	ratelimit.Answer: metrics.Answers, ratelimit.NXDomain: metrics.NXDomains, ratelimit.Error: metrics.Errors,
}

// rateLimit applies the rate limit to a UDP reply. A valid cookie proves the client's address and exempts it. The
// result is the same reply, a truncated one, or one without a message if nothing is to be sent. q is nil for a
// malformed query.
func (h *Handler) rateLimit(set *settings, client netip.Addr, msg []byte, q *query, r reply, now time.Time) reply {
	if q != nil && q.cookie == cookie.Good {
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
			rcode: r.rcode, ra: set.offersRecursion(client), edns: q.edns.Present, do: q.edns.DO, cookie: q.cookies,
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
	ttl := uint32(rcode>>4) << 24
	if s.do {
		ttl |= 1 << 15
	}
	dst = append(dst, 0)
	dst = binary.BigEndian.AppendUint16(dst, dns.TypeOPT)
	dst = binary.BigEndian.AppendUint16(dst, wire.UDPSize)
	dst = binary.BigEndian.AppendUint32(dst, ttl)
	if s.cookie == nil {
		return append(dst, 0, 0)
	}
	dst = binary.BigEndian.AppendUint16(dst, uint16(4+len(s.cookie)))
	dst = binary.BigEndian.AppendUint16(dst, dns.EDNS0COOKIE)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(s.cookie)))
	return append(dst, s.cookie...)
}
