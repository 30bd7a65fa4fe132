package catalog

import "net/netip"

// restrictedNetworks lead to an agent's own host or to cloud metadata services, which hand out credentials.
var restrictedNetworks = []struct {
	network netip.Prefix
	what    string
}{
	{netip.MustParsePrefix("127.0.0.0/8"), "this agent's own loopback"},
	{netip.MustParsePrefix("::1/128"), "this agent's own loopback"},
	{netip.MustParsePrefix("0.0.0.0/8"), "this agent's own host"},
	{netip.MustParsePrefix("::/128"), "this agent's own host"},
	{netip.MustParsePrefix("169.254.0.0/16"), "link-local, where clouds have their metadata"},
	{netip.MustParsePrefix("fe80::/10"), "link-local"},
	{netip.MustParsePrefix("fd00:ec2::/32"), "metadata of a cloud"},
	{netip.MustParsePrefix("fd20:ce::254/128"), "metadata of a cloud"},
	{netip.MustParsePrefix("100.100.100.200/32"), "metadata of a cloud"},
	{netip.MustParsePrefix("192.0.0.192/32"), "metadata of a cloud"},
	{netip.MustParsePrefix("224.0.0.0/4"), "multicast"},
	{netip.MustParsePrefix("255.255.255.255/32"), "broadcast"},
	{netip.MustParsePrefix("ff00::/8"), "multicast"},
}

// translatedNetworks embed an IPv4 address at a byte offset.
var translatedNetworks = []struct {
	network netip.Prefix
	at      int
}{
	{netip.MustParsePrefix("64:ff9b::/96"), 12}, // RFC 6052
	{netip.MustParsePrefix("2002::/16"), 2},     // RFC 3056
	{netip.MustParsePrefix("::/96"), 12},        // RFC 4291, 2.5.5.1
}

// RestrictedAddress describes an address that only the agent's operator may make it contact. It returns "" for an
// unrestricted address. An address that embeds an IPv4 address is treated as that address. open, which may be nil,
// exempts addresses in either form.
func RestrictedAddress(a netip.Addr, open func(netip.Addr) bool) (what string) {
	a = a.Unmap().WithZone("")
	if open != nil && open(a) {
		return ""
	}
	for _, g := range restrictedNetworks {
		if g.network.Contains(a) {
			return g.what
		}
	}
	for _, t := range translatedNetworks {
		if t.network.Contains(a) {
			b := a.As16()
			return RestrictedAddress(netip.AddrFrom4([4]byte(b[t.at:t.at+4])), open)
		}
	}
	return ""
}
