package agent

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"muster/catalog"
	"muster/cmd/internal/agent/internal/address"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
)

// Moves delivers a configuration when the host has replaced this agent's address, or the agent has found that it is a
// copy. The caller then closes the agent, and starts another
// with that configuration and [Options.FormerAddr].
func (a *Agent) Moves() <-chan config.Config { return a.moves }

// watchAddress follows the host's addresses until the agent must move, or ctx ends.
func (a *Agent) watchAddress(ctx context.Context) {
	w := &address.Watcher{
		Running: a.config(), Host: a.opts.HostAddrs, Load: a.opts.LoadConfig, Bind: a.tryBind, Routed: a.routesFrom, Stranded: a.setStranded,
		Logger: a.logs.With("component", "address"),
	}
	if next := w.Run(ctx); next != nil {
		a.restart(*next)
	}
}

// restart asks the caller of [Agent.Moves] to replace this agent.
func (a *Agent) restart(next config.Config) {
	select {
	case a.moves <- next:
	default: // it has been asked already
	}
}

func (a *Agent) tryBind(at netip.Addr) error {
	c, err := a.opts.Network.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at, 0)))
	if err != nil {
		return err
	}
	return c.Close()
}

// routesFrom reports whether the host sends from an address to another member, or there is none. Connecting a UDP socket
// only looks up the route.
func (a *Agent) routesFrom(source netip.Addr) bool {
	others := slices.DeleteFunc(a.node.LAN.Members(), func(m gossip.Member) bool { return m.ID == a.node.ID || m.Status == gossip.Left })
	return len(others) == 0 || slices.ContainsFunc(others, func(m gossip.Member) bool {
		c, err := a.opts.Network.Dial(context.Background(), &net.Dialer{}, "udp", netip.AddrPortFrom(m.Addr, m.Port).String())
		if err != nil {
			return false // there is no route
		}
		defer c.Close()
		return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap() == source
	})
}

// strandedReason begins the reason of the maintenance that setStranded starts.
const strandedReason = "the host has lost the address "

// setStranded keeps this node in maintenance while its address is gone, and ends that for the zero Addr. Maintenance
// carries a reason, is exempt from guards, and also holds in this agent's own answers without a server. An operator's
// maintenance stays as it is.
func (a *Agent) setStranded(gone netip.Addr) error {
	if !gone.IsValid() {
		ours := func(c *catalog.Check) bool {
			return c.ID == catalog.NodeMaintenance && strings.HasPrefix(c.Notes, strandedReason)
		}
		if !slices.ContainsFunc(a.store.Checks(), ours) {
			return nil
		}
		return a.store.SetMaintenance("", false, "", 0)
	}
	if _, err := a.store.Drain("", strandedReason+gone.String()); err != nil {
		return fmt.Errorf("start maintenance: %w", err)
	}
	if a.node.Replica == nil || a.node.IsLastVoter() {
		return nil
	}
	return a.handOver() // a leader still reaches its followers, but they cannot forward writes to it
}
