package hostaddr

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// System is the machine of this process.
type System struct{}

// Addrs implements [Host].
func (s System) Addrs() (Addrs, error) {
	listed, err := listAddrs()
	if err != nil {
		return nil, err
	}
	return classify(listed, func() []netip.Addr { return defaultSources(s) }), nil
}

// Source implements [Host]. Connecting a UDP socket only looks up the route.
func (System) Source(to netip.Addr) netip.Addr {
	const anyPort = 9
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, anyPort)))
	if err != nil {
		return netip.Addr{}
	}
	defer c.Close()

	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// lookupTimeout is short, because the host's resolver may be the agent that is starting.
const lookupTimeout = time.Second

// Lookup implements [Host].
func (System) Lookup(name string) []netip.Addr {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()

	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // the join reports a name that does not resolve
	for i, a := range found {
		found[i] = a.Unmap()
	}
	return found
}

// link is what the system tells about a network interface.
type link struct {
	name     string
	loopback bool
	dummy    bool
	tunnel   bool
	down     bool
	// guestsOnly is set for a bridge whose ports all lead to containers or virtual machines.
	guestsOnly bool
}

// listedAddr is what the system tells about an address.
type listedAddr struct {
	prefix    netip.Prefix
	link      link
	leased    bool
	secondary bool // the link had another address in the same subnet first
	temporary bool
	tentative bool
}

// guestLinks are the beginnings of the names that engines give to their links.
var guestLinks = []string{
	"docker", "podman", "cni", "nomad", "virbr", "lxcbr", "lxdbr", "incusbr", "vboxnet", "vmnet",
	"flannel", "cilium_", "weave", "kube-", "vxlan.calico", "tunl",
}

// classify gives each address its kind. defaultSources returns the addresses at which the default routes start.
func classify(listed []listedAddr, defaultSources func() []netip.Addr) Addrs {
	// A system container's own br0 has only a veth as its uplink. Its default route tells it from a bridge for guests.
	var uplinks []string
	if slices.ContainsFunc(listed, func(a listedAddr) bool { return a.link.guestsOnly }) {
		sources := defaultSources()
		for _, a := range listed {
			if slices.Contains(sources, a.prefix.Addr()) {
				uplinks = append(uplinks, a.link.name)
			}
		}
	}

	// A cloud or a VPN gives a link one address without a subnet. Such an address was added if its link also has a
	// lease or a subnet, or if it lies in the subnet of another link.
	type linkFamily struct {
		link string
		ipv4 bool
	}
	hasMain := map[linkFamily]bool{}
	var subnets []netip.Prefix
	for _, a := range listed {
		ip := a.prefix.Addr()
		if !ip.IsGlobalUnicast() || (a.prefix.IsSingleIP() && !a.leased) {
			continue
		}
		hasMain[linkFamily{a.link.name, ip.Is4()}] = true
		if !a.link.tunnel {
			subnets = append(subnets, a.prefix)
		}
	}
	isAdded := func(a listedAddr) bool {
		ip := a.prefix.Addr()
		if a.leased || !a.prefix.IsSingleIP() || a.link.tunnel {
			return a.secondary && !a.leased
		}
		return hasMain[linkFamily{a.link.name, ip.Is4()}] || slices.ContainsFunc(subnets, func(p netip.Prefix) bool { return p.Contains(ip) })
	}

	list := make(Addrs, len(listed))
	for i, a := range listed {
		list[i] = Addr{Prefix: a.prefix, Link: a.link.name, Leased: a.leased, Tunnel: a.link.tunnel}

		switch {
		case a.tentative:
			list[i].Kind = Tentative
		case hasGuestName(a.link.name), a.link.guestsOnly && !slices.Contains(uplinks, a.link.name):
			list[i].Kind = Bridge
		case a.link.loopback, a.link.dummy && a.prefix.IsSingleIP():
			list[i].Kind = OnLoopback
		case a.temporary:
			list[i].Kind = Temporary
		case isAdded(a):
			list[i].Kind = Floating
		case a.link.down:
			list[i].Kind = LinkDown
		}
	}
	return list
}

func hasGuestName(link string) bool {
	return slices.ContainsFunc(guestLinks, func(start string) bool { return strings.HasPrefix(link, start) })
}

// prefixOf converts an address of the standard library.
func prefixOf(n *net.IPNet) (netip.Prefix, bool) {
	p, err := netip.ParsePrefix(n.String())
	return p, err == nil
}
