package resolve

import (
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/health"
)

// Names of tagged addresses that DNS reads.
const (
	lanIPv4 = "lan_ipv4"
	lanIPv6 = "lan_ipv6"
)

// addresses holds the addresses of an instance or a node.
type addresses struct {
	v4, v6 netip.Addr
	// host is a fully qualified name, set only when neither v4 nor v6 is.
	host string
	// own is set if the addresses are the instance's and not its node's.
	own bool
	// primary is used for HEX.addr targets. It has the family of the registered address; otherwise IPv4 comes first.
	primary netip.Addr
	// datacenter names the datacenter in targets, if an answer covers several. Otherwise it is that of the lookup.
	datacenter string
}

// of returns the address for a record type. It is invalid if there is none.
func (a addresses) of(qtype uint16) netip.Addr {
	switch qtype {
	case dns.TypeA:
		return a.v4
	case dns.TypeAAAA:
		return a.v6
	}
	return netip.Addr{}
}

// all returns the IP addresses that are set.
func (a addresses) all() []netip.Addr {
	var out []netip.Addr
	for _, ip := range []netip.Addr{a.v4, a.v6} {
		if ip.IsValid() {
			out = append(out, ip)
		}
	}
	return out
}

func (a addresses) none() bool { return !a.v4.IsValid() && !a.v6.IsValid() && a.host == "" }

// addressesFrom parses an address field. Tagged addresses override it.
func addressesFrom(address, tagged4, tagged6 string) addresses {
	var a addresses
	main := parseIP(address)
	switch {
	case main.Is4():
		a.v4 = main
	case main.Is6():
		a.v6 = main
	}
	if tagged4 != address { // agents register both
		if ip := parseIP(tagged4); ip.Is4() {
			a.v4 = ip
		}
	}
	if ip := parseIP(tagged6); ip.Is6() {
		a.v6 = ip
	}
	a.primary = a.v4
	if main.Is6() || !a.v4.IsValid() {
		a.primary = a.v6
	}
	if !a.primary.IsValid() && address != "" && catalog.ValidHostName(address) == nil && !catalog.MistypedIP(address) {
		a.host = dns.Fqdn(address)
	}
	return a
}

// parseIP returns an invalid address if s is not an address that DNS can carry.
func parseIP(s string) netip.Addr {
	if s == "" {
		return netip.Addr{} // a parse error would allocate
	}
	a, err := netip.ParseAddr(s)
	if err != nil || a.Zone() != "" {
		return netip.Addr{}
	}
	return a.Unmap()
}

func nodeAddresses(n *catalog.Node) addresses {
	return addressesFrom(n.Address, n.TaggedAddresses[lanIPv4], n.TaggedAddresses[lanIPv6])
}

// instanceAddresses returns the instance's own addresses, or else its node's. A host name that equals the query name
// would be a loop, so the node's addresses are used then too.
func instanceAddresses(e *catalog.Entry, asked string) addresses {
	i := e.Instance
	address := i.Address
	if n := len(address); (n == len(asked) || n+1 == len(asked)) && catalog.EqualFold(dns.Fqdn(address), asked) { // Fqdn allocates
		address = ""
	}
	own := addressesFrom(address, i.TaggedAddresses[lanIPv4].Address, i.TaggedAddresses[lanIPv6].Address)
	own.own = true
	if address != "" {
		return own // empty if the address is unusable; the node's would be a wrong answer
	}
	node := nodeAddresses(e.Node)
	if own.none() {
		return node
	}
	// The instance has only tagged addresses. The node supplies the other family.
	if !own.v4.IsValid() {
		own.v4 = node.v4
	}
	if !own.v6.IsValid() {
		own.v6 = node.v6
	}
	return own
}

// node answers a node's name. Health does not matter, because the name identifies a machine and not a service.
func (l *lookup) node(name string, qtype uint16) (a Answer) {
	n := l.snap.Node(name)
	if n == nil {
		if l.snap.HasNodeBelow(name) {
			return l.nodata(Reason{Kind: EmptyNonTerminal})
		}
		return l.nxdomain(Reason{Kind: UnknownNode, Subject: name})
	}
	at := nodeAddresses(n)
	if l.trace != nil {
		seen := l.considerNode(n, l.nodeTTL)
		defer func() {
			l.recordVerdicts([]candidate{{Entry: &catalog.Entry{Node: n}, at: at, seen: seen}}, a.Answer, qtype)
		}()
	}
	if catalog.EqualFold(at.host, l.name) {
		at = addresses{}
	}
	if at.host != "" {
		return l.alias(at.host, l.nodeTTL, qtype)
	}
	meta := metaTXT(l.name, n.Meta, l.nodeTTL, everyKey)
	switch qtype {
	case dns.TypeA, dns.TypeAAAA:
		a = l.addressesAt(at, qtype)
	case dns.TypeTXT:
		return l.found(meta, NoSuchType)
	case dns.TypeANY:
		return l.anyOfNode(at, meta)
	default:
		return l.nodata(Reason{Kind: NoSuchType})
	}
	if l.cfg.EnableAdditionalNodeMetaTXT {
		a.Extra = append(a.Extra, meta...)
	}
	return a
}

// addressesAt answers an A or AAAA query with the one address of that family.
func (l *lookup) addressesAt(at addresses, qtype uint16) Answer {
	if ip := at.of(qtype); ip.IsValid() {
		return l.found([]dns.RR{addressRecord(l.name, ip, l.nodeTTL)}, NoSuchType)
	}
	if at.none() {
		return l.nodata(Reason{Kind: NoSuchType})
	}
	return l.nodata(Reason{Kind: WrongFamily})
}

// anyOfNode answers ANY with all records over TCP, and with one RRset over UDP.
func (l *lookup) anyOfNode(at addresses, meta []dns.RR) Answer {
	var records []dns.RR
	for _, ip := range at.all() {
		records = append(records, addressRecord(l.name, ip, l.nodeTTL))
	}
	switch {
	case !l.udp:
		records = append(records, meta...)
	case len(records) > 0:
		records = records[:1] // one address is a whole RRset
	default:
		records = meta
	}
	return l.found(records, NoSuchType)
}

// hasAddress reports whether a node or an instance has the address, healthy or not.
func hasAddress(s reader, a netip.Addr) bool {
	return len(s.NodesAt(a)) > 0 || len(s.InstancesAt(a)) > 0
}

// hostPrefix returns the prefix of a single address. Outside the configured networks, we are authoritative only for
// that.
func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// reverse answers a name in a reverse zone.
func (l *lookup) reverse(labels []label, apex bool, qtype uint16) Answer {
	if apex && (qtype == dns.TypeSOA || qtype == dns.TypeNS || qtype == dns.TypeDNSKEY) {
		l.step.read(request{form: formApex})
		return l.apex(qtype)
	}
	addr, whole := reverseAddr(labels)
	a, below, ok := l.dynamicAnswer(l.zone.dynamicName(labels), func() string {
		if whole && hasAddress(l.snap, addr) {
			return "a node or service at " + addr.String()
		}
		return ""
	}, qtype)
	switch {
	case ok:
		return a
	case below && !whole:
		return l.nodata(Reason{Kind: EmptyNonTerminal})
	}
	if !whole {
		l.step.read(request{})
		if isPartialReverse(labels) {
			l.step.read(request{form: formNonTerminal})
			return l.nodata(Reason{Kind: EmptyNonTerminal})
		}
		return l.nxdomain(Reason{Kind: BadName})
	}
	l.step.readAs(Reading{Form: "reverse name of address", Address: addr.String()})
	var tally Tally
	records := l.pointers(addr, &tally)
	switch {
	case len(records) == 0:
		l.snap.denyAddress()
		return l.nxdomain(Reason{Kind: UnknownAddress, Tally: tally})
	case qtype != dns.TypePTR && qtype != dns.TypeANY:
		return l.nodata(Reason{Kind: NoSuchType})
	}
	return l.found(records, NoSuchType)
}

// isPartialReverse reports whether a name can be an ancestor of complete reverse names.
func isPartialReverse(labels []label) bool {
	labels = slices.Clone(labels)
	full := 4 + 2
	if catalog.EqualFold(labels[len(labels)-2].text, "ip6") {
		full = 32 + 2
	}
	for len(labels) < full {
		labels = slices.Insert(labels, 0, label{text: "0"})
	}
	_, ok := reverseAddr(labels)
	return ok
}

// pointers returns the PTR records of an address: the nodes that have it, or else the services with a healthy instance
// that was registered with it.
//
// Programs take the first record as the host's name, and caches shuffle the records. So if services stood beside a
// node, logs and access rules would see another name for the host in each lookup.
func (l *lookup) pointers(a netip.Addr, tally *Tally) []dns.RR {
	var out []dns.RR
	have := map[string]bool{}
	add := func(label, kind string, ttl uint32, seen *Considered) {
		name := under(label+"."+kind+"."+l.cfg.Datacenter, l.domain)
		if !validName(name) {
			return
		}
		seen.setVerdict(Answered)
		if have[catalog.Fold(name)] {
			return
		}
		have[catalog.Fold(name)] = true
		out = append(out, &dns.PTR{Hdr: header(l.name, dns.TypePTR, ttl), Ptr: name})
	}
	for _, n := range l.snap.NodesAt(a) {
		seen := l.considerNode(n, l.nodeTTL)
		if catalog.ValidNodeName(n.Name) == nil {
			add(n.Name, "node", l.nodeTTL, seen)
		}
	}
	if len(out) > 0 && !l.servicesBesideNodes {
		return out
	}

	tally.OnlyPassing = l.cfg.OnlyPassing
	for _, e := range l.forExplanation(l.snap.EntriesAt(a)) {
		i := e.Instance
		is := health.Of(i, e.Checks, nil)
		verdict := health.Alone(is, health.Settings{OnlyPassing: l.cfg.OnlyPassing})
		tally.add(is)
		if seen := l.step.considerEntry(&e, is, verdict, l.name); verdict.In() && catalog.ValidServiceName(i.Name) == nil {
			add(i.Name, "service", l.serviceTTL(i.Name, []candidate{{Entry: &catalog.Entry{Instance: i}}}), seen)
		}
	}
	unifyTTL(out)
	return out
}
