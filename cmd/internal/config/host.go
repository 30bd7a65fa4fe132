package config

import (
	"net/netip"
	"slices"
	"strings"
	text "text/template"

	"muster/catalog/pkg/sockets"

	"github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/go-sockaddr/template"
)

// hostAddrs derives the unset bind and advertise addresses from the host's addresses.
func (b *builder) hostAddrs(find func() ([]netip.Addr, error)) {
	c := &b.cfg
	switch {
	case c.BindAddr.IsUnspecified():
		if !c.AdvertiseAddr.IsValid() && !b.hasText("advertise_addr") {
			c.AdvertiseAddr = b.advertised(find)
		}
	case c.BindAddr.IsValid(), b.hasText("bind_addr"): // set but invalid, which is already reported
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
		c.OtherFamilyAddr = otherFamilyAddr(c, find)
	}
}

// otherFamilyAddr returns an address in the family that AdvertiseAddr is not in: the configured one, or else the host's
// only one.
func otherFamilyAddr(c *Config, find func() ([]netip.Addr, error)) netip.Addr {
	configured, family := c.AdvertiseIPv6, netip.Addr.Is6
	if c.AdvertiseAddr.Is6() {
		configured, family = c.AdvertiseIPv4, netip.Addr.Is4
	}
	host, err := find()
	if all := candidates(host, configured, family); err == nil && len(all) == 1 {
		return all[0]
	}
	return configured
}

// hasText reports whether a file or flag gives a key a non-empty value, even an invalid one.
func (b *builder) hasText(key string) bool {
	return b.pending[key].text != "" || b.invalid(key)
}

// privateAddr picks the host's private address for an unset key. It prefers IPv4.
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
		b.problem(key, "is missing and the host has several private addresses, choose one (%s): %s", flag, strings.Join(toStrings(private), ", "))
		return netip.Addr{}
	case len(private) == 1:
		return private[0]
	}
	return b.loopbackFallback()
}

// loopbackFallback warns that other agents cannot reach this one, and returns the loopback address.
func (b *builder) loopbackFallback() netip.Addr {
	loopback := loopbackOnly()[0]
	b.warn("the host has no private address: other agents cannot reach this one at " + loopback.String() + " (bind_addr, advertise_addr)")
	return loopback
}

// advertised picks the advertise address of an agent that binds to a wildcard. "::" covers both families, but the other
// agents may have only one, so the family of the join addresses decides.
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
	all, peerFamily := v4, "" // peerFamily stays empty if unknown; agents of the other family then use OtherFamilyAddr
	if len(v4) == 0 {
		all = v6
	}
	switch ipv4, ipv6 := b.joinFamilies(); {
	case ipv4 && !ipv6:
		all, peerFamily = v4, "IPv4"
	case ipv6 && !ipv4:
		all, peerFamily = v6, "IPv6"
	case len(v6) > 0 && len(v4) > 0 && isPublic(v4[0]): // "::" prefers IPv6 to a public IPv4 address
		all = v6
	}
	switch {
	case len(all) == 1:
		return all[0]
	case len(all) > 1:
		b.problem(key, "is missing and the host has several addresses, choose one that all other agents can reach (%s): %s", flag, strings.Join(toStrings(all), ", "))
	case peerFamily != "":
		b.problem(key, "is missing: the agents to join have %[1]s addresses, and this host has no %[1]s address (%[2]s)", peerFamily, flag)
	default:
		return b.loopbackFallback()
	}
	return netip.Addr{}
}

// candidates returns the possible advertise addresses in one family: the configured one, else the private ones, else
// the public ones.
func candidates(host []netip.Addr, configured netip.Addr, family func(netip.Addr) bool) []netip.Addr {
	if configured.IsValid() {
		return []netip.Addr{configured}
	}
	if private := ofFamily(host, isPrivate, family); len(private) > 0 {
		return private
	}
	return ofFamily(host, isPublic, family)
}

// joinFamilies reports which IP families the join addresses use. Host names count for neither.
func (b *builder) joinFamilies() (ipv4, ipv6 bool) {
	for _, text := range b.cfg.Gossip.LAN.Join {
		if IsDiscovery(text) { // providers return IPv4 unless asked otherwise, as with addr_type=public_v6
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

// ofFamily returns the host's addresses that match both predicates, without duplicates.
func ofFamily(host []netip.Addr, match, family func(netip.Addr) bool) []netip.Addr {
	var out []netip.Addr
	for _, a := range host {
		if a = a.Unmap(); match(a) && family(a) && !slices.Contains(out, a) {
			out = append(out, a)
		}
	}
	return out
}

// isPrivate reports whether an address is in a private or carrier NAT range.
func isPrivate(a netip.Addr) bool { return a.IsPrivate() || carrierNAT.Contains(a) }

// hostAddrs is [sockets.HostPrefixes] without the subnets.
func hostAddrs() ([]netip.Addr, error) {
	prefixes, err := sockets.HostPrefixes()
	var out []netip.Addr
	for _, p := range prefixes {
		out = append(out, p.Addr())
	}
	return out, err
}

// expand evaluates a go-sockaddr template such as {{ GetPrivateIP }}, and returns other text unchanged. known is false
// if the template is invalid, which it reports, or if templates are only parsed.
func (b *builder) expand(key, value string) (expanded string, known bool) {
	if !strings.Contains(value, "{{") {
		return value, true
	}
	var err error
	if b.evaluate == nil {
		_, err = text.New("address").Funcs(template.SourceFuncs).Funcs(template.SortFuncs).
			Funcs(template.FilterFuncs).Funcs(template.HelperFuncs).Funcs(familyFuncs(nil)).Parse(value)
	} else {
		expanded, err = b.evaluate(value)
	}
	if err != nil {
		b.problem(key, "%q cannot be evaluated: %s", value, oneLine(err))
		return "", false
	}
	return expanded, b.evaluate != nil
}

// evaluator returns a function that evaluates templates with the host's interfaces.
func evaluator(host func() ([]netip.Addr, error)) func(string) (string, error) {
	return func(value string) (string, error) {
		interfaces, err := sockaddr.GetAllInterfaces()
		if err != nil {
			return "", err
		}
		return template.ParseIfAddrsTemplate(value, interfaces, text.New("address").Funcs(familyFuncs(host)))
	}
}

// familyFuncs returns template functions for the first private or public address of one IP family, or "" if there is
// none. The library's GetPrivateIP and GetPublicIP use the IPv4 routes and may return either family.
func familyFuncs(host func() ([]netip.Addr, error)) text.FuncMap {
	first := func(match, family func(netip.Addr) bool) func() (string, error) {
		return func() (string, error) {
			all, err := host()
			if err != nil {
				return "", err
			}
			for _, a := range ofFamily(all, match, family) {
				return a.String(), nil
			}
			return "", nil
		}
	}
	return text.FuncMap{
		"GetPrivateIPv4": first(isPrivate, netip.Addr.Is4), "GetPrivateIPv6": first(isPrivate, netip.Addr.Is6),
		"GetPublicIPv4": first(isPublic, netip.Addr.Is4), "GetPublicIPv6": first(isPublic, netip.Addr.Is6),
	}
}

// oneLine returns an error's text on one line, because problems are listed one per line.
func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
