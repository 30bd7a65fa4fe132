package leader

import (
	"maps"
	"slices"

	"muster/catalog"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/raftnet"
)

// planRaft compares the server members with the raft configuration.
func (s *clusterState) planRaft(d *plan) {
	byID := s.raftMembers()
	claims := map[string]int{} // live members per address
	for _, m := range byID {
		if m.Status == gossip.Alive {
			claims[m.RPC.String()]++
		}
	}
	listed := slices.Clone(s.servers) // updated as the plan grows
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		m := byID[id]
		switch {
		case m.Status != gossip.Alive, s.leaving[id]:
		case claims[m.RPC.String()] > 1:
			d.wait = true // one of them is gone, and gossip will soon notice
		case m.Level < s.catalog.Level():
			d.tooOld = append(d.tooOld, m.Name)
		case s.foreign(m) && !slices.ContainsFunc(s.servers, func(r consensus.Server) bool { return catalog.EqualFold(r.ID, m.ID) }):
			d.foreign = append(d.foreign, m.Name)
		default:
			s.planServer(d, m, listed, byID)
		}
	}
	s.planRemovals(d, byID)
}

// raftMembers returns the members of this datacenter that are servers, by folded ID.
func (s *clusterState) raftMembers() map[string]*gossip.Member {
	byID := Holders(s.members)
	maps.DeleteFunc(byID, func(_ string, m *gossip.Member) bool {
		return !m.Server || !catalog.EqualFold(m.Datacenter, s.datacenter)
	})
	return byID
}

// planServer adds a live server to raft as a non-voter, updates a changed address, and promotes a server that has been
// healthy for long enough.
func (s *clusterState) planServer(d *plan, m *gossip.Member, listed []consensus.Server, members map[string]*gossip.Member) {
	address := m.RPC.String()
	var in *consensus.Server
	for i := range listed {
		if catalog.EqualFold(listed[i].ID, m.ID) {
			in = &listed[i]
		}
	}
	s.freeAddress(d, address, in, listed, members)
	if in == nil {
		d.put = append(d.put, consensus.Server{ID: m.ID, Address: address})
		d.wait = true
		return
	}
	promote := false
	if !in.Voter {
		since, healthy := s.healthy[in.ID]
		promote = healthy && s.now.Sub(since) >= s.autopilot.ServerStabilizationTime
		d.wait = true
	}
	if promote || in.Address != address {
		in.Address, in.Voter = address, in.Voter || promote
		d.put = append(d.put, *in)
	}
}

// freeAddress removes other servers from an address in the raft configuration. in is the entry of the server that now
// has the address, or nil if raft does not list it.
func (s *clusterState) freeAddress(d *plan, address string, in *consensus.Server, listed []consensus.Server, members map[string]*gossip.Member) {
	for i := range listed {
		old := &listed[i]
		if old == in || old.Address != address {
			continue
		}
		if m := members[catalog.Fold(old.ID)]; in == nil && (m == nil || m.Status != gossip.Alive) {
			d.remove = append(d.remove, old.ID) // it lost its disk and came back with another ID
			continue
		}
		old.Address = raftnet.PlaceholderAddress(old.ID)
		d.put = append(d.put, *old)
	}
}

// planRemovals removes servers that left from raft, and failed ones once enough others are alive.
func (s *clusterState) planRemovals(d *plan, members map[string]*gossip.Member) {
	var failed []consensus.Server
	alive := 0
	for _, r := range s.servers {
		m := members[catalog.Fold(r.ID)]
		switch {
		case slices.Contains(d.remove, r.ID):
		case s.leaving[catalog.Fold(r.ID)]:
			d.wait = true // it still serves its clients
		case r.ID == s.self, m != nil && m.Status == gossip.Alive:
			if r.Voter {
				alive++
			}
		case m != nil && m.Status == gossip.Left:
			d.remove = append(d.remove, r.ID)
		case m == nil || m.Status == gossip.Failed:
			failed = append(failed, r)
		}
	}
	if len(failed) == 0 {
		return
	}
	d.wait = true
	least := max(s.expect, int(s.autopilot.MinQuorum), 1)
	if !s.autopilot.CleanupDeadServers || alive < least || len(d.remove) > 0 {
		return
	}
	for _, r := range failed {
		since, noted := s.missing[r.ID]
		m := members[catalog.Fold(r.ID)]
		if m != nil {
			since, noted = m.Since, true
		}
		if noted && s.now.Sub(since) >= max(s.autopilot.ServerStabilizationTime, missingIsFailed) {
			d.remove = append(d.remove, r.ID)
			if m != nil {
				d.expel = append(d.expel, m.Name)
			}
			return // one per pass, so that each removal sees the result of the last
		}
	}
}
