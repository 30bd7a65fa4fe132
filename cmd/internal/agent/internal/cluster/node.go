// Package cluster tracks this agent's place in its datacenter: its role, leader and fellow members ([Node]), and what it
// publishes about itself in gossip ([Tags]).
package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/sockets"
	"muster/catalog/state"
	"muster/cmd/internal/config"
	"muster/consensus"
	"muster/consensus/certs"
	"muster/consensus/clock"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
)

// Self is what an agent knows about itself before it has a place in gossip.
type Self struct {
	ID     string                // UUID
	Config func() *config.Config // returns the current configuration
	Role
	State   *state.State
	Certs   *certs.Store // of the server port; nil: plaintext
	Refusal *enroll.Refusal
	Clock   *clock.Common
}

// Node is this agent as a member of its datacenter. Its fields never change.
type Node struct {
	Self
	Overlay *state.Overlay // State as DNS sees it
	Network sockets.Network
	LAN     *gossip.Pool
	WAN     *gossip.Pool // nil on clients, and where it is off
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
func (s *Self) Snapshot() *state.Snapshot { return s.State.Snapshot() }

// LoadedIndex returns the raft index of this agent's catalog, or 0 until there is one to answer from.
func (s *Self) LoadedIndex() uint64 {
	if !s.Ready() {
		return 0
	}
	return s.State.Applied()
}

// LongestTTL returns the longest TTL of this agent's DNS answers with an instance.
func (n *Node) LongestTTL(i *catalog.Instance) time.Duration {
	cfg := n.Config().DNSConfig()
	return cfg.LongestTTL(i)
}

// Issuer returns the names and lifetimes of the cluster's certificates.
func (s *Self) Issuer() enroll.Issuer { return s.Config().Issuer() }

// CanAnswerDNS reports whether this agent has a catalog, and no sign that it differs from the cluster's.
func (n *Node) CanAnswerDNS() bool { return n.Ready() && n.Withdrawal() == nil }

// NotReady returns why this agent should get no traffic even though it has a catalog, or nil.
func (n *Node) NotReady() error {
	if err := n.RequireAddress(); err != nil {
		return err
	}
	if err := n.Refusal.Err(); err != nil {
		return err
	}
	if n.Withdrawal() != nil {
		return errors.New("this server has withdrawn, because its data differs from that of the others: run `muster doctor` on it")
	}
	return errors.Join(n.certError(), n.gossipError(), n.takenError())
}

// RequireAddress returns an error while this agent waits for its address, and so contacts no other.
func (n *Node) RequireAddress() error {
	if !n.Config().Waits() {
		return nil
	}
	return catalog.Errorf(catalog.Unavailable, "this agent waits for an address of its host: run `muster doctor` here")
}

// IsLastVoter reports whether this agent knows no other server with a vote.
func (n *Node) IsLastVoter() bool {
	return !slices.ContainsFunc(n.raftServers(), func(s consensus.Server) bool { return s.Voter && s.ID != n.ID })
}

// HandOver makes another server the leader if this one leads, so that writes need not wait for an election timeout.
func (n *Node) HandOver(log *slog.Logger) {
	if !n.IsLeader() || n.Alone() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if err := n.stepDown(ctx); err != nil {
		log.Warn("leadership not handed over, the others will elect a leader", "error", err)
	}
}

// Dial connects to another agent's server port. If the host has no route to the address's family, it tries the agent's
// address of the other family, if that agent advertises one.
func (n *Node) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if err := n.RequireAddress(); err != nil {
		return nil, err
	}

	c, err := n.Network.Dial(ctx, new(net.Dialer), network, addr)
	if err == nil || !gossip.IsNoRoute(err) {
		return c, err
	}
	at, notIP := netip.ParseAddrPort(addr)
	if notIP != nil {
		return nil, err
	}
	altAddr := n.LAN.AltAddr(at.Addr())
	if !altAddr.IsValid() {
		return nil, err
	}
	return n.Network.Dial(ctx, new(net.Dialer), network, netip.AddrPortFrom(altAddr, at.Port()).String())
}

// certError returns an error if a certificate outside its time prevents this agent from reaching the servers.
func (s *Self) certError() error {
	switch c := s.Certs; {
	case c == nil, !c.VerifyOutgoing() && !c.VerifyIncoming():
		return nil
	case !s.Config().Server && s.IsServed(): // servers without verify_incoming do not ask for the certificate
		return nil
	}
	return certs.ServerPortError(s.Certs, s.Config().Enrolment.Renew)
}

// gossipError returns an error if this agent's gossip keys keep it out of the cluster. The others then see it as failed,
// although its copy of the catalog may be current.
func (n *Node) gossipError() error {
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
	why = gossip.MismatchOf(joinErr)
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
