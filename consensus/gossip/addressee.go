package gossip

import (
	"errors"
	"log/slog"
	"net"
	"slices"
)

// A pool keeps calling a dead member for three days, and a cloud may meanwhile give its address to a host of another cluster.
// If that host accepted a single packet, it would learn of the caller's members and contact them, and the two pools would
// become one. So whatever is sent to a member has a label that names it, and this file decides which labels an agent accepts.

var errBadLabel = errors.New("its label names no member")

// acceptsLabel reports whether a packet or stream is meant for this agent's pool, and logs it if not.
//
// It need not be meant for this very agent, because the members of a pool may have swapped their addresses.
func (p *Pool) acceptsLabel(l label, from net.Addr) bool {
	switch {
	case l == "":
		return true
	case !l.isValid():
		p.reportMalformed("label", errBadLabel)
		return false
	case l.hasMark(p.knowsMark), p.takesPlaceOf(l):
		return true
	}

	if p.strayLog.Allow() {
		p.log.log(slog.LevelInfo, "gossip ignored: it is meant for another cluster", "address", from.String())
	}
	return false
}

// knowsMark reports whether a mark is that of this agent, or of a member in any status.
func (p *Pool) knowsMark(m mark) bool {
	if m == p.mark {
		return true
	}

	p.members.mu.Lock()
	defer p.members.mu.Unlock()
	return p.members.marks[m] > 0
}

// takesPlaceOf reports whether this agent answers for an unknown member that had its address.
//
// The first server of a cluster often has no retry_join. If it loses its disk, it starts with a new ID and knows nobody, so
// it finds its cluster only when the others call the member that it used to be. It goes on answering for that member after
// the first call, because the other callers do not know its new ID yet.
func (p *Pool) takesPlaceOf(l label) bool {
	if l.kind() == kindOfRole(p.cfg.Server) && p.awaitsCall() {
		p.predecessor.Store(&l)
		return true
	}

	taken := p.predecessor.Load()
	return taken != nil && *taken == l
}

// awaitsCall reports whether this agent is new, and can find a cluster only by being called.
func (p *Pool) awaitsCall() bool {
	if p.cfg.WAN || p.cfg.Enrolled || !p.isNew() {
		return false
	}
	if !p.cfg.RetryJoin {
		return true
	}

	err := p.joinErr.Load()
	return err != nil && errors.Is(*err, ErrOnlySelf)
}

// isNew reports whether this agent has no cluster yet.
//
// Clients that have joined it do not count as one. They may have come to a rebuilt server just before the servers with the
// data, and refusing those would leave two clusters that both accept writes. A server without raft state is new whomever
// it has met, and also after a restart, because those may have been rebuilt together with it.
func (p *Pool) isNew() bool {
	if p.cfg.HasRaftState != nil && !p.cfg.HasRaftState() {
		return true
	}
	return len(p.saved.Members) == 0 && len(p.otherServers()) == 0
}

// otherServers returns the servers in any status, without this agent.
func (p *Pool) otherServers() []Member {
	return slices.DeleteFunc(p.Servers(), func(m Member) bool { return m.Name == p.cfg.Name })
}

// hasServer reports whether another server is alive, or is remembered as alive and may still answer.
func (p *Pool) hasServer() bool {
	return slices.ContainsFunc(p.otherServers(), func(m Member) bool { return m.Status == Alive })
}

// retryJoinLabel returns the label for the addresses in retry_join.
//
// Those may have passed to another cluster since the agent first joined. So an agent that has a server joins only agents
// that know one of its servers. A server that has not enrolled is the exception, because that is how it meets the empty
// servers that are to replace its peers. They would otherwise found a second cluster.
func (p *Pool) retryJoinLabel() label {
	isPlainServer := p.cfg.Server && !p.cfg.Enrolled
	if p.cfg.WAN || isPlainServer || !p.hasServer() {
		return ""
	}

	var alive, failed []Member
	for _, m := range p.otherServers() {
		switch {
		case m.Status == Alive && !m.readsLabels: // it may be the one at the address
			return ""
		case m.Status == Alive:
			alive = append(alive, m)
		case m.Status == Failed: // it may run at another address, and have forgotten the others
			failed = append(failed, m)
		}
	}
	return labelOfPeers(append(alive, failed...))
}

// labelFor returns the label for the member with a name. It is empty for an unknown member, and for this agent's own name,
// which is used to look for a twin that may have another ID.
func (t *memberTable) labelFor(name string) label {
	t.mu.Lock()
	defer t.mu.Unlock()

	e := t.byName[name]
	if e == nil || name == t.self {
		return ""
	}
	return e.label
}

// countMark keeps an entry's share of t.marks up to date. listed says whether the entry is in the table. mu must be held.
func (t *memberTable) countMark(e *entry, listed bool) {
	if e.counted != "" {
		t.marks[e.counted]--
		if t.marks[e.counted] == 0 {
			delete(t.marks, e.counted)
		}
	}

	e.counted = ""
	if listed {
		e.counted = markOf(e.ID)
		t.marks[e.counted]++
	}
}
