package agent

import (
	"encoding/json"
	"math"
	"mime"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/metrics"
)

// Series reads all of an agent's metrics at one moment.
type Series interface {
	Read() (metrics.Reading, error)
}

// metricsInterval is the shortest interval, which is Consul's default.
const metricsInterval = 10 * time.Second

// intervals turns cumulative readings into the per-interval values that Consul reports.
type intervals struct {
	series Series

	mu       sync.Mutex
	start    time.Time // start of the current interval
	last     metrics.Reading
	finished *api.AgentMetrics // the last finished interval; nil: none yet
}

func newIntervals(series Series, now time.Time) *intervals {
	return &intervals{series: series, start: now}
}

// current ends the interval and returns it. If it would be too short, current returns the previous one. The first
// interval starts with the agent, so it can have any length.
func (i *intervals) current(now time.Time) (*api.AgentMetrics, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.finished != nil && now.Sub(i.start) < metricsInterval {
		return i.finished, nil
	}
	return i.end(now)
}

// end ends the interval. The caller must hold mu, or be the only user.
func (i *intervals) end(now time.Time) (*api.AgentMetrics, error) {
	reading, err := i.series.Read()
	if err != nil {
		return nil, err
	}
	i.finished = convertInterval(reading.Since(i.last), i.start, now.Sub(i.start))
	i.start, i.last = now, reading
	return i.finished, nil
}

// agentMetrics serves the metrics as JSON, or in Prometheus' text format. The parameter format decides, and else the
// Accept header.
func (h *handlers) agentMetrics(r *endpoint.Request) (endpoint.Response, error) {
	format := r.Query.Get("format")
	if format == "" && acceptsPrometheus(r.Header) {
		format = "prometheus"
	}
	switch format {
	case "prometheus":
		return h.metrics(r)
	case "", "json":
	default:
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "format: %.40q is neither prometheus nor json", format)
	}
	interval, err := h.intervals.current(time.Now())
	if err != nil {
		return endpoint.Response{}, err
	}
	out := *interval
	out.Gauges = append(runtimeGauges(), interval.Gauges...)
	return endpoint.JSON(out), nil
}

// acceptsPrometheus reports whether a request names one of Prometheus' formats. Plain text counts only with a version,
// because many JSON clients accept "text/plain" too.
func acceptsPrometheus(h http.Header) bool {
	for entry := range strings.SplitSeq(strings.Join(h.Values("Accept"), ","), ",") {
		media, params, err := mime.ParseMediaType(entry)
		if err != nil {
			continue
		}
		if weight, err := strconv.ParseFloat(params["q"], 64); err == nil && weight == 0 {
			continue // the client refuses this format
		}
		if media == "application/openmetrics-text" || media == "text/plain" && params["version"] != "" ||
			params["proto"] == "io.prometheus.client.MetricFamily" {
			return true
		}
	}
	return false
}

func convertInterval(i metrics.Interval, start time.Time, took time.Duration) *api.AgentMetrics {
	i.Gauges = slices.DeleteFunc(i.Gauges, func(v metrics.Value) bool { return math.IsNaN(v.Value) }) // JSON has no NaN
	seconds := max(took, time.Millisecond).Seconds()
	return &api.AgentMetrics{
		Timestamp: start.UTC().Round(time.Second).Format("2006-01-02 15:04:05 -0700 MST"),
		Gauges: convert.Each(i.Gauges, func(v metrics.Value) api.AgentGauge {
			return api.AgentGauge{Name: v.Name, Value: v.Value, Labels: convert.NonNilMap(v.Labels)}
		}),
		Points: []struct{}{},
		Counters: convert.Each(i.Counters, func(v metrics.Value) api.AgentSamples {
			one := 1.0
			if v.Value == 0 {
				one = 0
			}
			return convertSamples(metrics.SampleStats{Name: v.Name, Labels: v.Labels, Count: uint64(v.Value), Sum: v.Value, Min: one, Max: one}, seconds)
		}),
		Samples: convert.Each(i.Samples, func(v metrics.SampleStats) api.AgentSamples { return convertSamples(v, seconds) }),
	}
}

func convertSamples(v metrics.SampleStats, seconds float64) api.AgentSamples {
	out := api.AgentSamples{
		Name: v.Name, Count: v.Count, Rate: v.Sum / seconds, Sum: v.Sum,
		Min: v.Min, Max: v.Max, Stddev: v.Stddev, Labels: convert.NonNilMap(v.Labels),
	}
	if v.Count > 0 {
		out.Mean = v.Sum / float64(v.Count)
	}
	return out
}

// runtimeGauges returns the Go runtime's gauges under Consul's names, which include the host name.
func runtimeGauges() []api.AgentGauge {
	prefix := "consul."
	if host, err := os.Hostname(); err == nil { // Consul also omits an unknown host name
		prefix += host + "."
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	var out []api.AgentGauge
	for _, g := range []struct {
		name  string
		value float64
	}{
		{"alloc_bytes", float64(m.Alloc)}, {"free_count", float64(m.Frees)}, {"heap_objects", float64(m.HeapObjects)},
		{"malloc_count", float64(m.Mallocs)}, {"num_goroutines", float64(runtime.NumGoroutine())}, {"sys_bytes", float64(m.Sys)},
		{"total_gc_pause_ns", float64(m.PauseTotalNs)}, {"total_gc_runs", float64(m.NumGC)},
	} {
		out = append(out, api.AgentGauge{Name: prefix + "runtime." + g.name, Value: g.value, Labels: map[string]string{}})
	}
	return out
}

// agentMetricsStream sends a line of JSON at the end of each interval, until the client disconnects or the server
// closes.
func (h *handlers) agentMetricsStream(*endpoint.Request) (endpoint.Response, error) {
	return endpoint.Response{Blocked: true, Handler: http.HandlerFunc(h.streamMetrics)}, nil
}

func (h *handlers) streamMetrics(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodHead {
		return
	}
	own := newIntervals(h.Series, time.Now())
	var err error
	if own.last, err = h.Series.Read(); err != nil {
		h.Log.Error("the agent's metrics cannot be read", "error", err)
		panic(http.ErrAbortHandler) // so that the client does not see a normal end of the stream
	}
	tick := time.NewTicker(metricsInterval)
	defer tick.Stop()
	control := http.NewResponseController(w)
	w.WriteHeader(http.StatusOK)
	for {
		// Clear the deadline between writes, because an expired deadline kills an idle HTTP/2 stream.
		if control.Flush() != nil || control.SetWriteDeadline(time.Time{}) != nil {
			return
		}
		select {
		case <-tick.C:
			if own.send(w, control) != nil {
				return
			}
		case <-h.Closing:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// send ends the interval and writes it.
func (i *intervals) send(w http.ResponseWriter, control *http.ResponseController) error {
	ended, err := i.end(time.Now())
	if err != nil {
		return err
	}
	if err := control.SetWriteDeadline(time.Now().Add(endpoint.WriteTimeout)); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(ended)
}
