package metrics

import (
	"math"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// HTTP counts requests by route template, never by path.
type HTTP struct {
	requests *requests
	duration prometheus.Observer
	inFlight prometheus.Gauge
	refused  prometheus.Counter
}

func newHTTP(reg prometheus.Registerer) *HTTP {
	h := &HTTP{
		requests: newRequests(),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_http_requests_in_flight",
			Help: "HTTP requests being served, blocking queries included.",
		}),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "muster_http_connections_refused_total",
			Help: "HTTP connections refused because their address has reached limits.http_max_conns_per_client.",
		}),
	}
	duration := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "muster_http_request_duration_seconds",
		Help:    "Time taken to serve requests that do not block or stream.",
		Buckets: latencyBuckets,
	})
	h.duration = duration
	reg.MustRegister(h.requests, h.inFlight, h.refused, duration)
	return h
}

// Route creates the series of a route template.
func (h *HTTP) Route(template string) { h.requests.add(template) }

// Started counts a request as in flight, until Served is called.
func (h *HTTP) Started() { h.inFlight.Inc() }

// ConnRefused counts a connection over the limit of its address.
func (h *HTTP) ConnRefused() { h.refused.Inc() }

// Served records a finished request. The template must have been passed to Route. waits marks a blocking or streaming
// request, whose duration is not recorded.
func (h *HTTP) Served(template string, code int, took time.Duration, waits bool) {
	h.inFlight.Dec()
	h.requests.count(template, code)
	if !waits {
		h.duration.Observe(took.Seconds())
	}
}

// httpCodes are the status codes that muster sends, sorted. Each route has a counter for each.
var httpCodes = []int{200, 204, 304, 307, 400, 403, 404, 405, 409, 413, 421, 429, 500, 503}

// requests holds the counters of all routes and status codes as plain integers. A library counter for each would take a
// sixth of an idle client's heap, so those exist only during a scrape.
type requests struct {
	series *prometheus.Desc
	unused bool // see [Registry.ExportUnused]

	mu     sync.RWMutex
	routes map[string][]atomic.Uint64 // by template: one counter per entry of httpCodes, and one for other codes
}

func newRequests() *requests {
	return &requests{
		series: prometheus.NewDesc("muster_http_requests_total", "HTTP requests served, by route template and status code.", []string{"route", "code"}, nil),
		routes: map[string][]atomic.Uint64{},
	}
}

func (r *requests) add(template string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.routes[template] == nil {
		r.routes[template] = make([]atomic.Uint64, len(httpCodes)+1)
	}
}

func (r *requests) count(template string, code int) {
	i, known := slices.BinarySearch(httpCodes, code)
	if !known {
		i = len(httpCodes)
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	r.routes[template][i].Add(1)
}

// Describe implements prometheus.Collector.
func (r *requests) Describe(out chan<- *prometheus.Desc) { out <- r.series }

// Collect implements prometheus.Collector.
func (r *requests) Collect(out chan<- prometheus.Metric) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for template, counters := range r.routes {
		for i := range counters {
			// Nearly all of these counters are zero, and building them only for dropUnused would take most of a scrape's time.
			count := counters[i].Load()
			if count == 0 && !r.unused && !isScrape(template, i) {
				continue
			}

			code := "other"
			if i < len(httpCodes) {
				code = strconv.Itoa(httpCodes[i])
			}
			out <- prometheus.MustNewConstMetric(r.series, prometheus.CounterValue, float64(count), template, code)
		}
	}
}

// isScrape reports whether a route's ith counter is that of successful scrapes, which is in fromStart.
func isScrape(template string, i int) bool {
	return template == "/metrics" && i == slices.Index(httpCodes, http.StatusOK)
}

// ACL counts requests that ACLs refuse.
type ACL struct {
	refusals      map[[3]string]prometheus.Counter
	registrations prometheus.Gauge
	lag           prometheus.Gauge
	resources     labelSet
	levels        labelSet
}

func newACL(reg prometheus.Registerer) *ACL {
	refusals := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_acl_refusals_total",
		Help: "Requests without permission, by the missing permission. With resource token the token is unknown, with login a login failed, with results a list was filtered. Reported requests were allowed.",
	}, []string{"resource", "level", "outcome"})
	registrations := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_acl_refused_registrations",
		Help: "Registrations of this agent that ACLs refuse now. The catalog lacks them, or has an outdated version.",
	})
	lag := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_acl_replication_lag_seconds",
		Help: "Time since the copies of the primary datacenter's tokens were last known to be current. 0 except on the leader of a secondary datacenter.",
	})
	reg.MustRegister(refusals, registrations, lag)
	a := &ACL{
		lag:           lag,
		registrations: registrations,
		refusals:      map[[3]string]prometheus.Counter{},
		resources:     newLabelSet("acl", "agent", "event", "key", "keyring", "node", "operator", "query", "service", "session", "token", "login", "results"),
		levels:        newLabelSet("read", "list", "write"),
	}
	for resource := range a.resources {
		for level := range a.levels {
			for _, outcome := range []string{"refused", "reported"} {
				a.refusals[[3]string{resource, level, outcome}] = refusals.WithLabelValues(resource, level, outcome)
			}
		}
	}
	return a
}

// Refused counts a request that lacks a level of access to a resource. reported means that it was allowed in
// report-only mode.
func (a *ACL) Refused(resource, level string, reported bool) {
	outcome := "refused"
	if reported {
		outcome = "reported"
	}
	a.refusals[[3]string{a.resources.normalize(resource), a.levels.normalize(level), outcome}].Inc()
}

// SetRefusedRegistrations sets how many registrations of this agent ACLs refuse.
func (a *ACL) SetRefusedRegistrations(n int) { a.registrations.Set(float64(n)) }

// SetReplicationLag sets the age of the copies of the primary datacenter's tokens.
func (a *ACL) SetReplicationLag(d time.Duration) { a.lag.Set(d.Seconds()) }

// Certs holds the expiry times of this agent's certificates.
type Certs struct {
	server, https, dns prometheus.Gauge
}

func newCerts(reg prometheus.Registerer) *Certs {
	vec := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_certificate_expiry_timestamp_seconds",
		Help: "Unix time at which the certificate in use expires, by listener (the label door); NaN if there is none.",
	}, []string{"door"})
	reg.MustRegister(vec)
	c := &Certs{server: vec.WithLabelValues("server"), https: vec.WithLabelValues("https"), dns: vec.WithLabelValues("dns")}
	c.Set(time.Time{}, time.Time{}, time.Time{})
	return c
}

// Set records when the certificates of the server port, HTTPS and encrypted DNS expire. The zero time means no
// certificate.
func (c *Certs) Set(server, https, dns time.Time) {
	c.server.Set(unixOrNone(server))
	c.https.Set(unixOrNone(https))
	c.dns.Set(unixOrNone(dns))
}

// unixOrNone returns NaN for the zero time. NaN triggers no alert, whereas 0 would look like an expired certificate.
func unixOrNone(t time.Time) float64 {
	if t.IsZero() {
		return math.NaN()
	}
	return float64(t.Unix())
}
