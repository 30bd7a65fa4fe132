package config

import (
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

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

	type name struct {
		host string
		port uint16
	}
	var names []name
	for _, text := range slices.Concat(o.Servers, c.Gossip.LAN.Join) {
		if IsDiscovery(text) {
			peers.Unknown = true
			continue
		}

		host, port := splitPeer(text, uint16(c.Ports.SerfLAN))
		ip, err := netip.ParseAddr(host)
		switch {
		case err != nil:
			names = append(names, name{host, port})
		case ip.IsLinkLocalUnicast(): // it tells nothing about the address to advertise
			peers.Unknown = true
		default:
			add(ip, port)
		}
	}

	for _, m := range b.savedPeers(o) {
		if b.joinsFamilyOf(m.Addr) {
			add(m.Addr, m.Port)
		}
	}

	// A lookup takes time, and the host's resolver may be this agent. So names come last, and the first failure ends it.
	if slices.ContainsFunc(peers.Addrs, func(p netip.AddrPort) bool { return !p.Addr().IsLoopback() }) {
		return peers
	}
	for _, n := range names {
		found := o.Host.Lookup(n.host)
		if len(found) == 0 {
			peers.Unknown = true
			break
		}
		for _, ip := range found {
			add(ip, n.port)
		}
	}
	return peers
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
