package adoption

import (
	"net/netip"

	"muster/cmd/internal/config"
)

// HTTPAddr returns an address at which an agent with this configuration serves plain HTTP to its own host, or "".
func HTTPAddr(cfg *config.Config) string {
	addrs := cfg.HTTPListen()
	if len(addrs) == 0 {
		return ""
	}
	return Reachable(addrs[0])
}

// Reachable replaces a wildcard address by loopback.
func Reachable(addr string) string {
	at, err := netip.ParseAddrPort(addr)
	if err != nil || !at.Addr().IsUnspecified() {
		return addr
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), at.Port()).String()
}
