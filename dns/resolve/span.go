package resolve

import (
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
)

// span says which datacenters a name covers, if that is not a single one. Such names end in two labels of which the
// last is not "dc". No name of a single datacenter does, whatever the datacenter is called.
type span uint8

const (
	spanNone    span = iota
	spanAll          // all.dcs
	spanNearest      // nearest.dcs
	spanParent       // dcs, the parent of both
)

// spanLabel is the last label of the names that cover several datacenters.
const spanLabel = "dcs"

// withSpan is withDatacenter for the labels all.dcs and nearest.dcs. Only services are below them.
func withSpan(r request, label string) request {
	switch {
	case r.form != formService && r.form != formNonTerminal:
		return request{}
	case catalog.EqualFold(label, "all"):
		r.span, r.dc = spanAll, "all."+spanLabel
	case catalog.EqualFold(label, "nearest"):
		r.span, r.dc = spanNearest, "nearest."+spanLabel
	default:
		return request{}
	}
	return r
}

type (
	// Standings lists the other datacenters.
	Standings = catalog.Standings
	// Standing is one entry of that list.
	Standing = catalog.Standing
)

func isCurrent(dc Standing) bool { return dc.Status == catalog.FailoverOK }

func isLost(dc Standing) bool { return dc.Status == catalog.FailoverLost && !dc.Presumed }

// wasCurrent reports whether a datacenter was current when this agent could last tell.
func wasCurrent(dc Standing) bool { return dc.Status != catalog.FailoverStopped && !isLost(dc) }

// part is what one datacenter has of a service.
type part struct {
	*lookup
	entries []catalog.Entry
	live    []candidate
	unheard bool // the agents of all these instances have stopped reporting
}

// healthy reports whether an instance has an address and is known to be healthy. One that a guard keeps is not.
func (p part) healthy() bool {
	return !p.unheard && slices.ContainsFunc(p.live, func(c candidate) bool { return !c.kept && !c.at.none() })
}

// answers reports whether the datacenter's own name of the service has an instance.
func (p part) answers() bool { return len(p.live) > 0 }

func anyStale(parts []part) bool {
	return slices.ContainsFunc(parts, func(p part) bool { return p.stale })
}

// survey reads a service in one datacenter after the other.
type survey struct {
	home    *lookup
	request request
	parts   []part // nearest first
	tally   Tally
	unknown Reason // why a datacenter could not be read, or OK
}

// spanning answers a name that covers several datacenters.
func (l *lookup) spanning(r request, qtype uint16) Answer {
	if r.form == formNonTerminal {
		return l.nodata(Reason{Kind: EmptyNonTerminal})
	}
	s := survey{home: l, request: r}
	chosen := s.choose()
	if l.step != nil {
		s.explain(chosen)
	}
	if len(chosen) == 0 {
		return s.noInstance()
	}
	if r.srvOnly && qtype == dns.TypePTR { // the names of instances are in single datacenters
		return l.nodata(Reason{Kind: NoSuchType})
	}
	from, live, instances := chosen[0].lookup, []candidate(nil), 0
	for _, p := range chosen {
		live = append(live, p.live...)
	}
	for _, p := range s.parts {
		instances += len(p.entries)
	}
	useNamedPort(live, r.tag)
	from.prefers = r.span == spanNearest
	l.snap.markCoupled(true)
	a := from.serve(r, live, from.serviceTTL(r.service, live), qtype)
	if len(a.Answer) > 0 || qtype == dns.TypeA || qtype == dns.TypeAAAA {
		a.Instances = instances
	}
	a.Stale = a.Stale || anyStale(chosen)
	if len(chosen) == 1 && a.Copy == (RemoteCopy{}) {
		a.Copy = from.copy
	}
	return a
}

// choose returns the datacenters whose instances are answered. It prefers healthy instances, then any that a current
// datacenter answers, then those of lost datacenters.
func (s *survey) choose() []part {
	s.read(s.home)
	if s.home.anyDatacenter {
		return s.every()
	}
	if s.request.span == spanNearest && s.parts[0].healthy() {
		return s.parts // this answer does not depend on the others
	}
	others := s.others()
	usable := wasCurrent
	if s.parts[0].healthy() { // nothing needs to be presumed
		usable = isCurrent
	}
	s.readAll(others, usable, part.healthy)
	if chosen := s.those(part.healthy); len(chosen) > 0 {
		return chosen
	}
	if chosen := s.those(part.answers); len(chosen) > 0 {
		return chosen
	}
	s.readAll(others, isLost, part.answers)
	return s.those(part.answers)
}

// every returns all datacenters that have an instance.
func (s *survey) every() []part {
	for _, dc := range s.others() {
		if there := s.open(dc); there != nil {
			s.read(there)
		}
	}
	return slices.DeleteFunc(slices.Clone(s.parts), func(p part) bool { return !p.answers() })
}

// others returns the other datacenters, and makes the answer depend on that list.
func (s *survey) others() []Standing {
	list := s.home.standings()
	if list.Partial {
		s.unknown = Reason{Kind: NoCopy}
	}
	s.home.step.standings(list.Others)
	return list.Others
}

// readAll reads the datacenters that are wanted. For the nearest, it stops at the first that is enough.
func (s *survey) readAll(others []Standing, wanted func(Standing) bool, enough func(part) bool) {
	for _, dc := range others {
		if !wanted(dc) {
			continue
		}
		there := s.open(dc)
		if there == nil {
			continue
		}
		if s.read(there); s.request.span == spanNearest && enough(s.parts[len(s.parts)-1]) {
			return
		}
	}
}

// open returns a lookup in another datacenter. If it returns nil, it records the reason.
func (s *survey) open(dc Standing) *lookup {
	there, why := s.home.inDatacenter(dc.Name)
	switch {
	case there != nil:
		there.stale = there.stale || dc.Status == catalog.FailoverLost
	case why == TooStale:
		s.unknown = Reason{Kind: why}
	default:
		s.unknown = Reason{Kind: NoCopy, Subject: dc.Name}
	}
	return there
}

// read adds the instances of a lookup's datacenter.
func (s *survey) read(l *lookup) {
	p, first := part{lookup: l, entries: l.snap.Entries(s.request.service)}, 0
	if l.step != nil {
		first = len(l.step.Considered)
	}
	old := l.stale
	l.stale = false
	p.live = l.candidates(p.entries, l.tagFilter(p.entries, s.request.tag), &s.tally)
	p.unheard, l.stale = l.stale, l.stale || old
	for i := range p.live {
		p.live[i].at.datacenter = l.dc
	}
	if l.step != nil {
		for _, c := range l.step.Considered[first:] {
			c.Datacenter = l.dc
		}
	}
	s.parts = append(s.parts, p)
}

// those returns the parts that qualify, or only the first of them for the nearest.
func (s *survey) those(qualifies func(part) bool) (chosen []part) {
	for _, p := range s.parts {
		if qualifies(p) && (s.request.span == spanAll || chosen == nil) {
			chosen = append(chosen, p)
		}
	}
	return chosen
}

// noInstance answers a name for which no datacenter has an instance.
func (s *survey) noInstance() (a Answer) {
	r := s.request
	if s.unknown.Kind != OK {
		return Answer{Rcode: dns.RcodeServerFailure, Reason: s.unknown}
	}
	switch {
	case slices.ContainsFunc(s.parts, func(p part) bool { return len(p.entries) > 0 }):
		for _, p := range s.parts {
			if a = p.noInstance(p.entries, r, s.tally); a.Rcode == dns.RcodeSuccess {
				break
			}
		}
	case r.isSRVAncestor():
		a = s.home.nodata(Reason{Kind: EmptyNonTerminal})
	default:
		a = s.home.nxdomain(Reason{Kind: UnknownService, Subject: r.service})
	}
	a.Stale = anyStale(s.parts)
	return a
}

// explain records why the instances of the datacenters that were not chosen are out.
func (s *survey) explain(chosen []part) {
	for _, p := range s.parts {
		if !slices.ContainsFunc(chosen, func(c part) bool { return c.lookup == p.lookup }) {
			for _, c := range p.live {
				c.seen.setVerdict(OtherDatacenter)
			}
		}
	}
}
