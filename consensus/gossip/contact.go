package gossip

import (
	"maps"
	"slices"
	"time"
)

// RaftContact is what raft knows about the liveness of the other servers.
type RaftContact struct {
	Leads bool                 // the leader hears from all other servers; they hear only from the leader
	Heard map[string]time.Time // by server ID
}

// contactFresh is how long after a raft heartbeat a server needs no ping. All releases send at least four heartbeats a
// second.
const contactFresh = 400 * time.Millisecond

// contactMemory is how long the time of a server's last heartbeat is remembered.
const contactMemory = 2 * time.Second

// pingTarget is a member to ping, and how long it is known to have been silent.
type pingTarget struct {
	Member
	silent time.Duration
}

// pingTargets returns the members to ping now. Between servers, raft's heartbeats replace pings: the leader watches all
// followers, and they watch the leader. Servers ping each other only while there is no leader.
func (b *memberTable) pingTargets(c RaftContact, now time.Time) (targets []pingTarget) {
	supported := func(m Member) bool { return m.Server && m.Level >= pingRequestLevel }
	fresh := func(m Member) bool { return now.Sub(c.Heard[m.ID]) < contactFresh }
	list, servers := b.watchList(), slices.DeleteFunc(b.alivePeers(), func(m Member) bool { return !supported(m) })
	if c.Leads || slices.ContainsFunc(servers, fresh) {
		list = slices.DeleteFunc(list, supported)
	}
	if c.Leads {
		list = append(list, servers...)
	}
	for _, m := range list {
		w := pingTarget{Member: m}
		if at, heard := c.Heard[m.ID]; heard {
			w.silent = now.Sub(at)
		}
		if !supported(m) || !fresh(m) {
			targets = append(targets, w)
		}
	}
	return targets
}

// raftContact returns raft's current contacts, plus recent ones from before. Raft soon forgets a leader that it has
// lost.
func (p *Pool) raftContact(before RaftContact, now time.Time) RaftContact {
	if p.cfg.Contact == nil {
		return RaftContact{}
	}
	c := p.cfg.Contact()
	heard := maps.Clone(before.Heard)
	maps.DeleteFunc(heard, func(_ string, at time.Time) bool { return now.Sub(at) > contactMemory })
	if heard == nil {
		return c
	}
	maps.Copy(heard, c.Heard)
	c.Heard = heard
	return c
}
