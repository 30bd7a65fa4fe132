package leader

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/levels"
	"muster/consensus"
	"muster/consensus/gossip"
)

// assistOlderLeader runs the monitor while the leader is of level 3 or lower, and so learns of failures only from gossip. That
// leader does not watch the clients of this server. The monitor's verdicts then go to gossip alone.
func (d *Leader) assistOlderLeader(ctx context.Context) {
	stop := func() {}
	defer func() { stop() }()
	for running := false; ; {
		leader, elected := d.cfg.Raft.LeaderWatch()
		members, changed := d.cfg.Cluster.AdmittedMembers()
		older := slices.ContainsFunc(members, func(m gossip.Member) bool { return m.Server && !m.Announces && m.RPC.String() == leader })
		switch {
		case older && !running:
			stop = background(ctx, d.monitor.Run)
		case !older && running:
			stop()
		}
		running = older
		select {
		case <-ctx.Done():
			return
		case <-elected:
		case <-changed:
		}
	}
}

// tooOld reports whether a member is a server that lacks the cluster's level. It takes no part, and answers no query.
func (s *clusterState) tooOld(m *gossip.Member) bool { return m.Server && m.Level < s.catalog.Level() }

// planOlderRelease removes what a member has left in the catalog when it went back to an older release.
func (s *clusterState) planOlderRelease(d *plan, m *gossip.Member) {
	if m.Level >= s.catalog.Level() || m.Status != gossip.Alive || !describes(s.catalog.Node(m.Name), m) {
		return
	}

	if level := max(m.Level, catalog.LevelDigests); level < levels.Newest[catalog.ServiceDefinition]() {
		s.planUnknownFields(d, m.Name, level)
	}
}

// planUnknownFields takes the fields above a level from a node's instances. Its agent cannot see them, so it would never
// remove them. A tag rule would keep its claim.
func (s *clusterState) planUnknownFields(d *plan, node string, level int) {
	for _, i := range s.catalog.InstancesOn(node) {
		known := *levels.At(level, i)
		if known.SameDefinition(i) {
			continue
		}
		known.Tags = i.FixedTags()
		write := &command.TxnService{Verb: "cas", Instance: known} // a newer write of the agent wins
		d.commands = append(d.commands, &command.Txn{Ops: []command.TxnOp{{Service: write}}})
	}
}

// mayHaveServer reports whether a member without a lease may follow a server anyway. Agents and servers of level 3 or lower
// have no leases.
func (s *clusterState) mayHaveServer(m *gossip.Member) bool {
	return (!m.Announces || s.catalog.Level() < catalog.LevelEnrolment) && m.Tags[TagNoServer] != "1"
}

// UnknownLineage is the lineage of a server whose data predates level 1. It learns its lineage from its leader.
const UnknownLineage = "?"

// PeerName returns the form of an ID in [TagPeers].
func PeerName(id string) string { return fmt.Sprintf("%.8s", catalog.Fold(id)) }

// formerPeer reports whether a server's raft configuration lists others of this cluster. It was then removed while it
// was down.
func (s *clusterState) formerPeer(m *gossip.Member) bool {
	known := strings.Fields(m.Tags[TagPeers])
	return slices.ContainsFunc(s.servers, func(r consensus.Server) bool { return r.ID != m.ID && slices.Contains(known, PeerName(r.ID)) })
}

// minContact is the lowest useful contact threshold, because older leaders send only four heartbeats a second.
const minContact = 500 * time.Millisecond
