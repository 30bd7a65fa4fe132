package gossip

import (
	"cmp"
	"time"

	"github.com/hashicorp/memberlist"
)

// Timing sets how often members probe and gossip. A zero field takes its value from LANTiming or WANTiming. All members
// of a pool should use the same values. DESIGN.md explains the defaults.
type Timing struct {
	ProbeInterval  time.Duration `key:"probe_interval" least:"1ms"`  // between probes; each probes one member
	ProbeTimeout   time.Duration `key:"probe_timeout" least:"1ms"`   // for a direct ack, before indirect probes start; above 2/5 of ProbeInterval their nacks come too late
	SuspicionMult  int           `key:"suspicion_mult" least:"1"`    // a suspect can refute for ProbeInterval times this, times log10(members) above ten members
	GossipInterval time.Duration `key:"gossip_interval" least:"1ms"` // between rounds of gossip
	GossipNodes    int           `key:"gossip_nodes" least:"1"`      // members that each round is sent to
	RetransmitMult int           `key:"retransmit_mult" least:"1"`   // a broadcast is sent this many times log10(members)
	SyncInterval   time.Duration // between full state exchanges with a random member
	StreamTimeout  time.Duration // for a TCP connect, and for one exchange
	MaxStrain      int           // an agent that falls behind probes up to this many times slower
}

// LANTiming returns the default timing within a datacenter.
func LANTiming() Timing {
	return Timing{
		ProbeInterval: time.Second, ProbeTimeout: 400 * time.Millisecond, SuspicionMult: 4,
		GossipInterval: 100 * time.Millisecond, GossipNodes: 3, RetransmitMult: 10,
		SyncInterval: 15 * time.Second, StreamTimeout: 5 * time.Second, MaxStrain: 8,
	}
}

// WANTiming returns the default timing between datacenters.
func WANTiming() Timing {
	return Timing{
		ProbeInterval: 2 * time.Second, ProbeTimeout: 800 * time.Millisecond, SuspicionMult: 6,
		GossipInterval: 250 * time.Millisecond, GossipNodes: 4, RetransmitMult: 8,
		SyncInterval: 60 * time.Second, StreamTimeout: 10 * time.Second, MaxStrain: 8,
	}
}

// withDefaults fills zero fields from d.
func (t Timing) withDefaults(d Timing) Timing {
	return Timing{
		ProbeInterval: cmp.Or(t.ProbeInterval, d.ProbeInterval), ProbeTimeout: cmp.Or(t.ProbeTimeout, d.ProbeTimeout),
		SuspicionMult: cmp.Or(t.SuspicionMult, d.SuspicionMult), GossipInterval: cmp.Or(t.GossipInterval, d.GossipInterval),
		GossipNodes: cmp.Or(t.GossipNodes, d.GossipNodes), RetransmitMult: cmp.Or(t.RetransmitMult, d.RetransmitMult),
		SyncInterval: cmp.Or(t.SyncInterval, d.SyncInterval), StreamTimeout: cmp.Or(t.StreamTimeout, d.StreamTimeout),
		MaxStrain: cmp.Or(t.MaxStrain, d.MaxStrain),
	}
}

// apply copies the timing into memberlist's configuration.
func (t Timing) apply(c *memberlist.Config) {
	c.ProbeInterval, c.ProbeTimeout = t.ProbeInterval, t.ProbeTimeout
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = t.SuspicionMult, 6
	c.IndirectChecks = 3
	c.GossipInterval, c.GossipNodes, c.RetransmitMult = t.GossipInterval, t.GossipNodes, t.RetransmitMult
	c.GossipToTheDeadTime = 30 * time.Second
	c.PushPullInterval, c.TCPTimeout = t.SyncInterval, t.StreamTimeout
	c.AwarenessMaxMultiplier = t.MaxStrain
}
