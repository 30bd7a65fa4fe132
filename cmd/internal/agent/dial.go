package agent

import (
	"context"
	"net"
	"net/netip"

	"muster/consensus/gossip"
)

// dial connects to another agent's server port. If the host has no route to the address's family, it tries the agent's
// address of the other family, if that agent advertises one.
func (a *Agent) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	dial := a.opts.network.dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	c, err := dial(ctx, network, addr)
	if err == nil || !gossip.NoWay(err) {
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
