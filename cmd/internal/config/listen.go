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
	b.beyondLink("bind_addr", c.BindAddr)
	b.beyondLink("serf_lan", c.SerfLANAddr)
	b.beyondLink("serf_wan", c.SerfWANAddr)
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

// advertise judges an address to tell others.
func (b *builder) advertise(key string, a netip.Addr) {
	if a.IsUnspecified() || a.IsMulticast() {
		b.problem(key, "%s is not an address that others can reach", a)
	}
	b.beyondLink(key, a)
}

// advertiseFamily judges an address that is to be of one family.
func (b *builder) advertiseFamily(key string, a netip.Addr, name string, family func(netip.Addr) bool) {
	if a.IsValid() && !family(a) {
		b.problem(key, "%s is no %s address", a, name)
		return
	}
	b.advertise(key, a)
}

// beyondLink refuses addresses that mean something on one host alone, such as fe80::1%eth0.
func (b *builder) beyondLink(key string, a netip.Addr) {
	if a.Zone() != "" || a.Is6() && a.IsLinkLocalUnicast() {
		b.problem(key, "%s works only on one link of this machine, so other agents cannot use it: choose an address that does not begin with fe80", a)
	}
}

// readAddr reads the one address that a key names, itself or by a template.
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

// readAddrs reads a list of addresses separated by blanks. Where the machine is not
// to be asked, the zero Addr stands for what templates give.
func readAddrs(b *builder, key string, to any, from string) error {
	addrs := to.(*[]netip.Addr)
	if list, known := b.expand(key, from); known {
		*addrs = b.parseAddrs(key, strings.Fields(list))
	} else {
		*addrs = []netip.Addr{{}}
	}
	return nil
}

// readListeners reads a list like readAddrs that may hold unix sockets, too.
func readListeners(b *builder, key string, to any, from string) error {
	out := to.(*Listeners)
	list, known := b.expand(key, from)
	if !known {
		*out = texts([]netip.Addr{{}})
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
		*out = texts(b.parseAddrs(key, rest))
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
	return uncovered(out)
}

// uncovered leaves out addresses that another one of the list stands for: their port could not be taken twice. "::" is all
// addresses of both families.
func uncovered(list []netip.Addr) []netip.Addr {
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

// unbracket takes off the brackets that may stand round an IPv6 address. Former releases did not miss one.
func (b *builder) unbracket(key, text string) string {
	bare, opens := strings.CutPrefix(text, "[")
	bare, closes := strings.CutSuffix(bare, "]")
	if opens == closes {
		return bare
	}
	if _, err := netip.ParseAddr(bare); err != nil || strings.Contains(bare, "]") {
		return text
	}
	p := b.place(key, "%q has one bracket: write %q", text, bare)
	p.Tolerated = true
	b.problems = append(b.problems, p)
	return bare
}

// port judges a port. least is -1 for one that can be off.
func (b *builder) port(n *int, key string, least int) {
	if *n < least || *n > 65535 {
		b.problem(key, "port %d is outside %d..65535", *n, least)
		*n = -1 // clashes with nothing
	}
}
