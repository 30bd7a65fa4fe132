package hostdns

import (
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"

	"muster/catalog/pkg/sockets"
)

// Bias says which of a service's addresses glibc on this machine puts first, and how to spread the load. It is empty if
// the machine has no glibc, or if glibc keeps the order of the answer.
func Bias(addrs []netip.Addr) string {
	if len(addrs) < 2 || !hasGlibc() {
		return ""
	}
	own, err := sockets.HostPrefixes()
	if err != nil {
		return "cannot tell whether glibc on this host prefers one address: " + err.Error()
	}
	return bias(addrs, own, sourceFor)
}

// bias is Bias for a host's addresses. source returns the one from which the host reaches an address, if any.
func bias(addrs []netip.Addr, own []netip.Prefix, source func(netip.Addr) netip.Addr) string {
	// glibc learns the host's netmasks only if the host has an IPv6 address besides loopback.
	knowsMasks := slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Addr().Is6() && !p.Addr().IsLoopback() })
	for _, is4 := range []bool{true, false} {
		var first []netip.Addr
		longest, reachable := 0, 0
		for _, a := range addrs {
			if a.Is4() != is4 || a.IsLoopback() {
				continue
			}
			from := source(a)
			if !from.IsValid() {
				continue
			}
			reachable++
			bits := commonBits(from, a)
			if is4 && from != a && !(knowsMasks && slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Addr() == from && p.Contains(a) })) {
				bits = 0 // for IPv4, the rule applies only within the subnet
			}
			if bits > longest {
				longest, first = bits, nil
			}
			if bits == longest {
				first = append(first, a)
			}
		}
		if len(first) < reachable {
			slices.SortFunc(first, netip.Addr.Compare)
			return fmt.Sprintf("glibc on this host prefers %s, for the longest common prefix with the host's address. "+
				"To spread the load, set dns.address_limit to %d in the service", formatAddrs(first), advisedLimit(reachable))
		}
	}
	return ""
}

// advisedLimit leaves a program a second address to try. But a limit spreads the load only if it omits an address.
func advisedLimit(addresses int) int {
	return min(2, addresses-1)
}

// commonBits returns the length of the common prefix of two addresses of one family (RFC 3484 section 6, rule 9).
func commonBits(a, b netip.Addr) int {
	bits := a.BitLen()
	for bits > 0 && !netip.PrefixFrom(a, bits).Contains(b) {
		bits--
	}
	return bits
}

func hasGlibc() bool {
	return slices.ContainsFunc([]string{"/lib*/libc.so.6", "/lib/*/libc.so.6"}, func(pattern string) bool {
		found, _ := filepath.Glob(pattern) // the pattern is valid
		return len(found) > 0
	})
}

// sourceFor asks the kernel for the source address of a route, as glibc does. It sends nothing. The address is invalid if
// there is no route.
func sourceFor(to netip.Addr) netip.Addr {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9)))
	if err != nil {
		return netip.Addr{}
	}
	defer c.Close()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap().WithZone("")
}
