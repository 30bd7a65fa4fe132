package metrics

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// ConsulAgent describes the agent for which a registry exports Consul's names.
type ConsulAgent struct {
	Node, Datacenter string
	Server           bool
}

// AddConsulNames adds the series that dashboards and alert rules for Consul use. Each has Consul's meaning, type, unit
// and labels, and exists only on the agents that have a value for it. Call it before anything is counted.
func (r *Registry) AddConsulNames(a ConsulAgent) {
	r.consul = &a
	r.DNS.domain = newTimer(r.reg, "consul_dns_domain_query", "Milliseconds to answer a query in the agent's own domains, except PTR.",
		prometheus.Labels{"node": a.Node})
	if a.Server {
		r.Raft.consul = newConsulRaft(r.reg)
	}
}

// consulRaft holds Consul's series about raft that no series of muster can supply.
type consulRaft struct {
	candidate, leader      prometheus.Counter
	commit, keys, contacts *timer
	peers                  *prometheus.GaugeVec // has its one series only on the leader
}

func newConsulRaft(reg prometheus.Registerer) *consulRaft {
	c := &consulRaft{
		candidate: prometheus.NewCounter(prometheus.CounterOpts{Name: "consul_raft_state_candidate", Help: "Times this server became a candidate."}),
		leader:    prometheus.NewCounter(prometheus.CounterOpts{Name: "consul_raft_state_leader", Help: "Times this server became the leader."}),
		peers:     prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "consul_raft_peers", Help: "Servers in the raft configuration, with or without a vote."}, nil),
		commit:    newTimer(reg, "consul_raft_commitTime", "Milliseconds that this server took, as the leader, to commit a command.", nil),
		keys:      newTimer(reg, "consul_kvs_apply", "Milliseconds that this server took, as the leader, to set or delete a key.", nil),
		contacts:  newTimer(reg, "consul_raft_leader_lastContact", "Milliseconds since this server, as the leader, last reached a voter.", nil),
	}
	reg.MustRegister(c.candidate, c.leader, c.peers)
	return c
}

func (c *consulRaft) set(s RaftStatus) {
	if s.Leader {
		c.peers.WithLabelValues().Set(float64(s.Servers))
	} else {
		c.peers.Reset()
	}
	for _, silence := range s.Followers {
		c.contacts.observe(silence, 1)
	}
}

// timer is a summary like Consul's: in milliseconds, with the quantiles of the last ten seconds, which are NaN if
// nothing happened in that time. Unlike a plain summary, it lets one sample stand for many events.
type timer struct {
	prometheus.Summary

	mu    sync.Mutex
	count uint64
	sum   float64
}

func newTimer(reg prometheus.Registerer, name, help string, labels prometheus.Labels) *timer {
	t := &timer{Summary: prometheus.NewSummary(prometheus.SummaryOpts{
		Name: name, Help: help, ConstLabels: labels, MaxAge: 10 * time.Second,
		Objectives: map[float64]float64{0.5: 0.05, 0.9: 0.01, 0.99: 0.001},
	})}
	reg.MustRegister(t)
	return t
}

// observe records events that each took the given time. A nil timer records nothing.
func (t *timer) observe(took time.Duration, events uint64) {
	if t == nil || events == 0 {
		return
	}
	ms := float64(took) / float64(time.Millisecond)
	t.Observe(ms)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.count += events
	t.sum += ms * float64(events)
}

// Collect implements [prometheus.Collector].
func (t *timer) Collect(to chan<- prometheus.Metric) { to <- t }

// Write implements [prometheus.Metric].
func (t *timer) Write(to *dto.Metric) error {
	if err := t.Summary.Write(to); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	to.Summary.SampleCount, to.Summary.SampleSum = new(t.count), new(t.sum)
	return nil
}

// scope says which agents export a series.
type scope int

const (
	everyAgent scope = iota
	servers
	// judges are the servers that can judge the cluster's health: the leader, and those that know that there is none.
	judges
)

// consulAliases lists Consul's series that have the same value as one of muster's.
var consulAliases = []struct {
	name, help string
	on         scope
	from       string
	label      string // use only source series that have this label value; empty: all
	datacenter bool   // the series has this label
}{
	{name: "consul_autopilot_failure_tolerance", help: "Servers that may fail.", on: judges, from: "muster_autopilot_failure_tolerance"},
	{name: "consul_autopilot_healthy", help: "1 if all servers are healthy, else 0.", on: judges, from: "muster_autopilot_healthy"},
	{name: "consul_raft_applied_index", help: "Last index applied.", on: servers, from: "muster_raft_applied_index"},
	{name: "consul_raft_apply", help: "Commands that this server committed as the leader.", on: servers, from: "muster_raft_commit_seconds"},
	{name: "consul_raft_last_index", help: "Last index of the log.", on: servers, from: "muster_raft_last_index"},
	{name: "consul_runtime_alloc_bytes", help: "Bytes in use.", from: "go_memstats_alloc_bytes"},
	{name: "consul_runtime_heap_objects", help: "Objects in use.", from: "go_memstats_heap_objects"},
	{name: "consul_runtime_num_goroutines", help: "Goroutines.", from: "go_goroutines"},
	{name: "consul_runtime_sys_bytes", help: "Bytes taken from the system.", from: "go_memstats_sys_bytes"},
	{name: "consul_serf_member_failed", help: "Members that failed, in both pools.", from: "muster_gossip_failures_total"},
	{name: "consul_serf_member_join", help: "Members that joined, in both pools.", from: "muster_gossip_joins_total"},
	{name: "consul_server_isLeader", help: "1 on the leader, 0 on other servers.", on: servers, from: "muster_raft_is_leader"},
	{name: "consul_state_kv_entries", help: "Keys.", on: servers, from: "muster_catalog_rows", label: "keys", datacenter: true},
	{name: "consul_state_nodes", help: "Nodes.", on: servers, from: "muster_catalog_rows", label: "nodes", datacenter: true},
	{name: "consul_state_service_instances", help: "Instances of services.", on: servers, from: "muster_catalog_rows", label: "instances", datacenter: true},
}

// withAliases adds this agent's series of consulAliases to families, and sorts them by name.
func (a *ConsulAgent) withAliases(families []*dto.MetricFamily) []*dto.MetricFamily {
	by := map[string]*dto.MetricFamily{}
	for _, f := range families {
		by[f.GetName()] = f
	}
	leaderless := total(by["muster_leader_known"], "") == 0
	for _, alias := range consulAliases {
		source := by[alias.from]
		if source == nil || alias.on != everyAgent && !a.Server {
			continue
		}
		value := total(source, alias.label)
		if alias.on == judges && leaderless {
			value = 0
		}
		if !finite(value) { // this server cannot know
			continue
		}
		kind, m := dto.MetricType_COUNTER, &dto.Metric{Counter: &dto.Counter{Value: &value}}
		if source.GetType() == dto.MetricType_GAUGE {
			kind, m = dto.MetricType_GAUGE, &dto.Metric{Gauge: &dto.Gauge{Value: &value}}
		}
		if alias.datacenter {
			m.Label = []*dto.LabelPair{{Name: new("datacenter"), Value: &a.Datacenter}}
		}
		families = append(families, &dto.MetricFamily{Name: &alias.name, Help: &alias.help, Type: &kind, Metric: []*dto.Metric{m}})
	}
	slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return families
}

// total adds the series of a family that have a label with the given value, or all if that is empty. A histogram counts
// with its number of observations.
func total(f *dto.MetricFamily, label string) (sum float64) {
	for _, m := range f.GetMetric() {
		if label == "" || slices.ContainsFunc(m.GetLabel(), func(l *dto.LabelPair) bool { return l.GetValue() == label }) {
			sum += m.GetGauge().GetValue() + m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	return sum
}
