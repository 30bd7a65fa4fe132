package top

import (
	"context"
	"fmt"
	"io"
	"math"
	"time"

	"muster/catalog/client"
	"muster/catalog/pkg/wait"
	"muster/catalog/stats"
)

// Report is the output of "top -once -format json".
type Report struct {
	Agent        ReportedAgent
	DNS          ReportedDNS
	Services     []ReportedHealth // worst first
	FailingNodes []ReportedHealth // nodes with several critical instances, worst first
}

// ReportedAgent describes the agent and its view of the cluster.
type ReportedAgent struct {
	Node, Datacenter, Version string
	Server                    bool
	Leader                    string   // node name, or the address if no server answered; empty if there is no leader
	LeaderAddress             string   // host:port
	Term, LastIndex           uint64   // raft term; 0 on clients
	Servers, Voters           *int     // null if no server answered
	FailedServers             []string // node names
	Alive, Failed             int      // members
	CatalogIndex              uint64
	CatalogAge                float64 // seconds since the catalog was last known to be current
	CatalogBehind             uint64  // log entries
	HeaviestCaller            string  `json:",omitempty"`
}

// ReportedDNS describes the DNS queries between two samples.
type ReportedDNS struct {
	Seconds  float64            // between the samples; 0 if the agent restarted, so that nothing is known
	Queries  float64            // per second
	ByRcode  map[string]float64 // per second
	Cached   *float64           // share of answers from the cache; null without queries
	P50, P99 *float64           // latency in seconds
}

// ReportedHealth counts the instances of a service, or on a node, by health.
type ReportedHealth struct {
	Name                       string
	Passing, Warning, Critical int // Critical includes maintenance, as in the HTTP API
	Maintenance                int `json:",omitempty"`
	// InDNS is set for a service, if the agent says what is in its DNS. Remark says what the counts do not explain.
	InDNS  *int   `json:",omitempty"`
	Remark string `json:",omitempty"`
}

func reportHealth(name string, count [numLevels]int) ReportedHealth {
	return ReportedHealth{
		Name:        name,
		Passing:     count[passing],
		Warning:     count[warning],
		Critical:    count[critical] + count[maintenance],
		Maintenance: count[maintenance],
	}
}

// Once reads the catalog, takes two samples an interval apart, and returns the resulting model.
func Once(ctx context.Context, agent Agent, interval time.Duration) (*Model, error) {
	m := New(false)
	nodes, err := agent.NodeInfos(ctx, client.Query{Stale: true})
	if err != nil {
		return nil, err
	}
	m.Update(Loaded{time.Now(), nodes})
	for i := range 2 {
		if i > 0 {
			if err := wait.Sleep(ctx, interval); err != nil {
				return nil, err
			}
		}
		s := TakeSample(ctx, agent)
		if s.Err != nil {
			return nil, s.Err
		}
		m.Update(s)
	}
	return m, nil
}

// printWidth is the width at which Print wraps the header.
const printWidth = 100

// Print writes the header and all services as plain text.
func (m *Model) Print(w io.Writer) {
	m.arrange()
	for _, segments := range [][]segment{m.shown.agent(), append(m.shown.cluster(), m.shown.catalog()...), m.shown.caller(), m.dns(), m.failingNodes()} {
		for _, line := range m.paint.flow(segments, printWidth, math.MaxInt) {
			fmt.Fprintln(w, line)
		}
	}
	for _, s := range m.serviceRows {
		if why := s.answer.explanation(); why != "" {
			fmt.Fprintln(w, withRemark("service "+s.name, why))
		}
	}

	fmt.Fprintln(w)
	var rows [][]string
	for _, s := range m.serviceRows {
		rows = append(rows, m.countCells(s))
	}
	for _, line := range table(m.countColumns(), rows, 0) {
		fmt.Fprintln(w, line)
	}
}

// Report returns the header's data and all services.
func (m *Model) Report() *Report {
	m.arrange()
	s := m.shown
	c, f := s.Self.Config, s.Metrics
	name, address := s.leader()
	r := &Report{
		Agent: ReportedAgent{
			Node: c.NodeName, Datacenter: c.Datacenter, Version: c.Own(), Server: c.Server, Leader: name, LeaderAddress: address,
			FailedServers: append([]string{}, s.FailedServers...),
			Term:          uint64(f.Term), LastIndex: uint64(f.LastIndex), Alive: int(f.Alive), Failed: int(f.Failed),
			CatalogIndex: uint64(f.CatalogIndex), CatalogAge: f.BehindSeconds, CatalogBehind: uint64(f.BehindEntries),
			HeaviestCaller: s.stats().Text(stats.Caller(1)),
		},
		DNS:      ReportedDNS{ByRcode: map[string]float64{}},
		Services: []ReportedHealth{}, FailingNodes: []ReportedHealth{},
	}
	if s.Raft != nil {
		servers, voters := s.servers()
		r.Agent.Servers, r.Agent.Voters = &servers, &voters
	}
	if m.hasRates {
		r.DNS = ReportedDNS{
			Seconds: m.rates.Elapsed.Seconds(), Queries: m.rates.Queries, ByRcode: m.rates.ByRcode,
			Cached: nilIfNaN(m.rates.Cached), P50: nilIfNaN(m.rates.P50), P99: nilIfNaN(m.rates.P99),
		}
	}
	for _, s := range m.serviceRows {
		reported := reportHealth(s.name, s.count)
		if m.exceptions() != nil {
			reported.InDNS = new(s.inDNS())
			reported.Remark = s.answer.explanation()
		}
		r.Services = append(r.Services, reported)
	}
	for _, n := range m.cluster.failingNodes() {
		r.FailingNodes = append(r.FailingNodes, reportHealth(n.name, n.count))
	}
	return r
}

// nilIfNaN returns nil for NaN, which JSON cannot encode.
func nilIfNaN(f float64) *float64 {
	if math.IsNaN(f) {
		return nil
	}
	return &f
}
