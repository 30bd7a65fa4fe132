package dns

import (
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"muster/dns/cookie"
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
		h.metrics.Limited(rateNames[class], metrics.Withheld)
		r.msg = nil
	case ratelimit.Truncate:
		h.metrics.Limited(rateNames[class], metrics.Truncated)
		if q == nil {
			return r // only a header, which is no longer than the query
		}
		r.msg = appendSlip(make([]byte, 0, MinUDPSize), msg, q.end, slip{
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
	if size = Truncate(reply, limit); size >= len(reply) || size > limit {
		return 0
	}
	h.log.Debug("dns reply shortened to what the network takes", "client", client, "octets", limit)
	return size
}
