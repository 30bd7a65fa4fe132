// Package hostaddr decides at which of its host's addresses an agent joins the cluster, and remembers that address.
//
// [Choose] has the rules, and DESIGN.md has their reasons. [System] describes the real host, and [Record] is what the
// agent keeps in its data directory.
package hostaddr

import (
	"net/netip"
	"slices"
)

// Host is the machine of an agent. Its methods send nothing to other agents.
type Host interface {
	// Addrs lists the addresses of all links.
	Addrs() (Addrs, error)
	// Source returns the address from which the host sends to another one. It is the zero Addr if there is no route.
	Source(to netip.Addr) netip.Addr
	// Lookup returns the addresses of a name, or none if it does not resolve within a short time. It is safe for
	// concurrent use.
	Lookup(name string) []netip.Addr
}

// Addr is an address of the host.
type Addr struct {
	Prefix netip.Prefix // the address, with the length of its subnet
	Link   string       // the name of the network interface
	Leased bool         // it expires unless DHCP or a router renews it
	Tunnel bool         // the link is point-to-point, as that of a VPN is
	Kind   Kind
}

// Kind says how well an address suits an agent. A lower one is better.
type Kind int

// The kinds of addresses.
const (
	Ordinary Kind = iota
	// LinkDown is on a link that is off, or has no carrier.
	LinkDown
	// Floating was added to a link that has an address already, as keepalived does. It may go to another host.
	Floating
	// Temporary is an IPv6 privacy address, or one that is about to expire.
	Temporary
	// OnLoopback is on lo, or alone on a dummy link. Many hosts may have the same one, for anycast or behind a load balancer.
	OnLoopback
	// Bridge leads only to the containers and virtual machines of this host.
	Bridge
	// Tentative is a new IPv6 address, which no socket can use yet.
	Tentative
)

// IP returns the address without its subnet.
func (a Addr) IP() netip.Addr { return a.Prefix.Addr() }

// Addrs is a list of the host's addresses.
type Addrs []Addr

// Find returns the entry of an address that sockets can use.
func (list Addrs) Find(ip netip.Addr) (Addr, bool) {
	for _, a := range list {
		if a.IP() == ip && a.Kind != Tentative {
			return a, true
		}
	}
	return Addr{}, false
}

// Has reports whether the host has an address, and sockets can use it.
func (list Addrs) Has(ip netip.Addr) bool {
	_, found := list.Find(ip)
	return found
}

// Where returns the addresses that match, in their order.
func (list Addrs) Where(matches func(Addr) bool) Addrs {
	return slices.DeleteFunc(slices.Clone(list), func(a Addr) bool { return !matches(a) })
}

// IPs returns the addresses without their subnets.
func (list Addrs) IPs() []netip.Addr {
	ips := make([]netip.Addr, len(list))
	for i, a := range list {
		ips[i] = a.IP()
	}
	return ips
}

// Loopback is the address of an agent that is alone.
func Loopback() netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, 1}) }

// carrierNAT (RFC 6598) is not routed publicly. Overlay networks use it.
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// IsPrivate reports whether an address is in a private or carrier NAT range.
func IsPrivate(a netip.Addr) bool { return a.IsPrivate() || carrierNAT.Contains(a.Unmap()) }

// IsPublic reports whether an address is routable on the internet.
func IsPublic(a netip.Addr) bool { return a.IsGlobalUnicast() && !IsPrivate(a) }

// defaultSources returns the addresses at which the host's default routes start. Networks for documentation stand in
// for the internet, because no host has a route of its own for them.
func defaultSources(h Host) []netip.Addr {
	return []netip.Addr{
		h.Source(netip.MustParseAddr("203.0.113.213")),
		h.Source(netip.MustParseAddr("2001:db8:ffff:ffff::1")),
	}
}
