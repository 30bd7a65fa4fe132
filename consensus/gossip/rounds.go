package gossip

import (
	"cmp"
	"slices"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	// watchInterval is the time between two pings of a server to the members that it watches.
	watchInterval = 500 * time.Millisecond
	// watchCostPerMember limits the work: with more than 250 watched members, the interval is this much per member.
	watchCostPerMember = 2 * time.Millisecond
)

// watchLoop pings the members that this server watches. A broken connection reveals a process that exited, but a hung
// process or an unplugged host keeps its connections open.
//
// Servers form a ring. Each watches the next one, or the next two among five, so that two that fail together are both
// noticed. They need pings only while raft does not hear from them; see [memberTable.pingTargets]. A client is watched
// by the server whose feed it follows. Older clients do not say which that is, so the servers divide them up.
func (p *Pool) watchLoop() {
	met := map[string]uint64{} // the last run of each member that was pinged for its coordinate
	var raft RaftContact
	for pause := watchInterval; wait.Sleep(p.ctx, pause) == nil; {
		now := time.Now()
		raft = p.raftContact(raft, now)
		targets := p.members.pingTargets(raft, now)
		if m, found := p.members.nextUnpinged(met); found && p.coords != nil {
			p.launch(func() { p.ping(m) })
		}
		for _, w := range targets {
			p.probe(w.Member, w.silent)
		}
		pause = max(watchInterval, time.Duration(len(targets))*watchCostPerMember)
	}
}

// Probe pings a member in the background, and suspects it if it does not answer.
func (p *Pool) Visit(name string) {
	if m, _, known := p.members.find(name); known && m.Status == Alive && !m.Remembered {
		p.probe(m, 0)
	}
}

// probe is Probe for a member that has already been silent for some time.
func (p *Pool) probe(m Member, silent time.Duration) {
	p.launch(func() {
		if !p.pingWithin(m, suspectPingInterval) {
			p.suspect(m.Name, silent+suspectPingInterval, 0) // no need to keep watching: the next probe comes soon
		}
	})
}

// watchList returns the members that this server watches.
func (b *memberTable) watchList() []Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	var servers, rest []Member
	for _, e := range b.byName {
		switch {
		case e.Status != Alive || e.Remembered:
		case e.Server && e.Level >= pingRequestLevel:
			servers = append(servers, e.Member)
		case e.Level < pingRequestLevel:
			rest = append(rest, e.Member)
		}
	}
	byName := func(x, y Member) int { return cmp.Compare(x.Name, y.Name) }
	slices.SortFunc(servers, byName)
	slices.SortFunc(rest, byName)
	own := slices.IndexFunc(servers, func(m Member) bool { return m.Name == b.self })
	if own < 0 {
		return nil
	}
	var targets []Member
	for i := range min(len(servers)-1, max(1, (len(servers)-1)/2)) { // as many as may fail without loss of quorum
		targets = append(targets, servers[(own+1+i)%len(servers)])
	}
	for i := own; i < len(rest); i += len(servers) {
		targets = append(targets, rest[i])
	}
	return targets
}

// nextUnpinged returns a live member whose current run is not in pinged, and adds it there. Coordinates come from
// pings, and memberlist's probes would take hours to reach thousands of members.
func (b *memberTable) nextUnpinged(met map[string]uint64) (Member, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name := range met {
		if b.byName[name] == nil {
			delete(met, name)
		}
	}
	for name, e := range b.byName {
		if e.alive && !e.Remembered && name != b.self && met[name] != e.Run {
			met[name] = e.Run
			return e.Member, true
		}
	}
	return Member{}, false
}

// witnesses returns the live members that support ping requests, servers first, without the suspect and this agent.
func (b *memberTable) witnesses(suspect string) []Member {
	list := slices.DeleteFunc(b.alivePeers(), func(m Member) bool {
		return m.Name == suspect || m.Status != Alive || m.Level < pingRequestLevel
	})
	slices.SortStableFunc(list, func(x, y Member) int { return cmp.Compare(boolToNumber(y.Server), boolToNumber(x.Server)) })
	return list
}

// metaOf returns a member's metadata.
func (b *memberTable) metaOf(name string) (meta, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, known := b.byName[name]
	if !known {
		return meta{}, false
	}
	return e.meta, true
}
