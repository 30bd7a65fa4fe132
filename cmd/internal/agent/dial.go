package agent

import (
	"context"
	"net"
	"net/netip"

	"muster/consensus/gossip"
)

// dial connects to the server port of another agent. A host without IPv6 reaches one that tells an IPv6 address by its IPv4 address,
// if it has said that it has one, and the other way round.
func (a *Agent) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	dial := a.opts.network.dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	c, err := dial(ctx, network, addr)
	if err == nil || !gossip.IsNoRoute(err) {
		return c, err
	}
	at, notIP := netip.ParseAddrPort(addr)
	if notIP != nil {
		return nil, err
	}
	further := a.lan.Further(at.Addr())
	if !further.IsValid() {
		return nil, err
	}
	return dial(ctx, network, netip.AddrPortFrom(further, at.Port()).String())
}
