package hostdns

import (
	"context"
	"net"
	"net/netip"
	"net/url"

	"muster/catalog/pkg/sockets"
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

	for i, a := range found {
		found[i] = a.Unmap()

		isOwn, err := sockets.IsHostAddr(a)
		if err != nil || isOwn || found[i].IsUnspecified() {
			return nil, err
		}
	}
	return found, nil
}
