package config

import (
	"net"
	"net/netip"
	"slices"
	"strings"
)

// hostAddrs settles the addresses that nobody named, from those of the host.
func (b *builder) hostAddrs(find func() ([]netip.Addr, error)) {
	c := &b.cfg
	switch {
	case c.BindAddr.IsUnspecified():
		if !c.AdvertiseAddr.IsValid() && !b.named("advertise_addr") {
			c.AdvertiseAddr = b.advertised(find)
		}
	case c.BindAddr.IsValid(), b.named("bind_addr"): // named but not valid: that has been told
	default:
		c.BindAddr = b.privateAddr(find, "bind_addr", "-bind")
	}
	if !c.AdvertiseAddr.IsValid() {
		c.AdvertiseAddr = c.BindAddr
	}
	if !c.AdvertiseAddrWAN.IsValid() {
		c.AdvertiseAddrWAN = c.AdvertiseAddr
	}
	if c.BindAddr == netip.IPv6Unspecified() && !c.AdvertiseAddr.IsLoopback() {
		c.Further = further(c, find)
	}
}

// further is the stated address of the family that AdvertiseAddr is not of, or the only one that the host has.
func further(c *Config, find func() ([]netip.Addr, error)) netip.Addr {
	stated, family := c.AdvertiseIPv6, netip.Addr.Is6
	if c.AdvertiseAddr.Is6() {
		stated, family = c.AdvertiseIPv4, netip.Addr.Is4
	}
	host, err := find()
	if all := candidates(host, stated, family); err == nil && len(all) == 1 {
		return all[0]
	}
	return stated
}

// named reports whether a file or flag gives a key a text, be it a wrong one.
func (b *builder) named(key string) bool {
	return b.pending[key].text != "" || b.broken(key)
}

// privateAddr finds the host's private address for a key that is missing, an IPv4 one if there is any.
func (b *builder) privateAddr(find func() ([]netip.Addr, error), key, flag string) netip.Addr {
	host, err := find()
	if err != nil {
		b.problem(key, "is missing and the host's addresses cannot be found: %v", err)
		return netip.Addr{}
	}
	private := ofFamily(host, isPrivate, netip.Addr.Is4)
	if len(private) == 0 {
		private = ofFamily(host, isPrivate, netip.Addr.Is6)
	}
	switch {
	case slices.Contains(private, b.cfg.AdvertiseAddr):
		return b.cfg.AdvertiseAddr
	case len(private) > 1:
		b.problem(key, "is missing and the host has several private addresses, choose one (%s): %s", flag, strings.Join(texts(private), ", "))
		return netip.Addr{}
	case len(private) == 1:
		return private[0]
	}
	return b.alone()
}

// alone is the address of an agent that no other one can reach.
func (b *builder) alone() netip.Addr {
	lone := loopbackOnly()[0]
	b.warn("the host has no private address: other agents cannot reach this one at " + lone.String() + " (bind_addr, advertise_addr)")
	return lone
}

// advertised finds the address for others to reach an agent by that listens on all of them. "::" stands for both
// families, of which the others may have one: then it is the one that the agents to join are named by.
func (b *builder) advertised(find func() ([]netip.Addr, error)) netip.Addr {
	const key, flag = "advertise_addr", "-advertise"
	if b.cfg.BindAddr.Is4() || b.cfg.DevMode {
		return b.privateAddr(find, key, flag)
	}
	host, err := find()
	if err != nil {
		b.problem(key, "is missing and the host's addresses cannot be found: %v", err)
		return netip.Addr{}
	}
	v4 := candidates(host, b.cfg.AdvertiseIPv4, netip.Addr.Is4)
	v6 := candidates(host, b.cfg.AdvertiseIPv6, netip.Addr.Is6)
	all, others := v4, "" // whom the address has to suit. If nothing tells, agents of the other family use Config.Further
	if len(v4) == 0 {
		all = v6
	}
	switch ipv4, ipv6 := b.joins(); {
	case ipv4 && !ipv6:
		all, others = v4, "IPv4"
	case ipv6 && !ipv4:
		all, others = v6, "IPv6"
	case len(v6) > 0 && len(v4) > 0 && isPublic(v4[0]): // "::" asks for IPv6 in the first place
		all = v6
	}
	switch {
	case len(all) == 1:
		return all[0]
	case len(all) > 1:
		b.problem(key, "is missing and the host has several addresses, choose one that all other agents can reach (%s): %s", flag, strings.Join(texts(all), ", "))
	case others != "":
		b.problem(key, "is missing: the agents to join have %[1]s addresses, and this host has no %[1]s address (%[2]s)", others, flag)
	default:
		return b.alone()
	}
	return netip.Addr{}
}

// candidates are the addresses of one family that others may reach a host by: the one that is stated, else private ones, else public ones.
func candidates(host []netip.Addr, stated netip.Addr, family func(netip.Addr) bool) []netip.Addr {
	if stated.IsValid() {
		return []netip.Addr{stated}
	}
	if private := ofFamily(host, isPrivate, family); len(private) > 0 {
		return private
	}
	return ofFamily(host, isPublic, family)
}

// joins tells by which families the agents to join are named. Names may stand for either.
func (b *builder) joins() (ipv4, ipv6 bool) {
	for _, text := range b.cfg.Gossip.LAN.Join {
		if IsDiscovery(text) { // clouds give IPv4 addresses unless they are asked for others, as by addr_type=public_v6
			ipv6 = ipv6 || strings.Contains(text, "v6")
			ipv4 = ipv4 || !strings.Contains(text, "v6")
			continue
		}
		a, err := netip.ParseAddr(text)
		if at, withPort := netip.ParseAddrPort(text); withPort == nil {
			a, err = at.Addr(), nil
		}
		ipv4 = ipv4 || err == nil && a.Unmap().Is4()
		ipv6 = ipv6 || err == nil && a.Unmap().Is6()
	}
	return ipv4, ipv6
}

// ofFamily returns those of the host's addresses that fit, each once.
func ofFamily(host []netip.Addr, fits, family func(netip.Addr) bool) []netip.Addr {
	var out []netip.Addr
	for _, a := range host {
		if a = a.Unmap(); fits(a) && family(a) && !slices.Contains(out, a) {
			out = append(out, a)
		}
	}
	return out
}

// isPrivate reports whether an address is one that the internet does not route.
func isPrivate(a netip.Addr) bool { return a.IsPrivate() || carrierNAT.Contains(a) }

// hostAddrs returns the addresses of the host's network interfaces.
func hostAddrs() ([]netip.Addr, error) {
	nets, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	var out []netip.Addr
	for _, n := range nets {
		if p, err := netip.ParsePrefix(n.String()); err == nil {
			out = append(out, p.Addr())
		}
	}
	return out, nil
}
