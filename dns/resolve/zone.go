package resolve

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/dns/dnssec"
	"muster/dns/internal/wire"
)

// Source supplies the catalog to answer from. View is called for every query or batch, from many goroutines, and must
// not block.
type Source interface{ View() View }

// Datacenters supplies the catalogs of other datacenters. Its methods are called from many goroutines.
type Datacenters interface {
	// DNSView returns this agent's view of another datacenter, or false if it is unknown. Names are case-insensitive.
	DNSView(dc string) (View, bool)
	// Standings returns the list of the other datacenters. The pointer changes only with the list.
	Standings() *Standings
}

// View is the catalog as an agent knows it at one moment.
type View struct {
	// Snapshot may be nil while Ready is false.
	Snapshot *state.Snapshot
	// Ready is false until the catalog has been loaded for the first time.
	Ready bool
	// Age is the time since the view was last known to be current. It is 0 on a leader.
	Age time.Duration
	// Stopped is set on a remote view if prepared queries must not fail over to that datacenter.
	Stopped bool
	// Remote has the other datacenters. It may be nil.
	Remote Datacenters
	// Access holds the DNS token's permissions in all datacenters. It is nil if ACLs are off. It is ignored in remote
	// views.
	Access *Access
	// Signing holds the DNSSEC keys, and is nil if DNSSEC is off. The pointer changes only with the keys.
	Signing *dnssec.Keys
	// OutOfReach holds the local nodes that this agent cannot reach, and is nil if there are none. The value changes only
	// with the nodes.
	OutOfReach NodeSet
	// Node is the name of this agent's node.
	Node string
	// Serial overrides the snapshot's zone serial if HasSerial is set.
	Serial    uint32
	HasSerial bool
}

// ZoneSerial returns the SOA serial. Until all servers track zone changes, it is the catalog index, which moves with
// every write.
func (v *View) ZoneSerial() uint32 {
	if v.HasSerial {
		return v.Serial
	}
	if serial, ok := v.Snapshot.ZoneSerial(); ok {
		return serial
	}
	return uint32(v.Snapshot.Index)
}

// knows reports whether a remote datacenter has this name.
func (v View) knows(dc string) bool {
	if v.Remote == nil {
		return false
	}
	_, known := v.Remote.DNSView(dc)
	return known
}

// zone is a subtree of names this server is authoritative for.
type zone struct {
	origin  string // lower case, fully qualified
	labels  []string
	wire    string // the origin in wire format
	reverse bool   // holds PTR records rather than services and nodes
	static  statics

	designated bool // resolver.arpa
}

func newZone(origin string, reverse bool) *zone {
	z := &zone{origin: origin, reverse: reverse, static: statics{}}
	for _, l := range splitName(origin) {
		z.labels = append(z.labels, l.text)
	}
	z.wire = staticKey(z.labels) + "\x00"
	return z
}

// originOf returns a domain in lower case with a final dot.
func originOf(domain string) string {
	return catalog.Fold(strings.TrimSuffix(domain, ".")) + "."
}

// contains reports whether a name is at or below the zone's origin.
func (z *zone) contains(name []label) bool {
	off := len(name) - len(z.labels)
	if off < 0 {
		return false
	}
	for i := len(z.labels) - 1; i >= 0; i-- {
		if !catalog.EqualFold(name[off+i].text, z.labels[i]) {
			return false
		}
	}
	return true
}

// zoneOf returns the zone with the longest origin that contains a name, or nil.
func (r *Resolver) zoneOf(name []label) *zone { return zoneAmong(r.zones, name) }

func zoneAmong(zones []*zone, name []label) *zone {
	var best *zone
	for _, z := range zones {
		if z.contains(name) && (best == nil || len(z.labels) > len(best.labels)) {
			best = z
		}
	}
	return best
}

// Zones returns the fully qualified names of the configured zones. DNSSEC signs all of them.
func (c *Config) Zones() []string {
	var out []string
	for _, z := range c.domains() {
		out = append(out, z.origin)
	}
	for _, n := range c.ReverseNetworks {
		out = append(out, reverseOrigin(n))
	}
	return out
}

// isApexType reports whether the server always generates this type at the apex, whatever records are configured there.
func isApexType(qtype uint16) bool {
	return qtype == dns.TypeSOA || qtype == dns.TypeNS || qtype == dns.TypeDNSKEY || qtype == dns.TypeANY
}

// apex answers for a zone's origin.
func (l *lookup) apex(qtype uint16) (a Answer) {
	live, ns, glue := l.nameServers()
	if l.trace != nil {
		defer func() { l.recordVerdicts(live, a.Answer, qtype) }()
	}
	switch qtype {
	case dns.TypeSOA:
		return Answer{Authoritative: true, Answer: []dns.RR{l.soa()}, Ns: ns, Extra: glue}
	case dns.TypeNS:
		a = l.found(ns, NoSuchType)
		a.Extra = glue
		return a
	case dns.TypeDNSKEY:
		if s := l.view.Signing; s != nil && slices.Contains(l.zones, l.zone) {
			return Answer{Authoritative: true, Answer: s.Records(l.origin), indivisible: true}
		}
	case dns.TypeANY:
		records := []dns.RR{l.soa()}
		if !l.udp {
			records = append(records, ns...)
		}
		return l.found(records, NoSuchType)
	}
	return l.nodata(Reason{Kind: NoSuchType})
}

// servers returns the name servers: those of the best [health.ServerRank] among the servers with an address.
func (l *lookup) servers(tally *Tally) []candidate {
	entries := l.forExplanation(l.snap.Servers())
	best := health.ServerDown
	for i := range entries {
		if e := &entries[i]; len(instanceAddresses(e, l.name).all()) > 0 {
			best = min(best, health.RankServer(e.Checks))
		}
	}
	var out []candidate
	for i := range entries {
		e := &entries[i]
		is := health.Of(e.Instance, e.Checks, nil)
		verdict := health.Alone(is, health.Settings{})
		if !verdict.In() && health.RankServer(e.Checks) == best {
			verdict = health.LastServer
		}
		tally.add(is)
		switch at, seen := instanceAddresses(e, l.name), l.step.considerEntry(e, is, verdict, l.name); {
		case !verdict.In():
		case len(at.all()) > 0:
			out = append(out, candidate{Entry: e, at: at, seen: seen})
		default:
			seen.setVerdict(NoAddress)
		}
	}
	return out
}

// nameServers returns the name servers, the zone's NS records, and their glue.
func (l *lookup) nameServers() (live []candidate, ns, addrs []dns.RR) {
	l.step.ttl(l.nodeTTL, nodeTTLKey)
	g := glue{lookup: l, ttl: l.nodeTTL, seen: map[string]bool{}}
	live = l.servers(new(Tally))
	l.rng.Shuffle(len(live), func(i, j int) { live[i], live[j] = live[j], live[i] })
	for _, c := range live {
		target := l.target(c.Node, c.at)
		if g.add(target, c) {
			ns = append(ns, &dns.NS{Hdr: header(l.origin, dns.TypeNS, l.nodeTTL), Ns: target})
		}
	}
	for _, name := range l.cfg.Transfer.NameServers {
		name, known := originOf(name), len(g.records)
		g.addHostOnce(name)
		if l.zoneOf(splitName(name)) == nil || len(g.records) > known { // skip a name in our zones that does not resolve
			ns = append(ns, &dns.NS{Hdr: header(l.origin, dns.TypeNS, l.nodeTTL), Ns: name})
		}
	}
	return live, ns, g.records
}

// nameServer answers ns.DOMAIN, the SOA's MNAME, with the addresses of the name servers.
func (l *lookup) nameServer(qtype uint16) Answer {
	var tally Tally
	live := l.servers(&tally)
	if len(live) == 0 {
		if tally.Total() == 0 {
			return l.nodata(Reason{Kind: UnknownService, Subject: catalog.ServersService})
		}
		return l.nodata(Reason{Kind: Unhealthy, Tally: tally})
	}
	for i := range live {
		live[i].weight = 1
	}
	l.step.ttl(l.nodeTTL, nodeTTLKey)
	a := l.addressAnswer(live, l.nodeTTL, qtype)
	l.recordVerdicts(live, a.Answer, qtype)
	return a
}

const (
	// designatedOrigin is the zone in which a resolver advertises its encrypted transports (RFC 9462). It is never
	// forwarded, because a recursor's answer would send clients to that recursor.
	designatedOrigin = "resolver.arpa."
	// designatedLabel is the only name in that zone with records.
	designatedLabel = "_dns"
	// httpsTemplate is the path of DNS over HTTPS as a URI template (RFC 9461 section 5).
	httpsTemplate = wire.DoHPath + "{?dns}"
)

// designatedZone returns resolver.arpa, which has no services or nodes.
func designatedZone() *zone {
	z := newZone(designatedOrigin, true)
	z.designated = true
	return z
}

// designated answers names in resolver.arpa.
func (l *lookup) designated(below []string, qtype uint16) Answer {
	switch {
	case len(below) == 0 && (qtype == dns.TypeSOA || qtype == dns.TypeNS):
		l.step.read(request{form: formApex})
		return l.apex(qtype)
	case len(below) == 0:
		l.step.read(request{form: formNonTerminal})
		return l.nodata(Reason{Kind: EmptyNonTerminal})
	case len(below) > 1 || !catalog.EqualFold(below[0], designatedLabel):
		l.step.read(request{})
		return l.nxdomain(Reason{Kind: NotDesignated})
	}
	l.step.readAs(Reading{Form: "encrypted DNS of this agent"})
	n := l.snap.Node(l.cfg.Node)
	if n == nil || qtype != dns.TypeSVCB && qtype != dns.TypeANY {
		return l.nodata(Reason{Kind: NoSuchType})
	}
	at := nodeAddresses(n)
	target := l.target(n, at)
	if target == "" {
		return l.nodata(Reason{Kind: NoSuchType})
	}
	var records []dns.RR
	for _, way := range []struct {
		addrs []string
		alpn  string
		path  string
	}{{l.cfg.TLSAddrs, "dot", ""}, {l.cfg.HTTPSAddrs, "h2", httpsTemplate}, {l.cfg.QUICAddrs, "doq", ""}} {
		port := firstPort(way.addrs)
		if port == 0 {
			continue
		}
		s := &dns.SVCB{Hdr: header(l.name, dns.TypeSVCB, l.nodeTTL), Priority: uint16(len(records) + 1), Target: target}
		s.Value = append(s.Value, &dns.SVCBAlpn{Alpn: []string{way.alpn}}, &dns.SVCBPort{Port: port})
		if way.path != "" {
			s.Value = append(s.Value, &dns.SVCBDoHPath{Template: way.path})
		}
		records = append(records, s)
	}
	a := l.found(records, NoSuchType)
	if len(records) > 0 {
		g := glue{lookup: l, ttl: l.nodeTTL, seen: map[string]bool{}}
		g.add(target, candidate{at: at})
		a.Extra = g.records
	}
	return a
}

// firstPort returns the port of the first address; all have the same. It is 0 if there is no address or no fixed port.
func firstPort(addrs []string) uint16 {
	if len(addrs) == 0 {
		return 0
	}
	return netip.MustParseAddrPort(addrs[0]).Port() // validated
}

func header(owner string, rrtype uint16, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: owner, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttl}
}

// under joins one or more labels and an origin.
func under(label, origin string) string { return label + "." + origin }

// typeOf returns A or AAAA, by the address's family.
func typeOf(a netip.Addr) uint16 {
	if a.Is4() {
		return dns.TypeA
	}
	return dns.TypeAAAA
}

// addressRecord returns an A or AAAA record, by the address's family.
func addressRecord(owner string, a netip.Addr, ttl uint32) dns.RR {
	if a.Is4() {
		return &dns.A{Hdr: header(owner, dns.TypeA, ttl), A: a.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(owner, dns.TypeAAAA, ttl), AAAA: a.AsSlice()}
}

// unifyTTL sets all TTLs of an RRset to the lowest one (RFC 2181 section 5.2).
func unifyTTL(set []dns.RR) {
	lowest := uint32(wire.MaxTTL)
	for _, rr := range set {
		lowest = min(lowest, rr.Header().Ttl)
	}
	for _, rr := range set {
		rr.Header().Ttl = lowest
	}
}
