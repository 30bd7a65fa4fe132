// Package metrics defines every time series that muster exports, grouped by component.
//
// Every combination of labels is counted from the start, so counting allocates nothing. A scrape leaves out most of the
// series that are still zero; see fromStart. Labels come from fixed sets or the configuration, never from a name, path
// or token that a client sent. The exceptions are datacenters, conflicts of tags and [Health].
package metrics

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
)

// Registry holds the series of one agent. Each agent in a process has its own.
type Registry struct {
	DNS       *DNS
	Recursor  *Recursor
	Checks    *Checks
	Guards    *Guards
	Tags      *Tags
	Catalog   *Catalog
	Raft      *Raft
	HTTP      *HTTP
	Certs     *Certs
	View      *View
	RPC       *RPC
	Gossip    *Gossip
	Observers *Observers
	Sources   *Sources
	Log       *Log
	Config    *Config
	ACL       *ACL
	Cluster   *Cluster
	Load      *Load

	Datacenters *Datacenters
	Secondaries *Secondaries
	Updates     *Updates

	reg    *prometheus.Registry
	before []func()
	consul *ConsulAgent // nil without Consul's names
	unused bool         // export the series that have counted nothing

	datacenter string
	maxNames   int
	ownDelay   func() time.Duration
}

// Build describes the running binary. Its fields, except Datacenter and Node, are the labels of muster_build_info.
type Build struct {
	Version    string
	Revision   string
	GoVersion  string
	Datacenter string // labels the series about the whole datacenter
	Node       string // the label of muster_agent_info
}

// New returns a registry with every series at zero.
func New(build Build) *Registry {
	reg := prometheus.NewRegistry()
	r := &Registry{
		DNS:       newDNS(reg),
		Recursor:  newRecursor(reg),
		Checks:    newChecks(reg),
		Guards:    newGuards(reg),
		Tags:      newTags(reg),
		Catalog:   newCatalog(reg),
		Raft:      newRaft(reg),
		HTTP:      newHTTP(reg),
		Certs:     newCerts(reg),
		View:      newView(reg),
		RPC:       newRPC(reg),
		Gossip:    newGossip(reg),
		reg:       reg,
		Observers: newObservers(reg, build.Datacenter),
		Sources:   newSources(reg),
		Log:       newLog(reg),
		Config:    newConfig(reg),
		ACL:       newACL(reg),
		Load:      newLoad(reg),
		Cluster:   newCluster(reg, build.Datacenter),

		Datacenters: newDatacenters(reg, build.Datacenter),
		Secondaries: newSecondaries(reg),
		Updates:     newUpdates(reg),

		datacenter: build.Datacenter,
		maxNames:   DefaultMaxNames,
		ownDelay:   func() time.Duration { return 0 },
	}
	info := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_build_info",
		Help: "Always 1; the labels say what is running.",
	}, []string{"version", "revision", "go_version"})
	info.WithLabelValues(build.Version, build.Revision, build.GoVersion).Set(1)

	agent := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_agent_info",
		Help: "Always 1; the label is the name of this agent's node.",
	}, []string{"node"})
	agent.WithLabelValues(label("node", build.Node).GetValue()).Set(1)

	reg.MustRegister(info, agent, r.newOwnDelay(), collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Handler serves the registry's series and those of h in Prometheus' formats.
func (r *Registry) Handler(h Health) http.Handler {
	return promhttp.HandlerFor(r.gathererWith(h), promhttp.HandlerOpts{Registry: r.reg})
}

func (r *Registry) gathererWith(h Health) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := r.gatherer().Gather()
		families = append(families, h.families(r.datacenter, r.maxNames)...)
		slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
		return families, err
	})
}

// LimitNames sets how many services, and how many checks, have series of their own. Call it before the first scrape.
func (r *Registry) LimitNames(n int) { r.maxNames = n }

// BeforeGather registers f to run before each scrape, so that expensive values are computed only on demand. Call it
// before the first scrape.
func (r *Registry) BeforeGather(f func()) { r.before = append(r.before, f) }

// ExportUnused exports all combinations of labels, also those that have counted nothing. Call it before the first scrape.
func (r *Registry) ExportUnused() {
	r.unused = true
	r.HTTP.requests.unused = true
}

// gatherer runs the BeforeGather functions and then collects the series.
func (r *Registry) gatherer() prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		for _, f := range r.before {
			f()
		}
		families, err := r.reg.Gather()
		if r.consul != nil {
			families = r.consul.withAliases(families)
		}
		if !r.unused {
			for _, f := range families {
				dropUnused(f)
			}
		}
		return families, err
	})
}

// latencyBuckets range from a cached DNS answer to a stalled disk, in seconds.
var latencyBuckets = []float64{.00001, .00005, .0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

// newCounters registers a counter for each value of a label.
func newCounters(reg prometheus.Registerer, name, help, label string, values labelSet) map[string]prometheus.Counter {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	reg.MustRegister(v)
	made := map[string]prometheus.Counter{}
	for value := range values {
		made[value] = v.WithLabelValues(value)
	}
	return made
}

// labelSet holds the allowed values of a label. All other values count as "other".
type labelSet map[string]struct{}

func newLabelSet(values ...string) labelSet {
	f := labelSet{"other": {}}
	for _, v := range values {
		f[v] = struct{}{}
	}
	return f
}

func (f labelSet) normalize(value string) string {
	if _, ok := f[value]; ok {
		return value
	}
	return "other"
}

// Log counts lost log lines. A nil Log counts nothing.
type Log struct{ lost prometheus.Counter }

func newLog(reg prometheus.Registerer) *Log {
	l := &Log{lost: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "muster_log_lines_lost_total",
		Help: "Lines that are missing in the log, because its reader did not keep up or they could not be written.",
	})}
	reg.MustRegister(l.lost)
	return l
}

// Lost counts lines that could not be written.
func (l *Log) Lost(lines int) {
	if l != nil {
		l.lost.Add(float64(lines))
	}
}
