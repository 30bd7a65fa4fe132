package dns

import (
	"math"
	"math/rand/v2"
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/state"
)

// Plain makes zones that any DNS server can hold a copy of: every name with all of its records, whoever asks. The records are
// those that a [Resolver] answers with.
type Plain struct {
	r        *Resolver
	networks map[*zone]netip.Prefix // of the reverse zones
	fixed    map[*zone][]dns.RR     // configured records
}

// NewPlain returns what makes the zones of a configuration.
func NewPlain(cfg Config) (*Plain, error) {
	// What depends on the client, on this agent or on the size of a message is no part of a zone.
	cfg.ARecordLimit, cfg.UDPAnswerLimit, cfg.PreferLocal, cfg.SortByRTT, cfg.EnableAdditionalNodeMetaTXT = 0, 0, false, false, false
	r, err := NewResolver(cfg)
	if err != nil {
		return nil, err
	}
	p := &Plain{r: r, networks: map[*zone]netip.Prefix{}, fixed: map[*zone][]dns.RR{}}
	for _, z := range r.zones {
		for _, n := range cfg.ReverseNetworks {
			if z.reverse && reverseOrigin(n) == z.origin {
				p.networks[z] = n
			}
		}
	}
	records, _ := cfg.statics(cfg.domains())
	for _, s := range records {
		for _, z := range r.zones {
			if z.origin == s.zone.origin {
				rr := dns.Copy(s.rr)
				rr.Header().Name = catalog.Fold(rr.Header().Name)
				p.fixed[z] = append(p.fixed[z], rr)
			}
		}
	}
	return p, nil
}

// Zone returns the zone of an origin, nil if that is not one of ours.
func (p *Plain) Zone(origin string) *PlainZone {
	for _, z := range p.r.zones {
		if z.origin == catalog.Fold(dns.Fqdn(origin)) {
			return &PlainZone{Plain: p, zone: z}
		}
	}
	return nil
}

// Origins returns the names of all zones.
func (p *Plain) Origins() []string {
	out := make([]string, len(p.r.zones))
	for i, z := range p.r.zones {
		out[i] = z.origin
	}
	return out
}

// PlainZone is one of the zones of a [Plain].
type PlainZone struct {
	*Plain
	zone *zone
}

// SOA returns the zone's SOA record with a serial.
func (z *PlainZone) SOA(serial uint32) *dns.SOA {
	return z.at(nil, &View{Serial: serial, Told: true}).soa()
}

// at returns a lookup in the zone. It takes all records in the order of the catalog.
func (z *PlainZone) at(s *state.Snapshot, v *View) *lookup {
	l := &lookup{
		Resolver: z.r, view: *v, snap: reads{snap: s, watch: &watch{}}, dc: z.r.cfg.Datacenter, rng: rand.New(global{}),
		zone: z.zone, name: z.zone.origin, origin: z.zone.origin, domain: z.zone.origin, bare: true,
	}
	l.view.Snapshot, l.view.Ready = s, true
	if z.zone.reverse {
		l.domain = z.r.zones[0].origin
	}
	return l
}

// plainer emits the records of one zone as of one version of the catalog.
type plainer struct {
	*lookup
	in   netip.Prefix // of a reverse zone
	emit func(dns.RR) bool
	done bool // emit wants no more
	// addressed has the HEX.addr names that were emitted, nil while they are not wanted.
	addressed map[string]struct{}
	suffix    string // of HEX.addr names
}

func (z *PlainZone) plainer(s *state.Snapshot, emit func(dns.RR) bool) *plainer {
	l := z.at(s, &View{})
	return &plainer{lookup: l, in: z.networks[z.zone], emit: emit, addressed: map[string]struct{}{}, suffix: ".addr." + catalog.Fold(l.dc) + "." + l.origin}
}

// Records calls emit for each record but the SOA, until it returns false. It may write to the record, and must not keep it.
func (z *PlainZone) Records(s *state.Snapshot, emit func(dns.RR) bool) {
	p := z.plainer(s, emit)
	p.ofApex()
	p.ofWritten(nil)
	if z.zone.reverse {
		p.ofAddresses()
		return
	}
	p.put(z.fixed[z.zone]...)
	names, _ := s.ServiceNames(math.MaxInt)
	for _, name := range names {
		p.ofService(name)
	}
	nodes, _ := s.Nodes()
	for _, n := range nodes {
		p.ofNode(n)
	}
}

func (p *plainer) put(records ...dns.RR) {
	for _, rr := range records {
		if p.done {
			return
		}
		p.done = !p.emit(rr)
	}
}

// ofApex emits the NS records, and in a domain the addresses of the SOA record's MNAME.
func (p *plainer) ofApex() {
	live, ns, _ := p.nameServers()
	p.put(ns...)
	if p.zone.reverse {
		return
	}
	p.name = under(serverLabel, p.origin)
	for _, t := range []uint16{dns.TypeA, dns.TypeAAAA} {
		for _, rr := range p.nameServer(t).Answer {
			if rr.Header().Rrtype == t && rr.Header().Name == p.name {
				p.put(rr)
			}
		}
	}
	for _, c := range live {
		p.ofTarget(c)
	}
}

// ofTarget emits the addresses of a HEX.addr name, if SRV or NS records give that for an instance.
func (p *plainer) ofTarget(c candidate) {
	name := catalog.Fold(p.target(c.Node, c.at))
	if !strings.HasSuffix(name, p.suffix) {
		return
	}
	if _, known := p.addressed[name]; known {
		return
	}
	p.addressed[name] = struct{}{}
	for _, a := range c.at.all() {
		p.put(addressRecord(name, a, p.nodeTTL))
	}
}

// ofNode emits the records of a node, below the domain and below its datacenter.
func (p *plainer) ofNode(n *catalog.Node) {
	labels := strings.Split(catalog.Fold(n.Name), ".")
	for _, name := range p.owners(labels, "node", request{form: formNode, node: n.Name}) {
		at := nodeAddresses(n)
		if at.host != "" {
			if !catalog.EqualFold(at.host, name) {
				p.put(&dns.CNAME{Hdr: header(name, dns.TypeCNAME, p.nodeTTL), Target: at.host})
				continue
			}
			at = addresses{}
		}
		for _, a := range at.all() {
			p.put(addressRecord(name, a, p.nodeTTL))
		}
		p.put(metaTXT(name, n.Meta, p.nodeTTL, everyKey)...)
	}
}

// owners returns the names of labels below a keyword, without and with the datacenter. Names are left out that DNS cannot carry,
// that mean something else, or that configured records answer for.
func (p *plainer) owners(labels []string, keyword string, want request) []string {
	var out []string
	dc := catalog.Fold(p.dc)
	for _, tail := range [][]string{{keyword}, {keyword, dc}} {
		if keyword == "" {
			tail = tail[1:]
		}
		all := append(append([]string(nil), labels...), tail...)
		read := parseName(all)
		if read.dc != "" {
			want.dc = dc
		}
		if !same(read, want) {
			continue
		}
		if records, _ := p.zone.static.at(all); len(records) > 0 {
			continue
		}
		var b strings.Builder
		for _, l := range all {
			b.WriteString(escapeLabel(l))
			b.WriteByte('.')
		}
		name := b.String() + p.origin
		if _, ok := dns.IsDomainName(name); ok && labels[0] != "*" {
			out = append(out, name)
		}
	}
	return out
}

// same reports whether a name means what it was made of.
func same(read, want request) bool {
	return read.form == want.form && catalog.EqualFold(read.dc, want.dc) && catalog.EqualFold(read.service, want.service) &&
		catalog.EqualFold(read.tag, want.tag) && catalog.EqualFold(read.node, want.node)
}

// Origin is the name of the zone.
func (z *PlainZone) Origin() string { return z.zone.origin }
