package agent

import (
	"context"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// Operator implements httpapi.Operator.
type operator Agent

// RaftServers implements httpapi.Operator.
func (o *operator) RaftServers() ([]httpapi.RaftServer, uint64, error) {
	a := (*Agent)(o)
	if a.replica == nil {
		return nil, 0, errOnlyServers
	}
	var out []httpapi.RaftServer
	index := a.replica.ServersIndex()
	for _, s := range a.replica.Servers() {
		shown := httpapi.RaftServer{ID: s.ID, Name: a.nameOf(s.ID), Address: s.Address, Leader: s.Leader, Voter: s.Voter}
		if s.ID == a.id {
			shown.LastIndex = a.replica.LastIndex()
		} else if k, known := a.leader.Checkup(s.ID); known {
			shown.LastIndex = k.LastIndex
		}
		out = append(out, shown)
	}
	return out, index, nil
}

var errOnlyServers = catalog.Errorf(catalog.Invalid, "this agent is a client; only servers know the raft state")

// RemoveServer implements httpapi.Operator.
func (o *operator) RemoveServer(ctx context.Context, id string) error {
	if o.replica == nil {
		return errOnlyServers
	}
	a := (*Agent)(o)
	if m := a.memberByID(id); m != nil && m.Status == gossip.Alive {
		members, _ := a.members()
		if err := leader.MayLeave(id, a.replica.Servers(), members); err != nil {
			return err
		}
	}
	return a.replica.RemoveServer(ctx, id)
}

// TransferLeader implements httpapi.Operator.
func (o *operator) TransferLeader(ctx context.Context, id string) error {
	if o.replica == nil {
		return errOnlyServers
	}
	return o.replica.TransferLeadership(ctx, id)
}

// Health implements httpapi.Operator.
func (o *operator) Health() ([]httpapi.ServerHealth, error) {
	a := (*Agent)(o)
	if !a.isLeader() {
		return nil, catalog.Errorf(catalog.Unavailable, "only the leader knows the health of all servers")
	}
	var out []httpapi.ServerHealth
	for _, s := range a.replica.Servers() {
		h := httpapi.ServerHealth{ID: s.ID, Address: s.Address, Leader: s.Leader, Voter: s.Voter, Status: api.MemberNone, LastContact: -1}
		if m := a.memberByID(s.ID); m != nil {
			h.Name, h.Version, h.Status = m.Name, m.Build, memberStatus[m.Status]
		}
		if k, known := a.leader.Checkup(s.ID); known {
			h.Healthy, h.Problem, h.StableSince = k.Healthy, k.Problem, k.Since
			h.LastContact, h.LastTerm, h.LastIndex, h.ClockOff, h.SlowDisk = k.LastContact, k.Term, k.LastIndex, k.ClockOff, k.SlowDisk
		}
		out = append(out, h)
	}
	return out, nil
}
