package address

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"

	"muster/catalog/local"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/consensus/gossip"
)

// Node is the [Agent] of a running node.
type Node struct {
	Cluster *cluster.Node
	Store   *local.Store
	Logger  *slog.Logger
}

// Bind implements [Agent].
func (n Node) Bind(at netip.Addr) error {
	c, err := n.Cluster.Network.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at, 0)))
	if err != nil {
		return err
	}
	return c.Close()
}

// RoutesFrom reports whether the host sends from an address to another member, or there is none. Connecting a UDP socket
// only looks up the route.
func (n Node) RoutesFrom(source netip.Addr) bool {
	others := slices.DeleteFunc(n.Cluster.LAN.Members(), func(m gossip.Member) bool { return m.ID == n.Cluster.ID || m.Status == gossip.Left })
	return len(others) == 0 || slices.ContainsFunc(others, func(m gossip.Member) bool {
		c, err := n.Cluster.Network.Dial(context.Background(), &net.Dialer{}, "udp", netip.AddrPortFrom(m.Addr, m.Port).String())
		if err != nil {
			return false // there is no route
		}
		defer c.Close()
		return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap() == source
	})
}

// SetStranded keeps this node in maintenance while its address is gone, and ends that for the zero Addr. Maintenance
// carries a reason, is exempt from guards, and also holds in this agent's own answers without a server. An operator's
// maintenance stays as it is.
func (n Node) SetStranded(gone netip.Addr) error {
	if !gone.IsValid() {
		return n.Store.EndStranding()
	}
	if err := n.Store.Strand("the host has lost the address " + gone.String()); err != nil {
		return fmt.Errorf("start maintenance: %w", err)
	}
	if !n.Cluster.IsLastVoter() {
		n.Cluster.HandOver(n.Logger) // a leader still reaches its followers, but they cannot forward writes to it
	}
	return nil
}
