package leader

import (
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
)

// situation is all that the leader looks at when it decides what to do about its
// cluster. Deciding changes nothing.
type situation struct {
	datacenter string
	version    string // of Consul, as clients are told
	self       string // the leader's node id
	expect     int    // bootstrap_expect; the cluster is not shrunk below it
	now        time.Time

	members   []gossip.Member
	servers   []consensus.Server // of the raft configuration
	catalog   *state.Snapshot
	autopilot catalog.Autopilot
	initial   catalog.Autopilot // what autopilot's settings are to be until somebody sets others
	lineage   catalog.Lineage   // at random, should the catalog need a name
	// healthy says since when a server, by node id, has been alive and close behind
	// the leader. Who is not listed is not.
	healthy map[string]time.Time
	// missing says since when nobody has heard of a node, by name, or of a raft
	// server, by id, that ought to be a member.
	missing map[string]time.Time
	// acquainted is set when this agent has had the time to meet everybody. Then a node that gossip does not
	// know comes from a restored snapshot, and has failed.
	acquainted bool
	// settled is set when this leader has led for long enough for all agents to have found the servers again.
	settled bool
	// parting are the servers that are about to leave, by folded node ID. They are not registered again, and keep
	// their places in raft, without a vote.
	parting map[string]bool
}

// deeds are what a situation calls for, to be done in this order.
type deeds struct {
	commands []command.Command  // the catalog's rows
	expel    []string           // members that are given up, by name: gossip is told that they left
	remove   []string           // raft servers, by id
	put      []consensus.Server // raft servers to add, to move or to promote
	foreign  []string           // servers, by name, that have the data of another cluster and stay out of raft
	tooOld   []string           // servers, by name, that do not know the rules of this cluster and stay out of raft
	// wait is set when time alone will call for more.
	wait bool
}

const (
	// missingIsFailed is how long a leader that was just started may take to meet everybody. A node that is unknown to gossip
	// counts as failed after that.
	missingIsFailed = 10 * time.Second
	// missingIsGone is how long until its rows go. Members that failed are known for far longer.
	missingIsGone = 10 * time.Minute
)

// decide compares the members that gossip knows with the catalog and with raft.
func (s *situation) decide() deeds {
	var d deeds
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
		case members[catalog.Fold(m.Name)] == nil, m.Status == gossip.Alive && s.parting[catalog.Fold(m.ID)]:
		case is.Name == m.Name || is.Status != gossip.Alive:
			d.commands = append(d.commands, s.rows(&m)...)
			d.wait = d.wait || m.Tags[TagNoServer] == "1" && !s.settled
		case m.Status == gossip.Failed:
			d.expel = append(d.expel, m.Name) // a former name of an agent that was renamed: nobody will come back under it
		}
	}
	s.unknownNodes(&d, members)
	s.raft(&d)
	return d
}
