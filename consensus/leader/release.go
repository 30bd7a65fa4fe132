package leader

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
)

// releaseTimeout is how long a released server may take to leave, in addition to its drain time. The leader then
// removes it from raft, or takes it back if it is still alive.
const releaseTimeout = 5 * time.Second

// departure records in which run a server asked to leave, and when.
type departure struct {
	run uint64
	at  time.Time
}

// Release runs one step for the leaving server with a node ID. One server leaves at a time. It stays in raft as a
// non-voter until it exits, so that it can serve its clients. The last server, which is this leader, may leave too. Its
// rows are removed immediately, because nobody could do that later.
func (d *Leader) Release(ctx context.Context, id string, step rpc.LeaveStep) error {
	d.busy.Lock()
	defer d.busy.Unlock()
	members, _ := d.cfg.Members()
	m := Holders(members)[catalog.Fold(id)]
	if m == nil {
		return catalog.Errorf(catalog.NotFound, "no member has the id %q", id)
	}
	if !slices.Contains([]rpc.LeaveStep{rpc.LeaveAsk, rpc.LeaveVote, rpc.LeaveRaft}, step) {
		return catalog.Errorf(catalog.Invalid, "%q is not a step of leaving", step)
	}
	// Every step checks the quorum: a caller may skip the earlier ones.
	leaving := d.leavingServers(members, time.Now())
	staying := slices.DeleteFunc(d.cfg.Raft.Servers(), func(s consensus.Server) bool { return !s.Voter && leaving[catalog.Fold(s.ID)] })
	if err := MayLeave(id, staying, members); err != nil || step == rpc.LeaveAsk {
		return err
	}
	if step == rpc.LeaveVote {
		return d.demote(ctx, m)
	}
	if err := d.cfg.Raft.RemoveServer(ctx, id); err != nil && catalog.CodeOf(err) != catalog.NotFound {
		return err
	}
	return nil
}

// demote takes a server's vote and records that it is leaving.
func (d *Leader) demote(ctx context.Context, m *gossip.Member) error {
	if d.leaving == nil {
		d.leaving = map[string]departure{}
	}
	d.leaving[catalog.Fold(m.ID)] = departure{run: m.Run, at: time.Now()}
	var err error
	if m.ID == d.cfg.Node {
		_, err = d.cfg.Raft.Apply(ctx, &command.Deregister{Node: m.Name})
	} else {
		err = d.cfg.Raft.DemoteServer(ctx, m.ID)
	}
	if err != nil {
		delete(d.leaving, catalog.Fold(m.ID))
	}
	return err
}

// leavingServers returns the servers that were released recently and have not restarted, by folded node ID.
func (d *Leader) leavingServers(members []gossip.Member, now time.Time) map[string]bool {
	out := map[string]bool{}
	for id, m := range Holders(members) {
		r, leaves := d.leaving[id]
		if leaves && (m.Run != r.run || now.Sub(r.at) > d.cfg.DrainTime+releaseTimeout) {
			delete(d.leaving, id)
		} else if leaves {
			out[id] = true
		}
	}
	return out
}

// MayLeave returns a Conflict if the remaining servers could not elect a leader without this one.
func MayLeave(id string, servers []consensus.Server, members []gossip.Member) error {
	by := Holders(members)
	votes, voters, alive, waiting, dead := false, 0, 0, 0, []string(nil)
	for _, s := range servers {
		m := by[catalog.Fold(s.ID)]
		lives := m != nil && m.Status == gossip.Alive
		switch {
		case catalog.EqualFold(s.ID, id):
			votes = s.Voter
		case !s.Voter && lives:
			waiting++
		case !s.Voter:
		case lives:
			voters, alive = voters+1, alive+1
		case m != nil:
			voters, dead = voters+1, append(dead, m.Name+" (id "+s.ID+")")
		default:
			voters, dead = voters+1, append(dead, s.Address+" (id "+s.ID+")")
		}
	}
	switch {
	case !votes, alive > voters/2, voters+waiting == 0:
		return nil
	case voters == 0:
		return catalog.Errorf(catalog.Conflict, "the other servers have no vote yet, so they could not elect a leader: "+
			"wait until muster operator raft list-peers shows one with a vote")
	}
	return catalog.Errorf(catalog.Conflict, "the other servers could not elect a leader without this one: only %d of %d that have a vote are alive. "+
		"First start %s again, or remove those that are gone for good: muster operator raft remove-peer -id ID. "+
		"To stop this agent without leaving, stop its service", alive, voters, strings.Join(dead, " and "))
}
