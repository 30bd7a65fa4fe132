package sockets

import (
	"net"
	"net/netip"
)

// HostPrefixes returns the addresses of the host's network interfaces, each with the length of its subnet.
func HostPrefixes() ([]netip.Prefix, error) {
	addrs, err := net.InterfaceAddrs()
	var out []netip.Prefix
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			out = append(out, p)
		}
	}
	return out, err
}
