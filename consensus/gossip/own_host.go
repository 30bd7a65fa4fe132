package gossip

import (
	"context"
	"net"
	"net/netip"
	"slices"
)

// hostNameAddr is the address of the host's own name in Debian's /etc/hosts.
var hostNameAddr = netip.AddrFrom4([4]byte{127, 0, 1, 1})

// NamesOwnHost reports whether one of addrs is this agent's port on its host, even where the agent does not listen.
func (p *Pool) NamesOwnHost(ctx context.Context, addrs []string) bool {
	targets, _ := p.resolve(ctx, addrs) // Join reports the errors
	return slices.ContainsFunc(targets, p.isOwnPort)
}

// MayHavePeerAt reports whether one of addrs may lead to another agent that can gossip with this one.
// An agent on loopback can do that only with others on loopback.
func (p *Pool) MayHavePeerAt(ctx context.Context, addrs []string) bool {
	own := p.addr.Addr()

	targets, _ := p.resolve(ctx, addrs) // Join reports the errors
	if len(targets) == 0 {
		return !own.IsLoopback() // a container gets its name only when it starts
	}

	return slices.ContainsFunc(targets, func(at netip.AddrPort) bool {
		if p.isOwnAddr(at) || p.isAlias(at) {
			return false
		}
		return at.Addr().IsLoopback() || !own.IsLoopback()
	})
}

// isAlias reports whether an address means this agent, which may not listen there. An example is the ::1 of "localhost".
// Agents that share a host and a port have addresses of one kind, such as 127.0.0.1 and 127.0.0.2.
func (p *Pool) isAlias(at netip.AddrPort) bool {
	own := p.addr.Addr()
	sameKind := at.Addr().Is4() == own.Is4() && at.Addr().IsLoopback() == own.IsLoopback()

	return p.isOwnPort(at) && (!sameKind || at.Addr() == hostNameAddr)
}

// isOwnPort reports whether an address has this agent's port, and belongs to its host.
func (p *Pool) isOwnPort(at netip.AddrPort) bool {
	if at.Port() != p.bound.Port() {
		return false
	}
	return at.Addr().IsLoopback() || isHostAddr(at.Addr())
}

// isHostAddr reports whether one of the host's interfaces has an address.
func isHostAddr(a netip.Addr) bool {
	host, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(host, func(n net.Addr) bool {
		own, err := netip.ParsePrefix(n.String())
		return err == nil && own.Addr().Unmap() == a.WithZone("")
	})
}
