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
	Slow     Path = "slow"     // bypasses the cache, for example because of EDNS options or forwarding
)

// DNS counts queries and their outcomes.
type DNS struct {
	queries  map[Path]map[string]map[string]prometheus.Counter // by path, type and rcode
	types    labelSet
	rcodes   labelSet
	duration prometheus.Observer
	dropped  prometheus.Counter
	limits   dnsLimits
	unsigned map[Unsigned]prometheus.Counter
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

// Query counts one answered query. Unknown types and rcodes count as "other".
func (d *DNS) Query(path Path, qtype, rcode string, took time.Duration) {
	d.counter(path, qtype, rcode).Inc()
	d.duration.Observe(took.Seconds())
}

func (d *DNS) counter(path Path, qtype, rcode string) prometheus.Counter {
	return d.queries[path][d.types.normalize(qtype)][d.rcodes.normalize(rcode)]
}

// Dropped counts one packet that must not be answered.
func (d *DNS) Dropped() { d.dropped.Inc() }
