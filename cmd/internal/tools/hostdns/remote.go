package hostdns

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
)

// RemoteAddrs returns the addresses of the host in an agent's URL. It returns none if that is this machine.
func RemoteAddrs(ctx context.Context, at string) ([]netip.Addr, error) {
	u, err := url.Parse(at)
	if err != nil || u.Scheme == "unix" {
		return nil, err
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", u.Hostname())
	if err != nil {
		return nil, err
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	for i, a := range found {
		found[i] = a.Unmap()
		here := func(n net.Addr) bool {
			p, err := netip.ParsePrefix(n.String())
			return err == nil && p.Addr().Unmap() == found[i].WithZone("")
		}
		if found[i].IsLoopback() || found[i].IsUnspecified() || slices.ContainsFunc(own, here) {
			return nil, nil
		}
	}
	return found, nil
}
