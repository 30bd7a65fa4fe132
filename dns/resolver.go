package dns

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/balance"
)

// Question is what a resolver is asked, class IN understood.
type Question struct {
	Name string // fully qualified, in presentation form, spelled as asked
	Type uint16
	UDP  bool // asked over UDP: ANY gets one RRset (RFC 8482)
	// NoEDNS tells of a question over UDP that it came without EDNS: Config.UDPAnswerLimit applies.
	NoEDNS bool
	// Client is who asks, or on whose behalf; answers that begin near it depend on it. Invalid: not known.
	Client netip.Addr

	unwritten bool         // without the records of dynamic updates
	turn      balance.Turn // whose choice of records it is when a limit leaves some out; 0: nobody's
	settled   bool         // not all records will fit: they are to stand in the order of that choice
	signed    bool         // the answer will be signed: all clients get the same choice
}

// Answer is what a resolver says and why. The records are the caller's.
type Answer struct {
	Rcode         int
	Authoritative bool
	Answer        []dns.RR
	Ns            []dns.RR
	Extra         []dns.RR
	Reason        Reason
	// Stale marks an answer from a view older than Config.StaleAfter.
	Stale bool
	// Copy is what the answer comes from if it is from another datacenter.
	Copy Copy
	// Outside is the target of the answer's last CNAME when it lies in no zone of
	// ours; whoever may ask recursors goes on from there with the type asked.
	Outside string
	// Personal marks an answer that depends on Question.Client.
	Personal bool
	// Cut and Validated are what a recursor says of its answer: that some of it is missing, and that its
	// signatures are good. Both are never so of our own.
	Cut, Validated bool

	signed bool // its record sets go whole or not at all
	crowd  int  // how many instances it was made of, if it is one about a service
}

// Resolver answers questions from views of the catalog. It is immutable, has no
// clock and does no I/O: the same question, view and random numbers give the same answer.
type Resolver struct {
	cfg      Config
	zones    []*zone
	private  []*zone // zones that nobody else can answer for, see [privateZones] and [designatedZone]
	ttls     ttls
	nodeTTL  uint32
	maxAge   time.Duration
	maxAgeOf map[string]time.Duration // in place of maxAge for questions about other datacenters, by folded name
	metaKeys []string
}

// NewResolver makes the resolver of a configuration, which it validates and keeps:
// the caller must not change its slices afterwards.
func NewResolver(cfg Config) (*Resolver, error) {
	if err := cfg.Validate().Err(); err != nil {
		return nil, err
	}
	r := &Resolver{
		cfg: cfg, ttls: newTTLs(cfg.ServiceTTL), nodeTTL: seconds(cfg.NodeTTL),
		maxAge: max(cfg.MaxStale, cfg.StaleAfter), metaKeys: cfg.ServiceMetaTXT,
	}
	if !cfg.AllowStale {
		r.maxAge = cfg.StaleAfter
	}
	r.maxAgeOf = make(map[string]time.Duration, len(cfg.MaxStaleOf))
	for dc, age := range cfg.MaxStaleOf {
		if !cfg.AllowStale {
			age = min(age, r.maxAge)
		}
		r.maxAgeOf[catalog.Fold(dc)] = age
	}
	r.zones = cfg.domains()
	records, _ := cfg.statics(r.zones)
	for _, s := range records {
		s.zone.static.add(s.labels, s.rr)
	}
	for _, n := range cfg.ReverseNetworks {
		r.zones = append(r.zones, newZone(reverseOrigin(n), true))
	}
	if len(cfg.Recursors) == 0 {
		r.private = privateZones()
	}
	r.private = append(r.private, designatedZone())
	return r, nil
}

// Resolve answers a question from a view. It is safe for concurrent use when rng is.
func (r *Resolver) Resolve(q Question, v View, rng *rand.Rand) Answer {
	return r.resolve(q, v, rng, nil, nil)
}

// Subset restricts a lookup to some instances of one service. The zero value restricts nothing.
type Subset struct {
	Service string
	Entries []catalog.Entry
}

// ResolveTracked is Resolve for an answer that will be cached. It also returns what the answer depends on. Where Resolve
// would select and shuffle records, the answer has all of them, and Dependencies.Draws says how to select.
func (r *Resolver) ResolveTracked(q Question, v View, rng *rand.Rand, only Subset) (Answer, *watch) {
	deps := &watch{service: only.Service, only: only.Entries}
	return r.resolve(q, v, rng, nil, deps), deps
}

// resolve is Resolve; a trace that is not nil is told of every step, a watch of all that was read.
func (r *Resolver) resolve(q Question, v View, rng *rand.Rand, t *trace, w *watch) Answer {
	labels := splitName(q.Name)
	z := r.zoneOf(labels)
	addr, reverse := reverseAddr(labels)
	var private *zone
	if z == nil {
		if private = zoneAmong(r.private, labels); private == nil && !reverse {
			return notInZone()
		}
	}
	if !v.Ready {
		return failed(NotReady)
	}
	if v.Age > r.maxAge {
		return failed(TooStale)
	}
	seen := reads{v.Snapshot, w, newGate(v.Access), false}
	switch {
	case z != nil:
	case reverse && known(seen, addr):
		z = newZone(reverseOrigin(hostPrefix(addr)), true)
	case private != nil:
		z = private
	default:
		return notInZone()
	}
	l := &lookup{Resolver: r, view: v, snap: seen, dc: r.cfg.Datacenter, rng: rng, udp: q.UDP, limited: q.UDP && q.NoEDNS, client: q.Client, turn: q.turn, settled: q.settled, signed: q.signed, unwritten: q.unwritten, trace: t}
	a := l.in(z, labels, q.Name).answer(labels, q.Type)
	a.Stale = a.Stale || v.Age > r.cfg.StaleAfter
	return a
}

func notInZone() Answer {
	return Answer{Rcode: dns.RcodeRefused, Reason: Reason{Kind: NotInZone}}
}

func failed(k Kind) Answer {
	return Answer{Rcode: dns.RcodeServerFailure, Reason: Reason{Kind: k}}
}

// lookup is one question on its way through one snapshot.
type lookup struct {
	*Resolver
	view View   // of this datacenter
	snap reads  // of the datacenter the name is in
	dc   string // that one's name
	rng  *rand.Rand
	udp  bool
	// limited says that Config.UDPAnswerLimit applies.
	limited bool
	// prefers says that the name is a service's: near instances may come before others, or instead of them.
	prefers   bool
	client    netip.Addr
	turn      balance.Turn
	settled   bool
	signed    bool
	unwritten bool // as in Question
	bare      bool // nobody looks at additional records of SRV records
	stale     bool // snap is a copy that was not confirmed for a while, or has only outdated instances of the service
	copy      Copy // what snap is, if it is of another datacenter

	trace   *trace // nil: nobody asks why
	step    *Step  // of the name looked up; nil likewise
	zone    *zone
	name    string   // the name looked up, spelled as asked
	origin  string   // the zone's origin, spelled as in name
	domain  string   // what the names in our records end in: origin, or our domain in a reverse zone
	visited []string // names that CNAMEs led through to here, folded
}

// in returns a copy of the lookup for a name in a zone.
func (l *lookup) in(z *zone, labels []label, name string) *lookup {
	c := *l
	// An alias leads to what anybody is answered who asks for its target, whoever had a prepared query run.
	c.snap.gate = newGate(l.view.Access)
	c.zone, c.name, c.step, c.prefers = z, name, l.trace.begin(z, name), false
	c.origin = name[labels[len(labels)-len(z.labels)].at:] // no zone of ours is the root
	c.domain = c.origin
	if z.reverse {
		c.domain = c.zones[0].origin
	}
	return &c
}

// answer answers for a name in the lookup's zone.
func (l *lookup) answer(labels []label, qtype uint16) Answer {
	below := len(labels) - len(l.zone.labels)
	if l.zone.designated {
		return l.designated(texts(labels[:below]), qtype)
	}
	if l.zone.reverse {
		return l.pointer(labels, below == 0, qtype)
	}
	name := texts(labels[:below])
	records, exists := l.zone.static.at(name)
	if len(records) > 0 && (below > 0 || !apexOwn(qtype)) {
		return l.fixed(records, qtype, "static record", "dns_records")
	}
	place := l.zone.place(labels)
	if writable(name) && (below > 0 || !apexOwn(qtype)) {
		a, there, ok := l.written(place, func() string { return l.claimed(parseName(name)) }, qtype)
		if ok {
			return a
		}
		exists = exists || there
	}
	a := l.derived(parseName(name), qtype)
	if a.Rcode != dns.RcodeSuccess && !exists && !l.unwritten {
		at, below, changed := l.view.Snapshot.WatchRecords(place)
		l.snap.saw(changed) // a kept denial ends when an update writes below the name
		exists = len(at) > 0 || below
	}
	if exists && (a.Rcode == dns.RcodeNameError || a.Reason.Kind == NoPermission) && len(a.Answer) == 0 {
		return l.nodata(Reason{Kind: EmptyNonTerminal}) // a configured record stands below, or one of an update
	}
	return a
}

// derived answers for a name of the lookup's domain from the catalog.
func (l *lookup) derived(r request, qtype uint16) Answer {
	l.step.read(r)
	if r.dc != "" && !catalog.EqualFold(r.dc, l.cfg.Datacenter) {
		return l.abroad(r, qtype)
	}
	home, _ := l.over(l.cfg.Datacenter, l.maxAge) // an alias may have led here from abroad
	a := home.local(r, qtype)
	a.Stale = a.Stale || home.stale
	return a
}

// local answers for a name of the datacenter that the lookup is in.
func (l *lookup) local(r request, qtype uint16) Answer {
	if why, so := r.nowhere(); so {
		return l.nxdomain(why)
	}
	switch r.form {
	case formApex:
		return l.apex(qtype)
	case formNameServer:
		return l.nameServer(qtype)
	case formNonTerminal:
		return l.nodata(Reason{Kind: EmptyNonTerminal})
	case formService:
		return l.service(r, qtype)
	case formInstance:
		return l.instance(r, qtype)
	case formBrowse:
		return l.browse(r.label, qtype)
	case formNode:
		return l.node(r.node, qtype)
	case formAddr:
		return l.addr(r.addressOf(qtype), qtype)
	case formPrepared:
		return l.prepared(r, qtype)
	}
	panic("dns: a form of name without an answer")
}

// found is an answer with records. Without any it is NODATA for the reason given.
func (l *lookup) found(records []dns.RR, otherwise Kind) Answer {
	if len(records) == 0 {
		return l.nodata(Reason{Kind: otherwise})
	}
	return Answer{Authoritative: true, Answer: records}
}

// addr answers HEX.addr names, whose address stands in the name.
func (l *lookup) addr(a netip.Addr, qtype uint16) Answer {
	if t := typeOf(a); qtype != t && qtype != dns.TypeANY {
		if qtype == dns.TypeA || qtype == dns.TypeAAAA {
			return l.nodata(Reason{Kind: WrongFamily})
		}
		return l.nodata(Reason{Kind: NoSuchType})
	}
	l.step.ttl(l.nodeTTL, nodeTTLKey)
	return l.found([]dns.RR{addressRecord(l.name, a, l.nodeTTL)}, NoSuchType)
}
