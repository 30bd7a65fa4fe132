package config

import (
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"muster/cmd/internal/hostaddr"
	"muster/consensus/gossip"
)

// maxPeers limits how many routes are looked up for the choice of an address.
const maxPeers = 16

// peers returns the agents that this one must reach: those to join, and the servers of its last run. An only server has
// its clients instead.
func (b *builder) peers(o LoadOptions) hostaddr.Peers {
	c := &b.cfg
	var peers hostaddr.Peers
	add := func(ip netip.Addr, port uint16) {
		at := netip.AddrPortFrom(ip.Unmap(), port)
		if len(peers.Addrs) < maxPeers && !slices.Contains(peers.Addrs, at) {
			peers.Addrs = append(peers.Addrs, at)
		}
	}

	var names []peerName
	for _, text := range slices.Concat(o.Servers, c.Gossip.LAN.Join) {
		if IsDiscovery(text) {
			peers.Unknown = true
			continue
		}

		host, port := splitPeer(text, uint16(c.Ports.SerfLAN))
		ip, err := netip.ParseAddr(host)
		switch {
		case err != nil:
			names = append(names, peerName{host, port})
		case ip.IsLinkLocalUnicast(): // it tells nothing about the address to advertise
			peers.Unknown = true
		default:
			add(ip, port)
		}
	}

	saved := slices.DeleteFunc(b.savedPeers(o), func(m gossip.Member) bool { return !b.joinsFamilyOf(m.Addr) })
	knowsOthers := len(saved) > 0 || slices.ContainsFunc(peers.Addrs, func(p netip.AddrPort) bool { return !p.Addr().IsLoopback() })

	named, complete := lookUp(o.Host, names)
	if !complete {
		peers.Unknown = true
	}

	// systemd-resolved answers the host's own name with whatever addresses the host has. While the lease is late, that is
	// the one behind NAT. It must not pass for the address of a server.
	if knowsOthers {
		others := slices.DeleteFunc(slices.Clone(named), func(p netip.AddrPort) bool { return b.host.Has(p.Addr()) })
		if complete && len(others) == 0 {
			peers.Self = named
		}
		named = others
	}

	// Names say where the servers are now, so they come before the saved addresses.
	for _, at := range named {
		if b.joinsFamilyOf(at.Addr()) {
			add(at.Addr(), at.Port())
		}
	}
	for _, m := range saved {
		add(m.Addr, m.Port)
	}
	return peers
}

// peerName is an entry of retry_join that needs a lookup.
type peerName struct {
	host string
	port uint16
}

// lookUp returns the addresses of names, and whether each name has one. It asks for all at once, because the host's
// resolver may be the agent that is starting, and then each lookup takes its whole time.
func lookUp(host hostaddr.Host, names []peerName) (addrs []netip.AddrPort, complete bool) {
	found := make([][]netip.Addr, len(names))
	var lookups sync.WaitGroup
	for i, n := range names {
		lookups.Go(func() { found[i] = host.Lookup(n.host) })
	}
	lookups.Wait()

	complete = true
	for i, n := range names {
		if len(found[i]) == 0 {
			complete = false
		}

		// A trial asks one peer at each look, so the order must not rotate.
		for _, ip := range slices.SortedFunc(slices.Values(found[i]), netip.Addr.Compare) {
			addrs = append(addrs, netip.AddrPortFrom(ip, n.port))
		}
	}
	return addrs, complete
}

// joinsFamilyOf is false if the agent listens on "::", and all IP addresses to join are in the other family than a.
func (b *builder) joinsFamilyOf(a netip.Addr) bool {
	if b.cfg.BindAddr != netip.IPv6Unspecified() {
		return true
	}

	other := false
	for _, text := range b.cfg.Gossip.LAN.Join {
		host, _ := splitPeer(text, 0)
		ip, err := netip.ParseAddr(host)
		if err != nil {
			continue
		}
		if ip.Unmap().Is4() == a.Is4() {
			return true
		}
		other = true
	}
	return !other
}

// savedPeers returns the servers that the agent knew at its last run, or else the clients.
func (b *builder) savedPeers(o LoadOptions) []gossip.Member {
	if b.cfg.DataDir == "" || o.Enrolling {
		return nil
	}

	members := gossip.SavedMembers(filepath.Join(b.cfg.DataDir, "gossip"))
	servers := slices.DeleteFunc(slices.Clone(members), func(m gossip.Member) bool { return !m.Server })
	if len(servers) > 0 {
		return servers
	}
	return members
}

// splitPeer splits an address to join, whose port is optional.
func splitPeer(text string, defaultPort uint16) (host string, port uint16) {
	host, portText, err := net.SplitHostPort(text)
	if err != nil {
		return strings.Trim(text, "[]"), defaultPort
	}

	n, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return host, defaultPort
	}
	return host, uint16(n)
}
