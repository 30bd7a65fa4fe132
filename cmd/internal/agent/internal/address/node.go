package address

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"syscall"
	"time"

	"muster/catalog/local"
	"muster/catalog/pkg/sockets"
	"muster/cmd/internal/agent/internal/cluster"
)

// Node is the [Agent] of a running node.
type Node struct {
	Cluster *cluster.Node
	Store   *local.Store
	Logger  *slog.Logger
}

// Bind implements [Agent].
func (n Node) Bind(at netip.Addr) error { return TryBind(n.Cluster.Network, at) }

// TryBind returns an error unless a socket can be bound to an address.
func TryBind(network sockets.Network, at netip.Addr) error {
	c, err := network.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at, 0)))
	if err != nil {
		return err
	}
	return c.Close()
}

// reachTimeout is how long a peer has to answer.
const reachTimeout = time.Second

// Reaches implements [Agent]. A refused connection is an answer too, because the peer may be waiting like this agent.
func (n Node) Reaches(ctx context.Context, from netip.Addr, peer netip.AddrPort) bool {
	dialer := &net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0)), Timeout: reachTimeout}
	c, err := n.Cluster.Network.Dial(ctx, dialer, "tcp", peer.String())
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED)
	}

	_ = c.Close() // nothing was sent
	return true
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
