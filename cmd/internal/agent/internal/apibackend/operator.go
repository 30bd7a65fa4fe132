package apibackend

import (
	"context"
	"time"

	"muster/catalog"
	"muster/catalog/acl/auth"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/consensus"
	"muster/consensus/enroll"
	"muster/consensus/federation"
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
func (o *Operator) RaftServers() api.RaftConfiguration {
	out := api.RaftConfiguration{Index: o.Replica.ServersIndex()}
	for _, s := range o.Replica.Servers() {
		shown := api.RaftPeer{ID: s.ID, Node: o.Node.NameOf(s.ID), Address: s.Address, Leader: s.Leader, Voter: s.Voter}
		shown.Dead = o.Leader.Dead(s.ID, o.Node.MemberByID(s.ID))
		if s.ID == o.Node.ID {
			shown.LastIndex = o.Replica.LastIndex()
		} else if k, known := o.Leader.ServerHealth(s.ID); known {
			shown.LastIndex = k.LastIndex
		}
		out.Servers = append(out.Servers, shown)
	}
	return out
}

// RemoveServer implements httpapi.Operator.
func (o *Operator) RemoveServer(ctx context.Context, id string) error {
	if leader.RunsAsServer(o.Node.MemberByID(id)) {
		members, _ := o.Node.Members()
		if err := leader.MayLeave(id, o.Replica.Servers(), members); err != nil {
			return err
		}
	}
	if err := o.Replica.ConfirmQuorumWithout(ctx, id); err != nil {
		return err
	}
	return o.Replica.RemoveServer(ctx, id)
}

// TransferLeader implements httpapi.Operator.
func (o *Operator) TransferLeader(ctx context.Context, id string) error {
	return o.Replica.TransferLeadership(ctx, id)
}

// Size implements httpapi.Operator.
func (o *Operator) Size() int { return o.Leader.Size() }

// never is the last contact of a server that the leader has not heard.
const never time.Duration = -1

// Health implements httpapi.Operator.
func (o *Operator) Health() ([]api.AutopilotServerHealth, error) {
	if !o.Node.IsLeader() {
		return nil, catalog.Errorf(catalog.Unavailable, "only the leader knows the health of all servers")
	}
	var out []api.AutopilotServerHealth
	for _, s := range o.Replica.Servers() {
		h := api.AutopilotServerHealth{ID: s.ID, Address: s.Address, Leader: s.Leader, Voter: s.Voter, SerfStatus: api.MemberNone.String(), LastContact: never.String()}
		m := o.Node.MemberByID(s.ID)
		if m != nil {
			h.Name, h.MusterVersion, h.SerfStatus = m.Name, m.Build, memberStatus[m.Status].String()
		}
		if k, known := o.Leader.ServerHealth(s.ID); known {
			h.Healthy, h.Problem, h.StableSince = k.Healthy, k.Problem, k.Since.UTC()
			h.LastContact, h.LastTerm, h.LastIndex = k.LastContact.String(), k.Term, k.LastIndex
			h.ClockOffset, h.SlowDisk = convert.OptionalDuration(k.ClockOffset), convert.OptionalDuration(k.SlowDisk)
		}
		if m != nil && !m.Server && !h.Healthy {
			h.Problem = "it has become a client. Start it as a server again, or run `muster operator raft remove-peer -id " + s.ID + "`"
		}
		out = append(out, h)
	}
	return out, nil
}
