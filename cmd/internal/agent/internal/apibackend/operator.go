package apibackend

import (
	"context"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi"
	"muster/cmd/internal/agent/internal/auth"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/federation"
	"muster/consensus"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
	"muster/consensus/leader"
	"muster/consensus/rpc"
)

// Operator implements httpapi.Operator on a server: raft membership, server health and gossip keys.
type Operator struct {
	Node      *cluster.Node
	Replica   *consensus.Replica
	Leader    *leader.Leader
	Forwarder *rpc.Forwarder
	Directory *federation.Directory
	Enforcer  *auth.Enforcer // nil: ACLs are off
	Linker    *enroll.Linker
}

// RaftServers implements httpapi.Operator.
func (o *Operator) RaftServers() ([]httpapi.RaftServer, uint64, error) {
	var out []httpapi.RaftServer
	index := o.Replica.ServersIndex()
	for _, s := range o.Replica.Servers() {
		shown := httpapi.RaftServer{ID: s.ID, Name: o.Node.NameOf(s.ID), Address: s.Address, Leader: s.Leader, Voter: s.Voter}
		shown.Dead = o.Leader.Dead(s.ID, o.Node.MemberByID(s.ID))
		if s.ID == o.Node.ID {
			shown.LastIndex = o.Replica.LastIndex()
		} else if k, known := o.Leader.ServerHealth(s.ID); known {
			shown.LastIndex = k.LastIndex
		}
		out = append(out, shown)
	}
	return out, index, nil
}

// RemoveServer implements httpapi.Operator.
func (o *Operator) RemoveServer(ctx context.Context, id string) error {
	if m := o.Node.MemberByID(id); m != nil && m.Status == gossip.Alive {
		members, _ := o.Node.Members()
		if err := leader.MayLeave(id, o.Replica.Servers(), members); err != nil {
			return err
		}
	}
	return o.Replica.RemoveServer(ctx, id)
}

// TransferLeader implements httpapi.Operator.
func (o *Operator) TransferLeader(ctx context.Context, id string) error {
	return o.Replica.TransferLeadership(ctx, id)
}

// Health implements httpapi.Operator.
func (o *Operator) Health() ([]httpapi.ServerHealth, error) {
	if !o.Node.IsLeader() {
		return nil, catalog.Errorf(catalog.Unavailable, "only the leader knows the health of all servers")
	}
	var out []httpapi.ServerHealth
	for _, s := range o.Replica.Servers() {
		h := httpapi.ServerHealth{ID: s.ID, Address: s.Address, Leader: s.Leader, Voter: s.Voter, Status: api.MemberNone, LastContact: -1}
		if m := o.Node.MemberByID(s.ID); m != nil {
			h.Name, h.Version, h.Status = m.Name, m.Build, memberStatus[m.Status]
		}
		if k, known := o.Leader.ServerHealth(s.ID); known {
			h.Healthy, h.Problem, h.StableSince = k.Healthy, k.Problem, k.Since
			h.LastContact, h.LastTerm, h.LastIndex, h.ClockOffset, h.SlowDisk = k.LastContact, k.Term, k.LastIndex, k.ClockOffset, k.SlowDisk
		}
		out = append(out, h)
	}
	return out, nil
}
