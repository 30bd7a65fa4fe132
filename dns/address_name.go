package dns

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
)

// hexLabel returns the label of an address in HEX.addr names: 8 or 32 hex digits.
func hexLabel(a netip.Addr) string {
	var digits [32]byte
	if a.Is4() {
		b := a.As4()
		return string(hex.AppendEncode(digits[:0], b[:]))
	}
	b := a.As16()
	return string(hex.AppendEncode(digits[:0], b[:]))
}

// targetLabel returns the HEX.addr label of an instance: its IPv4 address, its IPv6 address, or both in a row. With one
// label for both, a resolver that follows an SRV record finds either address without a catalog lookup.
func targetLabel(at addresses) string {
	if at.v4.IsValid() && at.v6.IsValid() {
		return hexLabel(at.v4) + hexLabel(at.v6)
	}
	return hexLabel(at.primary)
}

// parseTarget is the inverse of targetLabel. If the label has two addresses, second is the IPv6 address.
func parseTarget(s string) (a, second netip.Addr, ok bool) {
	const digits4, digits6 = 8, 32
	if len(s) != digits4+digits6 {
		a, ok = parseHex(s)
		return a, second, ok
	}
	a, ok4 := parseHex(s[:digits4])
	second, ok6 := parseHex(s[digits4:])
	return a, second, ok4 && ok6
}

// addressOf returns the address in a HEX.addr name that matches the query type.
func (r *request) addressOf(qtype uint16) netip.Addr {
	if qtype == dns.TypeAAAA && r.second.IsValid() {
		return r.second
	}
	return r.addr
}

// parseHex is the inverse of hexLabel.
func parseHex(s string) (netip.Addr, bool) {
	if len(s) != 8 && len(s) != 32 {
		return netip.Addr{}, false
	}
	b, err := hex.DecodeString(s)
	if err != nil {
		return netip.Addr{}, false
	}
	return netip.AddrFromSlice(b)
}

// bitsPerLabel returns how many bits of an address one label of its reverse name holds.
func bitsPerLabel(a netip.Addr) int {
	if a.Is4() {
		return 8
	}
	return 4
}

// reverseAddr parses a complete reverse name (RFC 1035 section 3.5, RFC 3596 section 2.5).
func reverseAddr(labels []label) (netip.Addr, bool) {
	n := len(labels)
	if n < 2 || !catalog.EqualFold(labels[n-1].text, "arpa") {
		return netip.Addr{}, false
	}
	switch {
	case n == 4+2 && catalog.EqualFold(labels[n-2].text, "in-addr"):
		var b [4]byte
		for i := range b {
			text := labels[3-i].text
			v, err := strconv.ParseUint(text, 10, 8)
			if err != nil || len(text) > 1 && text[0] == '0' {
				return netip.Addr{}, false
			}
			b[i] = byte(v)
		}
		return netip.AddrFrom4(b), true
	case n == 32+2 && catalog.EqualFold(labels[n-2].text, "ip6"):
		var digits strings.Builder
		for i := range 32 {
			if len(labels[31-i].text) != 1 {
				return netip.Addr{}, false
			}
			digits.WriteString(labels[31-i].text)
		}
		return parseHex(digits.String())
	}
	return netip.Addr{}, false
}

// privateZones returns the reverse zones of private, shared and loopback addresses. No public server can answer for
// them, so they are served locally (RFC 6303, RFC 7793).
func privateZones() []*zone {
	var zones []*zone
	for _, n := range slices.Concat(private(), loopback(), shared()) {
		for _, p := range splitAtLabels(n) {
			zones = append(zones, newZone(reverseOrigin(p), true))
		}
	}
	return zones
}

// splitAtLabels splits a network into subnets whose prefixes end on a label boundary of the reverse name.
func splitAtLabels(n netip.Prefix) []netip.Prefix {
	step := bitsPerLabel(n.Addr())
	bits := (n.Bits() + step - 1) / step * step
	out := make([]netip.Prefix, 1<<(bits-n.Bits()))
	for i := range out {
		a := n.Masked().Addr().AsSlice()
		a[(bits-1)/8] |= byte(i << ((8 - bits%8) % 8))
		addr, _ := netip.AddrFromSlice(a)
		out[i] = netip.PrefixFrom(addr, bits)
	}
	return out
}

// reverseOrigin returns the origin of a network's reverse zone. The prefix must end on a label boundary.
func reverseOrigin(p netip.Prefix) string {
	p = p.Masked()
	var parts []string
	if p.Addr().Is4() {
		b := p.Addr().As4()
		for i := p.Bits()/8 - 1; i >= 0; i-- {
			parts = append(parts, strconv.Itoa(int(b[i])))
		}
		return strings.Join(append(parts, "in-addr.arpa."), ".")
	}
	digits := hexLabel(p.Addr())
	for i := p.Bits()/4 - 1; i >= 0; i-- {
		parts = append(parts, digits[i:i+1])
	}
	return strings.Join(append(parts, "ip6.arpa."), ".")
}
