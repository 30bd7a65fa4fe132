package resolve

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"muster/catalog"
)

// ParseRecursor parses an address or a host name with an optional port, and returns it as "host:port". The default port
// is 53.
func ParseRecursor(s string) (string, error) {
	a, err := netip.ParseAddrPort(s) // try this first: "[fe80::1%eth0]:53" would also parse as an address with the zone "eth0]:53"
	if err == nil && a.Port() > 0 {
		return a.String(), nil
	}
	if a, err := netip.ParseAddr(strings.Trim(s, "[]")); err == nil {
		return netip.AddrPortFrom(a, 53).String(), nil
	}
	host, port, hasPort := strings.Cut(s, ":")
	if !hasPort {
		port = "53"
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || catalog.ValidHostName(host) != nil || catalog.MistypedIP(host) {
		return "", fmt.Errorf("%q is neither an address nor a host name, with or without a port", s)
	}
	return net.JoinHostPort(host, port), nil
}

// ForwardsAll reports whether every name outside the zones has recursors.
func (c *Config) ForwardsAll() bool { return len(c.Recursors) > 0 || c.RecursorFile != "" }

// Forwards reports whether any name outside the zones has recursors, or a hosts file.
func (c *Config) Forwards() bool {
	return c.ForwardsAll() || len(c.RecursorDomains) > 0 || c.HostsFile != ""
}

// Owns reports whether a name is in one of the configured zones.
func (r *Resolver) Owns(name string) bool { return r.zoneOf(splitName(name)) != nil }

// FollowsFrom reports whether a name is in Config.RecursorAliasDomains.
func (r *Resolver) FollowsFrom(name string) bool {
	return len(r.followed) > 0 && zoneAmong(r.followed, splitName(name)) != nil
}

// FollowsFromWire is FollowsFrom for a lower-case name in wire format. It allocates nothing.
func (r *Resolver) FollowsFromWire(name []byte) bool {
	for ; len(r.followed) > 0 && name[0] != 0; name = name[1+name[0]:] {
		if slices.ContainsFunc(r.followed, func(z *zone) bool { return string(name) == z.wire }) {
			return true
		}
	}
	return false
}

// isDomain reports whether text is a domain below the root. It may have underscores, as _msdcs.corp.example has.
func isDomain(text string) bool {
	return catalog.ValidHostName(strings.ReplaceAll(text, "_", "x")) == nil && strings.Trim(text, "0123456789.") != ""
}

// RecursorRules returns the recursors as "host:port", by domain in lower case with a final dot. Those of Recursors are
// under ".". It leaves out what Validate reports.
func (c *Config) RecursorRules() map[string][]string {
	rules, _ := c.recursorRules()
	return rules
}

func (c *Config) validateRecursors(p *problems) {
	_, found := c.recursorRules()
	p.list = append(p.list, found.list...)
	for i, domain := range c.RecursorAliasDomains {
		if !isDomain(domain) {
			p.add(fmt.Sprintf("dns_config.recursor_alias_domains[%d]", i), "%q is not a domain such as corp.example", domain)
		}
	}
}

func (c *Config) recursorRules() (rules map[string][]string, p problems) {
	parse := func(field string, list []string) (servers []string) {
		for i, text := range list {
			server, err := ParseRecursor(text)
			if err != nil {
				p.add(fmt.Sprintf("%s[%d]", field, i), "%v", err)
				continue
			}
			servers = append(servers, server)
		}
		return servers
	}
	rules = map[string][]string{}
	if len(c.Recursors) > 0 {
		rules["."] = parse("recursors", c.Recursors)
	}
	setBy := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(c.RecursorDomains)) {
		field := "dns_config.recursor_domains." + key
		servers := parse(field, c.RecursorDomains[key])
		if len(c.RecursorDomains[key]) == 0 {
			p.add(field, "has no recursor: name at least one, or remove the domain")
		}
		domains, err := c.recursorDomains(key)
		if err != nil {
			p.add(field, "%v", err)
		}
		for _, domain := range domains {
			switch other, taken := setBy[domain]; {
			case taken && networkBits(other) == networkBits(key):
				p.add(field, "%q has recursors under %q too: keep one of the two", domain, other)
			case !taken || networkBits(key) > networkBits(other):
				rules[domain], setBy[domain] = servers, key
			}
		}
	}
	return rules, p
}

// networkBits ranks the keys of RecursorDomains that stand for the same domain. A smaller network wins. A reverse domain
// counts as the network that it covers.
func networkBits(key string) int {
	if n, err := netip.ParsePrefix(key); err == nil {
		return n.Bits()
	}
	domain, bitsPerLabel := originOf(key), 8
	if strings.HasSuffix(domain, ".ip6.arpa.") {
		bitsPerLabel = 4
	}
	return (strings.Count(domain, ".") - 2) * bitsPerLabel
}

// recursorDomains returns the domains that a key of RecursorDomains stands for.
func (c *Config) recursorDomains(key string) ([]string, error) {
	var domains []string
	switch n, err := netip.ParsePrefix(key); {
	case err == nil && n.Bits() > 0:
		for _, part := range splitAtLabels(n) {
			domains = append(domains, reverseOrigin(part))
		}
	case err == nil:
		domains = []string{reverseOrigin(n)}
	case key == "." || key == "":
		return nil, fmt.Errorf("%q is every name: write its recursors under recursors", key)
	case !isDomain(key):
		return nil, fmt.Errorf("%q is neither a domain such as corp.example nor a network such as 10.1.0.0/16", key)
	default:
		domains = []string{originOf(key)}
	}
	own := []string{originOf(c.Domain), originOf(c.AltDomain), designatedOrigin}
	for _, n := range c.ReverseNetworks {
		if n.IsValid() {
			own = append(own, reverseOrigin(n))
		}
	}
	for _, zone := range own {
		if !slices.ContainsFunc(domains, func(d string) bool { return !strings.HasSuffix("."+d, "."+zone) }) {
			return nil, fmt.Errorf("%q is in the zone %s, which muster answers itself and never forwards", key, zone)
		}
	}
	return domains, nil
}

// privateZoneOf returns the zone that answers a name because no recursor may get it, or nil.
func (r *Resolver) privateZoneOf(name []label) *zone {
	z := zoneAmong(r.private, name)
	if z != nil && !z.designated && zoneAmong(r.forwarded, name) != nil {
		return nil
	}
	return z
}
