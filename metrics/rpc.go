package metrics

import "github.com/prometheus/client_golang/prometheus"

// RPC counts this agent's requests to servers, and the requests that this server handles. A nil RPC counts nothing.
type RPC struct {
	forwards map[string]prometheus.Counter
	results  labelSet
	proxied  map[string]prometheus.Counter
	classes  labelSet
	retries  map[string]prometheus.Counter
	indexes  prometheus.Counter
	shared   prometheus.Counter
	relays   prometheus.Counter
	feeds    prometheus.Gauge
	served   prometheus.Counter
}

func newRPC(reg prometheus.Registerer) *RPC {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		reg.MustRegister(c)
		return c
	}
	r := &RPC{
		results: newLabelSet("ok", "refused", "unavailable", "unknown"),
		classes: newLabelSet("2xx", "3xx", "4xx", "5xx", "unserved", "gone"),
		indexes: counter("muster_rpc_index_requests_total", "Requests to the leader for the index that a read must reach."),
		shared:  counter("muster_rpc_index_shared_total", "Reads that were served by another read's request for the index."),
		relays:  counter("muster_rpc_relays_total", "Writes and reads that this server forwarded to the leader for agents that cannot reach it."),
		served:  counter("muster_rpc_feeds_served_total", "Change feeds served that have ended."),
		feeds: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_rpc_feeds",
			Help: "Change feeds being served.",
		}),
	}
	reg.MustRegister(r.feeds)
	r.forwards = newCounters(reg, "muster_rpc_forwards_total",
		"Writes forwarded to the leader, by result: ok, refused (the command's own error), unavailable (nothing was written), unknown (it may have been written), other.",
		"result", r.results)
	r.proxied = newCounters(reg, "muster_rpc_proxied_total",
		"HTTP requests forwarded to servers, by class of status code; also unserved (no server answered), gone (the client disconnected), other.",
		"class", r.classes)
	r.retries = newCounters(reg, "muster_rpc_retries_total",
		"Retries of a write, a read's index, an HTTP request, a feed, or other.",
		"of", newLabelSet("write", "index", "http", "feed"))
	return r
}

// Forwarded counts a forwarded write: "ok", "refused", "unavailable" or "unknown".
func (r *RPC) Forwarded(result string) {
	if r != nil {
		r.forwards[r.results.normalize(result)].Inc()
	}
}

// Retried counts a retry of a "write", an "index" request, an "http" request or a "feed".
func (r *RPC) Retried(of string) {
	if r == nil {
		return
	}
	if n, ok := r.retries[of]; ok {
		n.Inc()
		return
	}
	r.retries["other"].Inc()
}

// Indexed counts a request for the leader's index.
func (r *RPC) Indexed() {
	if r != nil {
		r.indexes.Inc()
	}
}

// Shared counts reads that reused another read's index request.
func (r *RPC) Shared(reads int) {
	if r != nil {
		r.shared.Add(float64(reads))
	}
}

// Relayed counts a request that this server forwards to the leader for another agent.
func (r *RPC) Relayed() {
	if r != nil {
		r.relays.Inc()
	}
}

// Proxied counts a forwarded HTTP request by its outcome: "2xx" to "5xx", "unserved" or "gone".
func (r *RPC) Proxied(class string) {
	if r != nil {
		r.proxied[r.classes.normalize(class)].Inc()
	}
}

// FeedBegan counts a change feed as open, until FeedEnded is called.
func (r *RPC) FeedBegan() {
	if r != nil {
		r.feeds.Inc()
	}
}

// FeedEnded counts the end of a change feed.
func (r *RPC) FeedEnded() {
	if r != nil {
		r.feeds.Dec()
		r.served.Inc()
	}
}
