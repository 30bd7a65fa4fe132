package agent

import (
	"encoding/json"
	"math"
	"net/http"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/metrics"
)

// Series reads all of an agent's series at one moment.
type Series interface {
	Read() (metrics.Reading, error)
}

// metricsInterval is how long an interval is at least, as Consul's is by default.
const metricsInterval = 10 * time.Second

// intervals makes intervals of the readings of series.
type intervals struct {
	series Series

	mu    sync.Mutex
	began time.Time // of the interval to come
	last  metrics.Reading
	shown *api.AgentMetrics // the last interval; nil: none yet
}

func newIntervals(series Series, now time.Time) *intervals {
	return &intervals{series: series, began: now}
}

// show returns the interval that ends now, or while that would be too short the last
// one. The first begins with the agent, so it may be short or long.
func (i *intervals) show(now time.Time) (*api.AgentMetrics, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.shown != nil && now.Sub(i.began) < metricsInterval {
		return i.shown, nil
	}
	return i.end(now)
}

// end ends the interval now. The caller holds mu, or is alone.
func (i *intervals) end(now time.Time) (*api.AgentMetrics, error) {
	reading, err := i.series.Read()
	if err != nil {
		return nil, err
	}
	i.shown = shapeInterval(reading.Since(i.last), i.began, now.Sub(i.began))
	i.began, i.last = now, reading
	return i.shown, nil
}

// agentMetrics serves the series as JSON, or as Prometheus' text with ?format=prometheus.
func (h *handlers) agentMetrics(r *endpoint.Request) (endpoint.Response, error) {
	switch format := r.Query.Get("format"); format {
	case "prometheus":
		return endpoint.Response{Handler: h.MetricsHandler}, nil
	case "", "json":
	default:
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "format: %.40q is neither prometheus nor json", format)
	}
	shown, err := h.intervals.show(time.Now())
	if err != nil {
		return endpoint.Response{}, err
	}
	out := *shown
	out.Gauges = append(runtimeGauges(), shown.Gauges...)
	return endpoint.JSON(out), nil
}

func shapeInterval(i metrics.Interval, began time.Time, took time.Duration) *api.AgentMetrics {
	i.Gauges = slices.DeleteFunc(i.Gauges, func(v metrics.Value) bool { return math.IsNaN(v.Value) }) // JSON has none
	seconds := max(took, time.Millisecond).Seconds()
	return &api.AgentMetrics{
		Timestamp: began.UTC().Round(time.Second).Format("2006-01-02 15:04:05 -0700 MST"),
		Gauges: convert.Each(i.Gauges, func(v metrics.Value) api.AgentGauge {
			return api.AgentGauge{Name: v.Name, Value: v.Value, Labels: convert.NonNilMap(v.Labels)}
		}),
		Points: []struct{}{},
		Counters: convert.Each(i.Counters, func(v metrics.Value) api.AgentSamples {
			one := 1.0
			if v.Value == 0 {
				one = 0
			}
			return shapeSamples(metrics.SampleStats{Name: v.Name, Labels: v.Labels, Count: uint64(v.Value), Sum: v.Value, Min: one, Max: one}, seconds)
		}),
		Samples: convert.Each(i.Samples, func(v metrics.SampleStats) api.AgentSamples { return shapeSamples(v, seconds) }),
	}
}

func shapeSamples(v metrics.SampleStats, seconds float64) api.AgentSamples {
	out := api.AgentSamples{
		Name: v.Name, Count: v.Count, Rate: v.Sum / seconds, Sum: v.Sum,
		Min: v.Min, Max: v.Max, Stddev: v.Stddev, Labels: convert.NonNilMap(v.Labels),
	}
	if v.Count > 0 {
		out.Mean = v.Sum / float64(v.Count)
	}
	return out
}

// runtimeGauges are those of the process under the names that they have in Consul, where the host is part of them.
func runtimeGauges() []api.AgentGauge {
	prefix := "consul."
	if host, err := os.Hostname(); err == nil { // else Consul leaves it out, too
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

// agentMetricsStream tells of every interval as it ends, a line of JSON each, until
// the client goes away or the server closes.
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
		panic(http.ErrAbortHandler) // so that it does not pass for a stream that came to its end
	}
	tick := time.NewTicker(metricsInterval)
	defer tick.Stop()
	control := http.NewResponseController(w)
	w.WriteHeader(http.StatusOK)
	for {
		// An HTTP/2 stream dies of a deadline even between writes, so there is none then.
		if control.Flush() != nil || control.SetWriteDeadline(time.Time{}) != nil {
			return
		}
		select {
		case <-tick.C:
			if own.tell(w, control) != nil {
				return
			}
		case <-h.Closing:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// tell writes the interval that ends now.
func (i *intervals) tell(w http.ResponseWriter, control *http.ResponseController) error {
	ended, err := i.end(time.Now())
	if err != nil {
		return err
	}
	if err := control.SetWriteDeadline(time.Now().Add(endpoint.WriteTimeout)); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(ended)
}
