package dns

import (
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"muster/dns/cookie"
	"muster/dns/ratelimit"
	"muster/metrics"
)

// takeCookie judges a query's COOKIE option and makes that of the reply.
func (h *Handler) takeCookie(q *query, now time.Time) {
	switch {
	case q.edns.cookie == nil:
		return
	case !q.edns.cookie.WellFormed():
		h.metrics.Cookie(metrics.CookieMalformed)
		return
	}
	q.cookie, q.cookies = h.cookies.Answer(q.edns.cookie, q.client, now)
	h.metrics.Cookie(cookieNames[q.cookie])
}

// cookieNames are the states as metrics name them.
var cookieNames = map[cookie.State]metrics.Cookie{
	cookie.ClientOnly: metrics.CookieClient, cookie.Bad: metrics.CookieBad, cookie.Good: metrics.CookieGood,
}

// rateNames are the classes of replies as metrics name them.
var rateNames = [...]metrics.ReplyClass{
	ratelimit.Answer: metrics.Answers, ratelimit.NXDomain: metrics.NXDomains, ratelimit.Error: metrics.Errors,
}

// limit puts a reply over UDP to the rate limit, unless its client has shown a cookie of ours and so is real. What comes back is the reply, a
// truncated one, or one without wire form: nothing is to be sent. q is nil when the query could not be read.
func (h *Handler) limit(set *settings, client netip.Addr, wire []byte, q *query, r reply, now time.Time) reply {
	if q != nil && q.cookie == cookie.Good {
		return r
	}
	class := ratelimit.ClassOf(r.rcode)
	switch set.rate.Allow(client, class, len(r.wire), now) {
	case ratelimit.Drop:
		h.metrics.Limited(rateNames[class], metrics.LimitDrop)
		r.wire = nil
	case ratelimit.Truncate:
		h.metrics.Limited(rateNames[class], metrics.LimitSlip)
		if q == nil {
			return r // a bare header, no longer than any query
		}
		r.wire = appendSlip(make([]byte, 0, plainSize), wire, q.end, slip{
			rcode: r.rcode, ra: set.offersRecursion(client), edns: q.edns.present, do: q.edns.do, cookie: q.cookies,
		})
		if class != ratelimit.Error {
			r.rcode = dns.RcodeSuccess
		}
	}
	return r
}
