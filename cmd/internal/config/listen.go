package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

func (b *builder) addresses() {
	c := &b.cfg
	b.advertise("advertise_addr", c.AdvertiseAddr)
	b.advertise("advertise_addr_wan", c.AdvertiseAddrWAN)
	b.advertiseFamily("advertise_addr_ipv4", c.AdvertiseIPv4, "IPv4", netip.Addr.Is4)
	b.advertiseFamily("advertise_addr_ipv6", c.AdvertiseIPv6, "IPv6", netip.Addr.Is6)
	b.advertiseFamily("advertise_addr_wan_ipv4", c.AdvertiseIPv4WAN, "IPv4", netip.Addr.Is4)
	b.advertiseFamily("advertise_addr_wan_ipv6", c.AdvertiseIPv6WAN, "IPv6", netip.Addr.Is6)
	b.refuseLinkLocal("bind_addr", c.BindAddr)
	b.refuseLinkLocal("serf_lan", c.SerfLANAddr)
	b.refuseLinkLocal("serf_wan", c.SerfWANAddr)
	b.port(&c.Ports.DNS, "ports.dns", -1)
	b.port(&c.Ports.DNSTLS, "ports.dns_tls", -1)
	b.port(&c.Ports.DNSHTTPS, "ports.dns_https", -1)
	b.port(&c.Ports.DNSQUIC, "ports.dns_quic", -1)
	b.port(&c.Ports.HTTP, "ports.http", -1)
	b.port(&c.Ports.HTTPS, "ports.https", -1)
	b.port(&c.Ports.Server, "ports.server", 0)
	b.port(&c.Ports.SerfLAN, "ports.serf_lan", 0)
	b.port(&c.Ports.SerfWAN, "ports.serf_wan", -1)
}

// advertise validates an advertise address.
func (b *builder) advertise(key string, a netip.Addr) {
	if a.IsUnspecified() || a.IsMulticast() {
		b.problem(key, "%s is not an address that others can reach", a)
	}
	b.refuseLinkLocal(key, a)
}

// advertiseFamily validates an advertise address that must be in one IP family.
func (b *builder) advertiseFamily(key string, a netip.Addr, name string, family func(netip.Addr) bool) {
	if a.IsValid() && !family(a) {
		b.problem(key, "%s is no %s address", a, name)
		return
	}
	b.advertise(key, a)
}

// refuseLinkLocal refuses addresses that are valid on one link only, such as fe80::1%eth0.
func (b *builder) refuseLinkLocal(key string, a netip.Addr) {
	if a.Zone() != "" || a.Is6() && a.IsLinkLocalUnicast() {
		b.problem(key, "%s works only on one link of this machine, so other agents cannot use it: choose an address that does not begin with fe80", a)
	}
}

// readAddr parses one address, or a template that yields one.
func readAddr(b *builder, key string, to any, from string) error {
	text, known := b.expand(key, from)
	if !known || from == "" {
		return nil
	}
	if found := strings.Fields(text); text != from && len(found) != 1 {
		return fmt.Errorf("%q gives %d addresses, one is needed: %.200q", from, len(found), text)
	}
	a, err := b.parseAddr(key, strings.TrimSpace(text))
	if err == nil {
		*to.(*netip.Addr) = a
	}
	return err
}

// readAddrs parses addresses separated by spaces. Validate evaluates no templates, so the zero Addr stands in for their
// result.
func readAddrs(b *builder, key string, to any, from string) error {
	addrs := to.(*[]netip.Addr)
	if list, known := b.expand(key, from); known {
		*addrs = b.parseAddrs(key, strings.Fields(list))
	} else {
		*addrs = []netip.Addr{{}}
	}
	return nil
}

// readListeners is like readAddrs, but also accepts unix sockets.
func readListeners(b *builder, key string, to any, from string) error {
	out := to.(*Listeners)
	list, known := b.expand(key, from)
	if !known {
		*out = toStrings([]netip.Addr{{}})
		return nil
	}
	var sockets, rest []string
	for _, text := range strings.Fields(list) {
		path, unix := strings.CutPrefix(text, unixPrefix)
		switch {
		case unix && !strings.HasPrefix(path, "/"):
			b.problem(key, "%q is not unix:///path", text)
		case unix:
			sockets = append(sockets, text)
		default:
			rest = append(rest, text)
		}
	}
	if len(rest) > 0 || len(sockets) == 0 {
		*out = toStrings(b.parseAddrs(key, rest))
	}
	*out = append(*out, sockets...)
	return nil
}

func (b *builder) parseAddrs(key string, list []string) []netip.Addr {
	var out []netip.Addr
	for _, text := range list {
		a, err := b.parseAddr(key, text)
		if err != nil {
			b.problem(key, "%v", err)
			continue
		}
		if slices.Contains(out, a) {
			b.problem(key, "%s is given twice", a)
			continue
		}
		out = append(out, a)
	}
	if len(list) == 0 {
		b.problem(key, "has no address; to turn a port off, set it to -1")
	}
	return withoutCovered(out)
}

// withoutCovered removes the addresses that a wildcard in the list covers, because the port cannot be bound twice. "::"
// covers both families.
func withoutCovered(list []netip.Addr) []netip.Addr {
	if slices.Contains(list, netip.IPv6Unspecified()) {
		return []netip.Addr{netip.IPv6Unspecified()}
	}
	if slices.Contains(list, netip.IPv4Unspecified()) {
		return slices.DeleteFunc(list, func(a netip.Addr) bool { return a.Is4() && !a.IsUnspecified() })
	}
	return list
}

func (b *builder) parseAddr(key, text string) (netip.Addr, error) {
	a, err := netip.ParseAddr(b.unbracket(key, text))
	if err != nil || strings.Contains(a.Zone(), "]") { // [fe80::1%eth0]:80
		return netip.Addr{}, fmt.Errorf("%q is not an IP address", text)
	}
	return a.Unmap(), nil
}

// unbracket removes the brackets around an IPv6 address. It tolerates a single bracket, as earlier releases did.
func (b *builder) unbracket(key, text string) string {
	bare, opens := strings.CutPrefix(text, "[")
	bare, closes := strings.CutSuffix(bare, "]")
	if opens == closes {
		return bare
	}
	if _, err := netip.ParseAddr(bare); err != nil || strings.Contains(bare, "]") {
		return text
	}
	p := b.problemAt(key, "%q has one bracket: write %q", text, bare)
	p.Tolerated = true
	b.problems = append(b.problems, p)
	return bare
}

// port validates a port number. least is -1 for ports that can be off.
func (b *builder) port(n *int, key string, least int) {
	if *n < least || *n > 65535 {
		b.problem(key, "port %d is outside %d..65535", *n, least)
		*n = -1 // avoid follow-up reports of clashes
	}
}
