package metrics

import "github.com/prometheus/client_golang/prometheus"

// Gossip holds the metrics of both gossip pools.
type Gossip struct {
	LAN *GossipPool // all agents of the datacenter
	WAN *GossipPool // the servers of all datacenters
}

// Refusal is the reason why gossip refused a message or member.
type Refusal string

// The possible reasons.
const (
	RefusedKey       Refusal = "key"       // not encrypted, or encrypted with an unknown key
	RefusedName      Refusal = "name"      // another member has the name or ID
	RefusedForeign   Refusal = "stranger"  // from another datacenter or pool, or not a muster agent
	RefusedMalformed Refusal = "malformed" // cannot be parsed, or is too large
)

// GossipPool counts the members and events of one pool. A nil GossipPool counts nothing.
type GossipPool struct {
	members     map[string]prometheus.Gauge
	joins       prometheus.Counter
	failures    prometheus.Counter
	refused     map[Refusal]prometheus.Counter
	healthScore prometheus.Gauge
}

// gossipStatuses are the values of the status label of muster_gossip_members.
var gossipStatuses = [...]string{"alive", "leaving", "left", "failed"}

func newGossip(reg prometheus.Registerer) *Gossip {
	members := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_gossip_members",
		Help: "Members this agent knows, itself included, by pool and status.",
	}, []string{"pool", "status"})
	joins := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_gossip_joins_total",
		Help: "Times a member joined or returned.",
	}, []string{"pool"})
	failures := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_gossip_failures_total",
		Help: "Times a member was declared failed.",
	}, []string{"pool"})
	refused := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_gossip_refused_total",
		Help: "Messages and members that were refused, by reason: key (not encrypted, or with a key this agent does not have), name (taken by another member, or its id is), stranger (other datacenter or pool), malformed.",
	}, []string{"pool", "reason"})
	healthScore := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_gossip_strain",
		Help: "How far this agent lags behind in gossip, from 0 (it keeps up) to 7 (the most that is counted).",
	}, []string{"pool"})
	reg.MustRegister(members, joins, failures, refused, healthScore)
	pool := func(name string) *GossipPool {
		p := &GossipPool{
			members: map[string]prometheus.Gauge{}, refused: map[Refusal]prometheus.Counter{},
			joins: joins.WithLabelValues(name), failures: failures.WithLabelValues(name), healthScore: healthScore.WithLabelValues(name),
		}
		for _, s := range gossipStatuses {
			p.members[s] = members.WithLabelValues(name, s)
		}
		for _, r := range []Refusal{RefusedKey, RefusedName, RefusedForeign, RefusedMalformed} {
			p.refused[r] = refused.WithLabelValues(name, string(r))
		}
		return p
	}
	return &Gossip{LAN: pool("lan"), WAN: pool("wan")}
}

// Set records the number of members by status name. A missing status counts as 0.
func (g *GossipPool) Set(byStatus map[string]int) {
	if g == nil {
		return
	}
	for status, gauge := range g.members {
		gauge.Set(float64(byStatus[status]))
	}
}

// Joined counts a member that joined or rejoined.
func (g *GossipPool) Joined() {
	if g != nil {
		g.joins.Inc()
	}
}

// Failed counts a member that was declared failed.
func (g *GossipPool) Failed() {
	if g != nil {
		g.failures.Inc()
	}
}

// Refused counts a message or a member that was refused.
func (g *GossipPool) Refused(why Refusal) {
	if g != nil {
		g.refused[why].Inc()
	}
}

// SetHealthScore records how far this agent lags in gossip. 0 means that it keeps up.
func (g *GossipPool) SetHealthScore(score int) {
	if g != nil {
		g.healthScore.Set(float64(score))
	}
}
