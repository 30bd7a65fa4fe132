package metrics

import "github.com/prometheus/client_golang/prometheus"

// ReplyClass is a kind of reply that has its own rate limit.
type ReplyClass string

// Values of ReplyClass.
const (
	Answers   ReplyClass = "answer"   // NOERROR
	NXDomains ReplyClass = "nxdomain" // NXDOMAIN
	Errors    ReplyClass = "error"    // everything else
)

// LimitAction is what a rate-limited client gets instead of its reply.
type LimitAction string

// Values of LimitAction.
const (
	LimitDrop LimitAction = "drop" // nothing
	LimitSlip LimitAction = "slip" // a truncated reply, so that it retries over TCP
)

// Cookie is the result of validating a query's DNS cookie.
type Cookie string

// Values of Cookie.
const (
	CookieClient    Cookie = "client"    // only a client cookie
	CookieGood      Cookie = "good"      // a valid server cookie
	CookieBad       Cookie = "bad"       // a foreign or expired server cookie
	CookieMalformed Cookie = "malformed" // FORMERR
)

// ConnEnd is the reason why the server closed or refused a TCP connection.
type ConnEnd string

// The possible reasons.
const (
	ConnHostFull ConnEnd = "host_limit" // the per-host limit is reached
	ConnFull     ConnEnd = "limit"      // the total limit is reached, and no connection is idle
	ConnEvicted  ConnEnd = "evicted"    // it was idle the longest, and a new connection needed its slot
	ConnIdle     ConnEnd = "idle"       // idle timeout
	ConnSlow     ConnEnd = "slow"       // the client did not finish a query or read a reply in time
	ConnGarbage  ConnEnd = "garbage"    // the client sent something other than a DNS message

	ConnHandshake ConnEnd = "handshake" // the TLS handshake failed, for example on an untrusted certificate
)

// dnsLimits counts rate limiting, cookies and connection limits.
type dnsLimits struct {
	limited map[ReplyClass]map[LimitAction]prometheus.Counter
	cookies map[Cookie]prometheus.Counter
	ends    map[ConnEnd]prometheus.Counter
	open    prometheus.Gauge
}

func newDNSLimits(reg prometheus.Registerer) dnsLimits {
	limited := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_dns_rate_limited_total",
		Help: "UDP replies that the rate limit withheld, by kind of reply and by what was sent instead: nothing (drop) or a truncated reply (slip).",
	}, []string{"reply", "action"})
	cookies := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_dns_cookies_total",
		Help: "Queries with a DNS cookie, by the result of its check.",
	}, []string{"cookie"})
	ends := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_dns_tcp_ended_total",
		Help: "DNS connections that the server closed or refused, by reason.",
	}, []string{"reason"})
	open := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_dns_tcp_connections",
		Help: "DNS connections that are open.",
	})
	reg.MustRegister(limited, cookies, ends, open)
	a := dnsLimits{
		limited: map[ReplyClass]map[LimitAction]prometheus.Counter{}, cookies: map[Cookie]prometheus.Counter{},
		ends: map[ConnEnd]prometheus.Counter{}, open: open,
	}
	for _, c := range []ReplyClass{Answers, NXDomains, Errors} {
		a.limited[c] = map[LimitAction]prometheus.Counter{}
		for _, action := range []LimitAction{LimitDrop, LimitSlip} {
			a.limited[c][action] = limited.WithLabelValues(string(c), string(action))
		}
	}
	for _, c := range []Cookie{CookieClient, CookieGood, CookieBad, CookieMalformed} {
		a.cookies[c] = cookies.WithLabelValues(string(c))
	}
	for _, e := range []ConnEnd{ConnHostFull, ConnFull, ConnEvicted, ConnIdle, ConnSlow, ConnGarbage, ConnHandshake} {
		a.ends[e] = ends.WithLabelValues(string(e))
	}
	return a
}

// Limited counts one reply that the rate limit suppressed.
func (d *DNS) Limited(reply ReplyClass, action LimitAction) { d.limits.limited[reply][action].Inc() }

// Cookie counts one query with a cookie.
func (d *DNS) Cookie(c Cookie) { d.limits.cookies[c].Inc() }

// ConnOpened counts one accepted TCP connection.
func (d *DNS) ConnOpened() { d.limits.open.Inc() }

// ConnClosed counts the end of an accepted connection.
func (d *DNS) ConnClosed() { d.limits.open.Dec() }

// ConnEnded counts one TCP connection that the server closed or refused.
func (d *DNS) ConnEnded(why ConnEnd) { d.limits.ends[why].Inc() }
