package metrics

import (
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
}

func newHTTP(reg prometheus.Registerer) *HTTP {
	h := &HTTP{
		requests: newRequests(),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_http_requests_in_flight",
			Help: "HTTP requests being served, blocking queries included.",
		}),
	}
	duration := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "muster_http_request_duration_seconds",
		Help:    "Time taken to serve requests that do not block or stream.",
		Buckets: latencyBuckets,
	})
	h.duration = duration
	reg.MustRegister(h.requests, h.inFlight, duration)
	return h
}

// Route creates the series of a route template.
func (h *HTTP) Route(template string) { h.requests.add(template) }

// Started counts a request as in flight, until Served is called.
func (h *HTTP) Started() { h.inFlight.Inc() }

// Served records a finished request. The template must have been passed to Route. waits marks a blocking or streaming
// request, whose duration is not recorded.
func (h *HTTP) Served(template string, code int, took time.Duration, waits bool) {
	h.inFlight.Dec()
	h.requests.count(template, code)
	if !waits {
		h.duration.Observe(took.Seconds())
	}
}

// httpCodes are the status codes that muster sends, sorted. Each route has a series for each from the start.
var httpCodes = []int{200, 204, 304, 307, 400, 403, 404, 405, 409, 413, 421, 429, 500, 503}

// requests holds the counters of all routes and status codes as plain integers. A library counter for each would take a
// sixth of an idle client's heap, so those exist only during a scrape.
type requests struct {
	series *prometheus.Desc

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
			code := "other"
			if i < len(httpCodes) {
				code = strconv.Itoa(httpCodes[i])
			}
			out <- prometheus.MustNewConstMetric(r.series, prometheus.CounterValue, float64(counters[i].Load()), template, code)
		}
	}
}
