package sockets

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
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

// IsHostAddr reports whether an address is loopback, or that of one of the host's interfaces.
func IsHostAddr(addr netip.Addr) (bool, error) {
	if addr.IsLoopback() {
		return true, nil
	}

	own, err := HostPrefixes()
	bare := addr.Unmap().WithZone("")

	return slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Addr().Unmap() == bare }), err
}

// hasInterface reports whether the zone of an IPv6 address names an interface of the host, by name or by index.
func hasInterface(zone string) bool {
	if index, err := strconv.Atoi(zone); err == nil {
		_, err = net.InterfaceByIndex(index)
		return err == nil
	}

	_, err := net.InterfaceByName(zone)
	return err == nil
}
