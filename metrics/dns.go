package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Path is the route that a query took through the answer cache.
type Path string

// Values of Path.
const (
	Hit      Path = "hit"      // from the answer cache
	Negative Path = "negative" // NXDOMAIN from a prepared reply, for a name that the catalog lacks; nothing is cached
	Miss     Path = "miss"     // eligible for the cache but not in it; resolved, and cached if allowed
	Slow     Path = "slow"     // bypasses the cache, for example because it waits for a recursor
)

// DNS counts queries and their outcomes.
type DNS struct {
	queries  map[Path]map[string]map[string]prometheus.Counter // by path, type and rcode
	types    labelSet
	rcodes   labelSet
	duration prometheus.Observer
	own      prometheus.Observer
	dropped  prometheus.Counter
	limits   dnsLimits
	unsigned map[Unsigned]prometheus.Counter
	shed     map[Shed]prometheus.Counter
	domain   *timer // nil without Consul's names
}

func newDNS(reg prometheus.Registerer) *DNS {
	types := newLabelSet("A", "AAAA", "ANY", "CNAME", "HTTPS", "MX", "NS", "PTR", "SOA", "SRV", "SVCB", "TXT")
	rcodes := newLabelSet("NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "BADVERS")
	vec := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_dns_queries_total",
		Help: "DNS queries answered, by type, response code and path through the answer cache: hit, negative, miss or slow.",
	}, []string{"type", "rcode", "path"})
	duration := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "muster_dns_query_duration_seconds",
		Help:    "Time from reading a DNS query to passing its answer to the kernel.",
		Buckets: latencyBuckets,
	})
	dropped := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "muster_dns_dropped_total",
		Help: "Packets that got no answer: responses (QR=1) and those too short for a header.",
	})
	reg.MustRegister(vec, duration, dropped)
	d := &DNS{queries: map[Path]map[string]map[string]prometheus.Counter{}, types: types, rcodes: rcodes, duration: duration, dropped: dropped, limits: newDNSLimits(reg), unsigned: newUnsigned(reg)}
	d.shed, d.own = newShed(reg), newOwnAnswers(reg)
	for _, p := range []Path{Hit, Negative, Miss, Slow} {
		d.queries[p] = map[string]map[string]prometheus.Counter{}
		for t := range types {
			d.queries[p][t] = map[string]prometheus.Counter{}
			for r := range rcodes {
				if p == Negative && r != "NXDOMAIN" {
					continue // this path has no other rcode
				}
				d.queries[p][t][r] = vec.WithLabelValues(t, r, string(p))
			}
		}
	}
	return d
}

// Query counts one answered query in the agent's own zones. Unknown types and rcodes count as "other".
func (d *DNS) Query(path Path, qtype, rcode string, took time.Duration) {
	d.ForeignQuery(path, qtype, rcode, took)
	if isDomainQuery(qtype) {
		d.domain.observe(took, 1)
	}
}

// ForeignQuery is Query for a name outside the agent's zones.
func (d *DNS) ForeignQuery(path Path, qtype, rcode string, took time.Duration) {
	d.counter(path, qtype, rcode).Inc()
	d.duration.Observe(took.Seconds())
	if path != Slow {
		d.OwnAnswer(took)
	}
}

func newOwnAnswers(reg prometheus.Registerer) prometheus.Observer {
	h := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "muster_dns_own_answer_seconds",
		Help:    "The same as muster_dns_query_duration_seconds, for the queries that waited for no recursor.",
		Buckets: []float64{.00001, .0001, .001, .01, .1, 1, 10}, // enough for an alert
	})
	reg.MustRegister(h)
	return h
}

// OwnAnswer records the duration of a query on the [Slow] path that waited for no recursor. Other paths never wait for
// one, and need no call.
func (d *DNS) OwnAnswer(took time.Duration) { d.own.Observe(took.Seconds()) }

// isDomainQuery reports whether consul_dns_domain_query counts this type. Consul counts reverse lookups apart.
func isDomainQuery(qtype string) bool { return qtype != "PTR" }

func (d *DNS) counter(path Path, qtype, rcode string) prometheus.Counter {
	return d.queries[path][d.types.normalize(qtype)][d.rcodes.normalize(rcode)]
}

// Dropped counts one packet that must not be answered.
func (d *DNS) Dropped() { d.dropped.Inc() }

// Tally counts answers on the fast paths, [Hit] and [Negative], for one goroutine. It touches shared counters only in
// Flush.
type Tally struct {
	d     *DNS
	cells []cell
	dirty []int // indexes of the non-zero cells
}

type cell struct {
	counter prometheus.Counter
	domain  bool // it counts as consul_dns_domain_query too
	n       uint64
}

// NewTally returns a tally for one goroutine.
func (d *DNS) NewTally() *Tally { return &Tally{d: d} }

// Cell returns the index to pass to Count for a path, query type and rcode, as in [DNS.Query].
func (t *Tally) Cell(path Path, qtype, rcode string) int {
	return t.cellOf(t.d.counter(path, qtype, rcode), isDomainQuery(qtype))
}

// ForeignCell is Cell for [DNS.ForeignQuery].
func (t *Tally) ForeignCell(path Path, qtype, rcode string) int {
	return t.cellOf(t.d.counter(path, qtype, rcode), false)
}

// CookieCell is Cell for [DNS.Cookie].
func (t *Tally) CookieCell(c Cookie) int { return t.cellOf(t.d.limits.cookies[c], false) }

func (t *Tally) cellOf(c prometheus.Counter, domain bool) int {
	for i := range t.cells {
		if t.cells[i].counter == c && t.cells[i].domain == domain {
			return i
		}
	}
	t.cells = append(t.cells, cell{counter: c, domain: domain})
	return len(t.cells) - 1
}

// Count counts one answer.
func (t *Tally) Count(cell int) {
	c := &t.cells[cell]
	if c.n == 0 {
		t.dirty = append(t.dirty, cell)
	}
	c.n++
}

// Flush adds the counts to the shared counters and resets them. took is the duration of the latest answers. The
// histogram gets this one sample instead of one per answer.
func (t *Tally) Flush(took time.Duration) {
	if len(t.dirty) == 0 {
		return
	}
	var domain uint64
	for _, i := range t.dirty {
		c := &t.cells[i]
		c.counter.Add(float64(c.n))
		if c.domain {
			domain += c.n
		}
		c.n = 0
	}
	t.dirty = t.dirty[:0]
	t.d.domain.observe(took, domain)
	t.d.duration.Observe(took.Seconds())
	t.d.OwnAnswer(took)
}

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

// Shed is the reason why a query got SERVFAIL without being resolved.
type Shed string

// The possible reasons.
const (
	ShedFull Shed = "full" // the queue of the slow path had no room
	ShedLate Shed = "late" // it waited too long in that queue
)

func newShed(reg prometheus.Registerer) map[Shed]prometheus.Counter {
	vec := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_dns_shed_total",
		Help: "Uncached queries that got SERVFAIL in an overload: their queue was full, or they waited too long (late).",
	}, []string{"reason"})
	reg.MustRegister(vec)
	return map[Shed]prometheus.Counter{
		ShedFull: vec.WithLabelValues(string(ShedFull)),
		ShedLate: vec.WithLabelValues(string(ShedLate)),
	}
}

// Shed counts one query that was not resolved.
func (d *DNS) Shed(why Shed) { d.shed[why].Inc() }

// Unsigned is the reason why an answer could not be signed.
type Unsigned string

// The possible reasons.
const (
	UnsignedBusy         Unsigned = "busy"          // the signing budget is exhausted
	UnsignedNoServer     Unsigned = "no_server"     // this agent has no private key, and no server signed the answer
	UnsignedNotConfirmed Unsigned = "not_confirmed" // the servers have other records than this agent
	UnsignedError        Unsigned = "error"         // details are in the log
)

func newUnsigned(reg prometheus.Registerer) map[Unsigned]prometheus.Counter {
	vec := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_dns_unsigned_total",
		Help: "Answers that could not be signed (DNSSEC), by reason. Validating resolvers reject them.",
	}, []string{"reason"})
	reg.MustRegister(vec)
	out := map[Unsigned]prometheus.Counter{}
	for _, why := range []Unsigned{UnsignedBusy, UnsignedNoServer, UnsignedNotConfirmed, UnsignedError} {
		out[why] = vec.WithLabelValues(string(why))
	}
	return out
}

// Unsigned counts one answer that could not be signed.
func (d *DNS) Unsigned(why Unsigned) { d.unsigned[why].Inc() }
