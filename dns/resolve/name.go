package resolve

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/internal/wire"
)

// label is one label of a name. text is unescaped, and at is its offset in the name's presentation format.
type label struct {
	text string
	at   int
}

// splitName splits a name in presentation format into labels. The root has none.
func splitName(name string) []label {
	if name == "." || name == "" {
		return nil
	}
	out := make([]label, 0, 8)
	start := 0
	for i := 0; i < len(name); i++ {
		switch name[i] {
		case '\\':
			i++ // skip the escaped byte; the other digits of \DDD cannot be dots
		case '.':
			out = append(out, label{unescape(name[start:i]), start})
			start = i + 1
		}
	}
	if start < len(name) {
		out = append(out, label{unescape(name[start:]), start})
	}
	return out
}

// validName reports whether a fully qualified name can be sent. dns.IsDomainName alone accepts up to 257 octets.
func validName(name string) bool {
	if _, ok := dns.IsDomainName(name); !ok || len(name) < wire.MaxName {
		return ok
	}
	var packed [wire.MaxName]byte
	end, err := dns.PackDomainName(name, packed[:], 0, nil, false)
	return err == nil && end <= len(packed)
}

// unescape undoes \X and \DDD (RFC 1035 section 5.1).
func unescape(s string) string {
	if strings.IndexByte(s, '\\') < 0 {
		return s
	}
	b := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' || i+1 == len(s) {
			b = append(b, s[i])
			continue
		}
		i++
		if i+2 < len(s) && isDigit(s[i]) && isDigit(s[i+1]) && isDigit(s[i+2]) {
			b = append(b, (s[i]-'0')*100+(s[i+1]-'0')*10+(s[i+2]-'0'))
			i += 2
			continue
		}
		b = append(b, s[i])
	}
	return string(b)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// form classifies a name in our domains by its syntax alone.
type form int

const (
	formNone        form = iota // matches no form, so it cannot exist
	formApex                    // the zone itself
	formNameServer              // ns, the SOA's MNAME
	formNonTerminal             // exists only as the ancestor of other names
	formService
	formNode
	formAddr
	formInstance // ID.NODE._NAME._tcp, one instance by its DNS-SD name
	formBrowse   // names below _dns-sd._udp
	formPrepared // NAME.query
	formMesh     // connect, virtual, ingress
)

// keywords are the labels that determine a name's form. The rightmost one counts.
var keywords = map[string]form{
	"service": formService, "node": formNode, "addr": formAddr, "query": formPrepared,
	"connect": formMesh, "virtual": formMesh, "ingress": formMesh,
}

// request is a parsed name in one of our domains.
type request struct {
	form    form
	dc      string // as sent; empty for the local datacenter
	span    span   // set if dc stands for several datacenters
	service string
	tag     string // empty for any; may have several labels, see tagMatcher
	srvOnly bool   // _NAME._tcp.DOMAIN, which has no address records
	// noAlias is set for _NAME._tcp.service and _NAME._TAG.service. They never have a CNAME, because a resolver that
	// cached it would look for their SRV records at its target (RFC 2181 section 10.1).
	noAlias bool
	node    string
	query   string // name or id of a prepared query
	addr    netip.Addr
	second  netip.Addr // the IPv6 address, if the name has one of each family
	// label is the part left of _NAME._tcp (formInstance), of _dns-sd._udp (formBrowse) or of query (formPrepared).
	label string
	stem  string // formPrepared: the part left of a final _ANY label
}

// belowKeyword reports whether the name is a subject below service, node, addr or query. Only the catalog has those.
func (r request) belowKeyword() bool {
	return r.form == formService && !r.srvOnly || r.form == formNode || r.form == formAddr || r.form == formPrepared
}

// parseName parses the labels of a name below its zone's origin.
func parseName(labels []string) request {
	dotted := false
	for i, l := range labels {
		dot := strings.IndexByte(l, '.') >= 0
		if l == "" || dot && i > 0 {
			return request{} // once labels are joined, a dot inside one would look like a separator
		}
		dotted = dotted || dot
	}
	r := parseForm(labels)
	if dotted && r.form != formInstance {
		return request{}
	}
	return r
}

// parseForm parses labels of which only the first may contain a dot.
func parseForm(labels []string) request {
	switch {
	case len(labels) == 0:
		return request{form: formApex}
	case len(labels) == 1 && catalog.EqualFold(labels[0], serverLabel):
		return request{form: formNameServer}
	}
	for k := len(labels) - 1; k >= 0; k-- {
		f, ok := keywords[catalog.Fold(labels[k])]
		if !ok {
			continue
		}
		return withDatacenter(parseSubject(f, labels[:k]), labels[k+1:])
	}
	return parseShort(labels)
}

// parseShort parses names without a keyword: datacenters, the short SRV form and DNS-SD names.
func parseShort(labels []string) request {
	under := func(i int) bool { return i < len(labels) && labels[i][0] == '_' }
	for i := range min(len(labels), 2) {
		if under(i) && under(i+1) && catalog.EqualFold(labels[i], "_dns-sd") && catalog.EqualFold(labels[i+1], "_udp") {
			return withDatacenter(parseBrowse(labels[:i]), labels[i+2:])
		}
	}
	switch {
	case under(1) && under(2):
		r := rfc2782(labels[1], labels[2])
		r.form, r.label = formInstance, labels[0]
		return withDatacenter(r, labels[3:])
	case under(0) && under(1):
		r := rfc2782(labels[0], labels[1])
		r.srvOnly = true
		return withDatacenter(r, labels[2:])
	case under(0):
		return withDatacenter(request{form: formNonTerminal}, labels[1:])
	case len(labels) == 1 && catalog.EqualFold(labels[0], "dc"):
		return request{form: formNonTerminal}
	case len(labels) == 1 && catalog.EqualFold(labels[0], spanLabel):
		return request{form: formNonTerminal, dc: labels[0], span: spanParent}
	}
	return withDatacenter(request{form: formNonTerminal}, labels)
}

// parseSubject parses the labels left of a keyword.
func parseSubject(f form, labels []string) request {
	n := len(labels)
	if n == 0 && f != formMesh {
		return request{form: formNonTerminal}
	}
	switch f {
	case formService:
		if n == 2 && labels[0][0] == '_' && labels[1][0] == '_' {
			r := rfc2782(labels[0], labels[1])
			r.noAlias = true
			return r
		}
		return request{form: f, service: labels[n-1], tag: strings.Join(labels[:n-1], ".")}
	case formNode:
		return request{form: f, node: strings.Join(labels, ".")}
	case formAddr:
		if a, second, ok := parseTarget(labels[0]); ok && n == 1 {
			return request{form: f, addr: a, second: second}
		}
		return request{}
	case formPrepared:
		return preparedQuery(labels, strings.Join(labels, "."))
	}
	return request{form: f}
}

// rfc2782 parses _NAME._tcp and _NAME._TAG.
func rfc2782(name, proto string) request {
	r := request{form: formService, service: name[1:]}
	if !catalog.EqualFold(proto, "_tcp") {
		r.tag = proto[1:]
	}
	return r
}

// withDatacenter parses the labels right of a form: none, DC, DC.dc, or those of a [span].
func withDatacenter(r request, labels []string) request {
	switch {
	case len(labels) == 0:
	case len(labels) == 1, len(labels) == 2 && catalog.EqualFold(labels[1], "dc"):
		r.dc = labels[0]
	case len(labels) == 2 && catalog.EqualFold(labels[1], spanLabel):
		return withSpan(r, labels[0])
	default:
		return request{}
	}
	return r
}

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
