package leader

import (
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
)

// clusterState is everything that the leader's decisions depend on. Deciding has no side effects.
type clusterState struct {
	datacenter string
	version    string // the Consul version that is reported to clients
	self       string // the leader's node ID
	expect     int    // bootstrap_expect; the cluster never shrinks below it
	now        time.Time

	members   []gossip.Member
	servers   []consensus.Server // the raft configuration
	catalog   *state.Snapshot
	autopilot catalog.Autopilot
	initial   catalog.Autopilot // autopilot's settings until an operator changes them
	lineage   catalog.Lineage   // random; used if the catalog has none yet
	// healthy holds since when each healthy server has been alive and caught up, by node ID.
	healthy map[string]time.Time
	// missing holds since when gossip has not known a catalog node (by name) or a raft server (by ID).
	missing map[string]time.Time
	// gossipConverged is set once this agent has had time to meet all members. A node that gossip does not know then
	// comes from a restored snapshot, and counts as failed.
	gossipConverged bool
	// clientsReconnected is set once this term has lasted long enough for all agents to find the servers again.
	clientsReconnected bool
	// leaving holds the servers that are about to leave, by folded node ID. They are not registered again, and stay in
	// raft as non-voters.
	leaving map[string]bool
}

// plan lists the changes to make, in this order.
type plan struct {
	commands []command.Command  // changes to the catalog
	expel    []string           // members to force-leave, by name
	remove   []string           // raft servers, by ID
	put      []consensus.Server // raft servers to add, move or promote
	foreign  []string           // servers that stay out of raft because they have another cluster's data, by name
	tooOld   []string           // servers that stay out of raft because their catalog level is too low, by name
	// wait is set if more changes can become due as time passes.
	wait bool
}

const (
	// missingIsFailed is how long a new leader may take to meet all members. After that, a node unknown to gossip
	// counts as failed.
	missingIsFailed = 10 * time.Second
	// missingIsGone is when such a node's rows are removed. Gossip keeps failed members for much longer.
	missingIsGone = 10 * time.Minute
)

// decide compares the gossip members with the catalog and with raft.
func (s *clusterState) decide() plan {
	var d plan
	lineage := s.catalog.Lineage()
	if lineage == (catalog.Lineage{}) {
		lineage = s.lineage
		d.commands = append(d.commands, &command.SetLineage{Lineage: lineage})
	}
	if s.autopilot.ModifyIndex == 0 && s.autopilot != s.initial {
		d.commands = append(d.commands, &command.SetAutopilot{Config: s.initial, CAS: true})
	}
	if level := s.commonLevel(); level > s.catalog.Level() {
		d.commands = append(d.commands, &command.SetLevel{Level: level, Lineage: lineage})
	}
	members := map[string]*gossip.Member{} // by folded name
	for i := range s.members {
		if m := &s.members[i]; catalog.EqualFold(m.Datacenter, s.datacenter) {
			members[catalog.Fold(m.Name)] = m
		}
	}
	now := Holders(s.members)
	for _, m := range s.members {
		is := now[catalog.Fold(m.ID)]
		switch {
		case members[catalog.Fold(m.Name)] == nil, m.Status == gossip.Alive && s.leaving[catalog.Fold(m.ID)]:
		case is.Name == m.Name || is.Status != gossip.Alive:
			d.commands = append(d.commands, s.rows(&m)...)
			d.wait = d.wait || m.Tags[TagNoServer] == "1" && !s.clientsReconnected
		case m.Status == gossip.Failed:
			d.expel = append(d.expel, m.Name) // the old name of a renamed agent, which will not come back
		}
	}
	s.planUnknownNodes(&d, members)
	s.planRaft(&d)
	return d
}
