package metrics

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Catalog describes the size and freshness of this agent's copy of the catalog.
type Catalog struct {
	rows   map[string]prometheus.Gauge
	index  prometheus.Gauge
	behind prometheus.Gauge
	age    prometheus.Gauge
}

func newCatalog(reg prometheus.Registerer) *Catalog {
	vec := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_catalog_rows",
		Help: "Rows of the catalog, by table.",
	}, []string{"table"})
	index := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_catalog_index",
		Help: "Raft index of this agent's catalog.",
	})
	behind := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_catalog_behind_entries",
		Help: "Raft entries by which this agent's catalog is behind the leader's, as last reported by the leader or, on a client, by its server.",
	})
	age := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_catalog_behind_seconds",
		Help: "Time since this agent's catalog was last known to match the leader's; 0 on the leader.",
	})
	reg.MustRegister(vec, index, behind, age)
	c := &Catalog{rows: map[string]prometheus.Gauge{}, index: index, behind: behind, age: age}
	for _, t := range []string{"nodes", "instances", "checks", "keys"} {
		c.rows[t] = vec.WithLabelValues(t)
	}
	return c
}

// Set records the table sizes and the catalog's index.
func (c *Catalog) Set(nodes, instances, checks, keys int, index uint64) {
	c.rows["nodes"].Set(float64(nodes))
	c.rows["instances"].Set(float64(instances))
	c.rows["checks"].Set(float64(checks))
	c.rows["keys"].Set(float64(keys))
	c.index.Set(float64(index))
}

// Behind records by how many log entries the catalog lags the leader's, and an upper bound on for how long.
func (c *Catalog) Behind(entries uint64, age time.Duration) {
	c.behind.Set(float64(entries))
	c.age.Set(age.Seconds())
}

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
	watched := slices.Collect(maps.Keys(v.watched))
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

// Datacenters holds the age of this agent's copy of each datacenter's catalog.
type Datacenters struct {
	age *prometheus.GaugeVec

	mu    sync.Mutex
	known map[string]bool
}

func newDatacenters(reg prometheus.Registerer, own string) *Datacenters {
	d := &Datacenters{known: map[string]bool{}, age: prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_datacenter_age_seconds",
		Help: "Time since the catalog that this agent answers from for a datacenter was last known to be current. NaN while it has none.",
	}, []string{"datacenter"})}
	reg.MustRegister(d.age)
	d.Set(map[string]float64{own: 0})
	return d
}

// Set records the ages in seconds by datacenter, and removes the series of all other datacenters.
func (d *Datacenters) Set(ages map[string]float64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for dc := range d.known {
		if _, known := ages[dc]; !known {
			d.age.DeleteLabelValues(dc)
			delete(d.known, dc)
		}
	}
	for dc, age := range ages {
		d.age.WithLabelValues(dc).Set(age)
		d.known[dc] = true
	}
}

// Sources describes where this agent's services come from, and whether each source is in sync.
type Sources struct {
	current, services *prometheus.GaugeVec
	kubernetesAge     prometheus.Gauge
}

// SourceReading is the state of the sources of one kind.
type SourceReading struct {
	Current  bool
	Services int
}

func newSources(reg prometheus.Registerer) *Sources {
	vec := func(name, help string) *prometheus.GaugeVec {
		v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"source"})
		reg.MustRegister(v)
		return v
	}
	s := &Sources{
		current:  vec("muster_source_current", "1 while the catalog follows a source of this agent, else 0: config files, the HTTP API, and containers, consul and kubernetes where they are watched."),
		services: vec("muster_source_services", "Service instances that came from a source of this agent."),
		kubernetesAge: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_kubernetes_age_seconds",
			Help: "Age of the instances of a Kubernetes cluster that no agent keeps current; the highest, if there are several. Otherwise 0.",
		}),
	}
	reg.MustRegister(s.kubernetesAge)
	s.Set(map[string]SourceReading{"file": {Current: true}, "http": {Current: true}})
	return s
}

// SetAges records the age of the most outdated copy, by kind of source. Only Kubernetes has a series for it.
func (s *Sources) SetAges(oldest map[string]time.Duration) {
	s.kubernetesAge.Set(oldest["kubernetes"].Seconds())
}

// Set replaces the series of all sources, by kind.
func (s *Sources) Set(all map[string]SourceReading) {
	s.current.Reset()
	s.services.Reset()
	for kind, r := range all {
		current := 0.0
		if r.Current {
			current = 1
		}
		s.current.WithLabelValues(kind).Set(current)
		s.services.WithLabelValues(kind).Set(float64(r.Services))
	}
}
