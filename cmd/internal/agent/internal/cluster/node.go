// Package cluster tracks this agent's place in its datacenter: its role, leader and fellow members ([Node]), whether its
// data agrees with theirs ([Integrity]), and what it publishes about itself in gossip ([Tags]).
package cluster

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/state"
	"muster/catalog/view"
	"muster/cmd/internal/config"
	"muster/consensus"
	"muster/consensus/certs"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
)

// Node is this agent as a member of its datacenter. It hides the difference between a server, whose catalog comes from
// raft, and a client, whose catalog comes from a view.
//
// The agent's wiring sets the fields one by one, because the components call back into the Node. They do not change once
// the agent is built.
type Node struct {
	ID     string                // UUID
	Config func() *config.Config // returns the current configuration

	State     *state.State
	Overlay   *state.Overlay     // State as DNS sees it
	Replica   *consensus.Replica // nil on clients
	View      *view.View         // nil on servers
	RaftAddr  netip.AddrPort     // the advertised server port; zero on clients
	Forwarder *rpc.Forwarder
	Certs     *certs.Store    // of the server port; nil: plaintext
	Renewer   *enroll.Renewer // nil unless the agent has enrolled

	LAN *gossip.Pool
	WAN *gossip.Pool // nil on clients, and where it is off

	Revoked atomic.Bool // set when the servers have repeatedly said so
	refusal atomic.Pointer[error]
	// otherACLMode is set on a client whose own ACL settings would give other answers than its server's.
	otherACLMode atomic.Bool
}

// Row returns this node's catalog row as the configuration defines it.
func (n *Node) Row() catalog.Node {
	cfg := n.Config()
	row := catalog.Node{
		ID: n.ID, Name: cfg.NodeName, Address: cfg.AdvertiseAddr.String(), Datacenter: cfg.Datacenter,
		TaggedAddresses: cfg.TaggedAddresses(),
		Meta:            nodeMeta(cfg),
	}
	if cfg.Locality != (catalog.Locality{}) {
		row.Locality = &cfg.Locality // safe to share: a reload replaces the configuration
	}
	return row
}

// nodeMeta returns the configured node meta, plus the keys that the agent sets itself.
func nodeMeta(cfg *config.Config) map[string]string {
	meta := map[string]string{"consul-version": cfg.HTTP.ConsulVersion, "consul-network-segment": ""}
	maps.Copy(meta, cfg.NodeMeta)
	if cfg.ExternalProbes.Enabled {
		meta[catalog.MetaObserves] = strconv.Itoa(cfg.ExternalProbes.MaxTargets)
	}
	return meta
}

// Snapshot returns this agent's catalog as committed.
func (n *Node) Snapshot() *state.Snapshot { return n.State.Snapshot() }

// HasLeader reports whether this agent knows where to send writes.
func (n *Node) HasLeader() bool { return n.Forwarder.Leader() != "" }

// LongestTTL returns the longest TTL of this agent's DNS answers with an instance.
func (n *Node) LongestTTL(i *catalog.Instance) time.Duration {
	cfg := n.Config().DNSConfig()
	return cfg.LongestTTL(i)
}

// Ready reports whether this agent has a catalog to answer from.
func (n *Node) Ready() bool {
	if n.Replica != nil {
		return n.Replica.Loaded()
	}
	return n.View.Status().Ready
}

// IsCurrent reports whether this agent's catalog has caught up with the cluster, as opposed to being the copy from
// before the start.
func (n *Node) IsCurrent() bool {
	if n.Replica == nil {
		s := n.View.Status()
		return s.Ready && s.Connected && !s.FromDisk && s.Behind == 0
	}
	return n.Replica.Ready() && n.Replica.Leader() != "" && n.Replica.Behind() == 0
}

// Following reports whether a client answers as a current server does: it has the same catalog and the same ACL mode.
func (n *Node) Following() bool {
	s := n.View.Status()
	return s.Ready && s.Connected && !s.FromDisk && s.Difference == nil && s.Leader != "" && !n.otherACLMode.Load()
}

// CompareACLMode takes the mode that a server announces to a client with ACLs of its own.
func (n *Node) CompareACLMode(server acl.Mode) { n.otherACLMode.Store(server != n.Config().ACL.Mode()) }

// Age returns the time since this agent's catalog was last known to be current.
func (n *Node) Age() time.Duration {
	if n.Replica == nil {
		return n.View.Status().Age
	}
	return n.Replica.Age()
}

// Behind returns how many entries this agent's catalog is known to lag behind the leader's.
func (n *Node) Behind() uint64 {
	if n.Replica == nil {
		return n.View.Status().Behind
	}
	return n.Replica.Behind()
}

// IsLeader reports whether this agent is the raft leader.
func (n *Node) IsLeader() bool { return n.Replica != nil && n.Replica.IsLeader() }

// KnowsLeader reports whether this agent knows the leader. A client does so only while its feed is connected.
func (n *Node) KnowsLeader() bool {
	return n.Forwarder.Leader() != "" && (n.View == nil || n.View.Status().Connected)
}

// LeaderFromView returns the leader's address on a client. The view does not signal changes, so the channel is closed
// on membership changes instead.
func (n *Node) LeaderFromView() (string, <-chan struct{}) {
	return n.View.Status().Leader, n.LAN.Changed()
}

// IsLastVoter reports whether no other server has a vote.
func (n *Node) IsLastVoter() bool {
	return !slices.ContainsFunc(n.Replica.Servers(), func(s consensus.Server) bool { return s.Voter && s.ID != n.ID })
}

// AwaitsRemoval reports whether this server is still in the raft configuration while other voters exist.
func (n *Node) AwaitsRemoval() bool {
	return !n.IsLastVoter() && slices.ContainsFunc(n.Replica.Servers(), func(s consensus.Server) bool { return s.ID == n.ID })
}

// What an operator does about a certificate that is outside its time.
const (
	RenewHint = "create a new one with muster tls cert create, replace the files, and run muster reload"
	// EnrolledHint is for the server port of an enrolled agent.
	EnrolledHint = "the agent renews it by itself, and `muster doctor` says why that fails"
	// ClockHint is for a certificate that is not valid yet.
	ClockHint = "set this machine's clock. If the clock is right, "
)

// CertError returns an error if a certificate outside its time prevents this agent from reaching the servers.
func (n *Node) CertError() error {
	c := n.Certs
	switch {
	case c == nil, !c.Expired() && !c.Early(), !c.VerifyOutgoing() && !c.VerifyIncoming():
		return nil
	case n.View != nil && n.View.Status().Connected: // servers without verify_incoming do not ask for the certificate
		return nil
	}
	hint := RenewHint
	if n.Config().Enrolment.Renew {
		hint = EnrolledHint
	}
	if c.Early() {
		return fmt.Errorf("the certificate of the server port is not valid before %s; %s", c.Start().UTC().Format(time.RFC3339), ClockHint+hint)
	}
	return fmt.Errorf("the certificate of the server port expired at %s; %s", c.Expiry().UTC().Format(time.RFC3339), hint)
}

// Refusal returns why this enrolled host is out of the cluster, or nil.
func (n *Node) Refusal() error {
	if err := n.refusal.Load(); err != nil {
		return *err
	}
	return nil
}

// SetRefusal sets the result of Refusal, and reports whether that has changed.
func (n *Node) SetRefusal(err error) bool {
	was := n.Refusal()
	n.refusal.Store(&err)
	return fmt.Sprint(was) != fmt.Sprint(err)
}

// IsServed reports whether this agent gets the catalog from a server, or leads.
func (n *Node) IsServed() bool {
	if n.Replica == nil {
		return n.View.Status().Connected
	}
	return n.Replica.Leader() != ""
}

// GossipError returns an error if this agent's gossip keys keep it out of the cluster. The others then see it as failed,
// although its copy of the catalog may be current.
func (n *Node) GossipError() error {
	if n.IsLeader() {
		return nil
	}
	if why := shutOut(n.ID, n.LAN.Members(), n.LAN.JoinError()); why != "" {
		return fmt.Errorf("this agent cannot gossip with the servers, so its services are out of DNS: %s. Run `muster doctor` here", why)
	}
	return nil
}

// shutOut returns why the running servers do not understand the agent with an ID, if that is so for most of them. A
// server that has missed the same change of keys does understand it.
func shutOut(id string, members []gossip.Member, joinErr error) (why gossip.Mismatch) {
	if joinErr != nil {
		why = gossip.MismatchIn(joinErr.Error())
	}
	self, with, against := 0, 0, 0
	for _, m := range members {
		switch {
		case !m.Server:
		case m.ID == id:
			self++
		case m.Status == gossip.Alive && !m.Remembered:
			with++
		case m.Status == gossip.Failed && m.Mismatch != "":
			against, why = against+1, m.Mismatch
		}
	}
	if with > 0 && self+with >= against {
		return ""
	}
	return why
}
