package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// View describes this agent's catalog replicas: the local datacenter's on a client, and remote datacenters' on a
// server. A nil View does nothing.
type View struct {
	resyncs, differences, batches, bytes prometheus.Counter

	mu      sync.Mutex
	watched map[*watchedView]struct{}
}

// ViewReading is the state of one replica.
type ViewReading struct {
	Index     uint64
	Age       time.Duration
	Connected bool
}

// watchedView is one active registration by Watch.
type watchedView struct{ read func() ViewReading }

func newView(reg prometheus.Registerer) *View {
	v := &View{watched: map[*watchedView]struct{}{}}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		reg.MustRegister(c)
		return c
	}
	v.resyncs = counter("muster_view_resyncs_total", "Snapshots that replaced a copy of a catalog.")
	v.differences = counter("muster_view_differences_total", "Times that a copy of a catalog was found to differ from its server's.")
	v.batches = counter("muster_view_batches_total", "Batches of changes applied to copies of catalogs.")
	v.bytes = counter("muster_view_received_bytes_total", "Bytes received to keep copies of catalogs.")
	gauge := func(name, help string, of func(ViewReading) float64, add func(a, b float64) float64) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			total := 0.0
			for _, r := range v.readings() {
				total = add(total, of(r))
			}
			return total
		}))
	}
	sum := func(a, b float64) float64 { return a + b }
	highest := func(a, b float64) float64 { return max(a, b) }
	gauge("muster_views", "Copies of catalogs that this agent holds.",
		func(ViewReading) float64 { return 1 }, sum)
	gauge("muster_views_connected", "Copies that a server currently keeps up to date.", func(r ViewReading) float64 {
		if r.Connected {
			return 1
		}
		return 0
	}, sum)
	gauge("muster_view_age_seconds", "Time since the oldest copy of a catalog was last known to be current.",
		func(r ViewReading) float64 { return r.Age.Seconds() }, highest)
	gauge("muster_view_index", "Highest raft index among the copies of catalogs.",
		func(r ViewReading) float64 { return float64(r.Index) }, highest)
	return v
}

// Watch registers read to be called at each scrape, until end is called.
func (v *View) Watch(read func() ViewReading) (end func()) {
	if v == nil {
		return func() {}
	}
	w := &watchedView{read}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.watched[w] = struct{}{}
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.watched, w)
	}
}

// readings calls the read functions without holding mu, because they take their own locks.
func (v *View) readings() []ViewReading {
	v.mu.Lock()
	watched := make([]*watchedView, 0, len(v.watched))
	for w := range v.watched {
		watched = append(watched, w)
	}
	v.mu.Unlock()
	var out []ViewReading
	for _, w := range watched {
		out = append(out, w.read())
	}
	return out
}

// Resynced counts a snapshot that replaced a replica.
func (v *View) Resynced() {
	if v != nil {
		v.resyncs.Inc()
	}
}

// Differed counts a replica that was found to differ from its source.
func (v *View) Differed() {
	if v != nil {
		v.differences.Inc()
	}
}

// Applied counts a batch of changes.
func (v *View) Applied() {
	if v != nil {
		v.batches.Inc()
	}
}

// Received counts bytes received from the network.
func (v *View) Received(n int) {
	if v != nil {
		v.bytes.Add(float64(n))
	}
}
