package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Recursor counts queries to upstream resolvers. A nil Recursor counts nothing.
type Recursor struct {
	tries    map[string]prometheus.Counter
	lookups  map[string]prometheus.Counter
	hits     prometheus.Counter
	kinds    labelSet
	hedges   prometheus.Counter
	duration prometheus.Observer
	bytes    prometheus.Gauge
}

func newRecursor(reg prometheus.Registerer) *Recursor {
	kinds := newLabelSet("ok", "timeout", "refused", "mismatch", "lost", "loop")
	tries := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_recursor_tries_total",
		Help: "Queries to upstream resolvers, by result: ok, timeout, refused (SERVFAIL too), lost (another was faster), loop (it came back), other; mismatch counts replies that match no query.",
	}, []string{"result"})
	lookups := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_recursor_cache_total",
		Help: "Queries outside the zones, by the source of the answer: hit (cache), shared (an equal query in progress), miss (upstream), stale (expired, because the upstreams fail).",
	}, []string{"result"})
	r := &Recursor{
		tries: map[string]prometheus.Counter{}, lookups: map[string]prometheus.Counter{}, kinds: kinds,
		hedges: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "muster_recursor_hedges_total",
			Help: "Second queries sent because the first reply was late.",
		}),
		bytes: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_recursor_cache_bytes",
			Help: "Memory taken by answers of upstream resolvers.",
		}),
	}
	duration := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "muster_recursor_reply_seconds",
		Help:    "Time from a query to an upstream resolver until its valid reply.",
		Buckets: latencyBuckets,
	})
	r.duration = duration
	reg.MustRegister(tries, lookups, r.hedges, duration, r.bytes)
	for k := range kinds {
		r.tries[k] = tries.WithLabelValues(k)
	}
	for _, k := range []string{"hit", "shared", "miss", "stale"} {
		r.lookups[k] = lookups.WithLabelValues(k)
	}
	r.hits = r.lookups["hit"]
	return r
}

// Tried counts one attempt: "ok", "timeout", "refused", "lost" or "loop". Network errors count as "other". "mismatch" counts
// each ignored reply.
func (r *Recursor) Tried(result string) {
	if r != nil {
		r.tries[r.kinds.normalize(result)].Inc()
	}
}

// Replied records the latency of a valid reply.
func (r *Recursor) Replied(took time.Duration) {
	if r != nil {
		r.duration.Observe(took.Seconds())
	}
}

// Hedged counts a second query that was sent because the first reply was late.
func (r *Recursor) Hedged() {
	if r != nil {
		r.hedges.Inc()
	}
}

// LookedUp counts one query by the source of its answer: "hit", "shared", "miss" or "stale".
func (r *Recursor) LookedUp(result string) {
	if r == nil {
		return
	}
	if n, ok := r.lookups[result]; ok {
		n.Inc()
	}
}

// Hit is LookedUp("hit") for the fast path.
func (r *Recursor) Hit() {
	if r != nil {
		r.hits.Inc()
	}
}

// Cached records the size of the cache in bytes.
func (r *Recursor) Cached(bytes int) {
	if r != nil {
		r.bytes.Set(float64(bytes))
	}
}
