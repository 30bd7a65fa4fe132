package resolve

import (
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/balance"
)

// candidate is an instance that is healthy enough to be answered.
type candidate struct {
	*catalog.Entry
	weight int
	ramp   int // fraction of its weight in slow start, in steps of 1/catalog.RampSteps
	at     addresses
	order  int         // lower is selected first; the priority, combined with any distance rank
	seen   *Considered // nil unless the answer is being explained
}

// instanceFilter selects the instances of a service, and says how healthy they must be.
type instanceFilter struct {
	matches     func(*catalog.Entry) bool
	byTag       bool    // matches depends on tags
	mismatch    Verdict // verdict for instances that do not match
	status      func(*catalog.Entry) catalog.Status
	onlyPassing bool
	rank        func(*catalog.Entry) int // takes precedence over the priority; may be nil
}

// tagFilter selects the instances that match a name's tag part; see [tagMatcher].
func (l *lookup) tagFilter(entries []catalog.Entry, tag string) instanceFilter {
	carries := tagMatcher(entries, tag)
	return instanceFilter{
		matches: func(e *catalog.Entry) bool { return carries(e.Instance) }, mismatch: LacksTag, byTag: tag != "",
		status: (*catalog.Entry).Status, onlyPassing: l.cfg.OnlyPassing,
	}
}

// service answers any form of a service's name.
func (l *lookup) service(r request, qtype uint16) Answer {
	entries := l.snap.Entries(r.service)
	if len(entries) == 0 {
		if r.isSRVAncestor() {
			return l.nodata(Reason{Kind: EmptyNonTerminal})
		}
		return l.nxdomain(Reason{Kind: UnknownService, Subject: r.service})
	}
	var tally Tally
	live := l.candidates(entries, l.tagFilter(entries, r.tag), &tally)
	if len(live) == 0 {
		return l.noInstance(entries, r, tally)
	}
	useNamedPort(live, r.tag)
	l.prefers = true
	l.snap.addService(r.service, live)
	l.snap.markCoupled(r.tag != "" || l.cfg.SortByRTT || l.cfg.PreferLocal || !l.snap.Unrestricted() || l.snap.translateWAN || slices.ContainsFunc(entries, affectsOthers))
	a := l.serve(r, live, l.serviceTTL(r.service, live), qtype)
	if len(a.Answer) > 0 || qtype == dns.TypeA || qtype == dns.TypeAAAA { // clients can invent other types, which must not fill the cache of large answers
		a.Instances = len(entries)
	}
	return a
}

// serve answers a query type from healthy instances.
func (l *lookup) serve(r request, live []candidate, ttl uint32, qtype uint16) (a Answer) {
	if l.trace != nil {
		l.step.Withheld = l.snap.denial()
		defer func() { l.recordVerdicts(live, a.Answer, qtype) }()
	}
	switch {
	case r.srvOnly && qtype == dns.TypePTR:
		return l.browseInstances(live, ttl)
	case qtype == dns.TypeSRV, r.srvOnly && qtype == dns.TypeANY:
		return l.srvAnswer(live, ttl)
	case r.srvOnly:
		return l.nodata(Reason{Kind: NoSuchType})
	case qtype == dns.TypeTXT:
		if txt := l.instanceTXT(live, ttl); len(txt) > 0 {
			return l.found(txt, NoSuchType)
		}
	case qtype == dns.TypeHTTPS, qtype == dns.TypeSVCB:
		if a, ok := l.bindings(live, ttl, qtype); ok {
			return a
		}
	}
	if r.noAlias && !slices.ContainsFunc(live, candidate.hasIP) {
		return l.nodata(Reason{Kind: NoSuchType})
	}
	return l.addressAnswer(live, ttl, qtype)
}

// affectsOthers reports whether an instance can change the records of other instances.
func affectsOthers(e catalog.Entry) bool {
	return e.Instance.Guard != nil || e.Instance.DNS != nil && e.Instance.DNS.TTL != nil || e.Outdated() || e.HostDown()
}

// filterCandidates returns the candidates that match. The result may be the argument itself, so it must not be
// modified.
func filterCandidates(live []candidate, has func(*candidate) bool) []candidate {
	n := 0
	for i := range live {
		if has(&live[i]) {
			n++
		}
	}
	if n == len(live) {
		return live
	}
	out := make([]candidate, 0, n)
	for i := range live {
		if has(&live[i]) {
			out = append(out, live[i])
		}
	}
	return out
}

func (c candidate) hasIP() bool { return c.at.v4.IsValid() || c.at.v6.IsValid() }

// candidates returns the instances that match a filter and are healthy enough. It counts all that match in tally.
func (l *lookup) candidates(entries []catalog.Entry, w instanceFilter, tally *Tally) []candidate {
	live := make([]candidate, 0, len(entries))
	tally.OnlyPassing = w.onlyPassing
	guards := l.guards(entries)
	hostsDown := w.onlyHostsDown(entries)
	for i := range entries {
		e := &entries[i]
		status := w.status(e)
		seen := l.step.considerEntry(e, status, l.name)
		if !w.matches(e) {
			seen.setVerdict(w.mismatch)
			continue
		}
		tally.add(status)
		weight, ramp := e.Instance.Weights.Passing, catalog.RampSteps
		kept := NotKept
		if status == catalog.Critical {
			if kept = guards.keeps(e.Instance); kept == NotKept && hostsDown && e.HostDown() {
				kept = LastOfName
			}
		}
		switch {
		case kept != NotKept:
			seen.setKept(kept)
		case status == catalog.Warning && !w.onlyPassing:
			weight = e.Instance.Weights.Warning
		case status != catalog.Passing:
			if status == catalog.Warning {
				seen.setVerdict(NotPassing)
			}
			continue
		}
		if kept == NotKept {
			ramp = guards.rampOf(e.Instance)
		}
		weight = min(max(weight, 0), maxWeight)
		c := candidate{Entry: e, weight: weight, ramp: ramp, at: instanceAddresses(e, l.name), seen: seen}
		c.order = c.priority()
		if w.rank != nil {
			c.order += w.rank(e) << 16
		}
		live = append(live, c)
	}
	live = l.dropOutdated(live, w.byTag)
	slowStart(live)
	for _, c := range live {
		c.seen.setWeight(c.weight, c.ramp)
	}
	return live
}

// onlyHostsDown reports whether gossip's opinion of their hosts would take the last instances that match out of an
// answer.
func (w instanceFilter) onlyHostsDown(entries []catalog.Entry) (some bool) {
	for i := range entries {
		if e := &entries[i]; w.matches(e) {
			if s := w.status(e); s == catalog.Passing || s == catalog.Warning && !w.onlyPassing {
				return false
			}
			some = some || e.HostDown()
		}
	}
	return some
}

// dropOutdated drops two kinds of instances whose agents cannot reach a server. Those of agents that cannot announce
// go while they are a minority. An answer by tag drops them always, and those of nodes that have lost a lock, because
// the tag may name a role that has moved. If all instances are outdated, they stay and the answer is marked stale.
func (l *lookup) dropOutdated(live []candidate, byTag bool) []candidate {
	outdated, unheard := 0, 0
	for _, c := range live {
		if c.Outdated() {
			outdated++
			if c.Unheard() {
				unheard++
			}
		}
	}
	if outdated == 0 {
		return live
	}
	if outdated == len(live) {
		l.stale = true
		return live
	}
	minority := 2*unheard < len(live)
	return slices.DeleteFunc(live, func(c candidate) bool {
		drop := c.Unheard() && (minority || byTag) || c.LostLock() && byTag
		if drop {
			c.seen.setVerdict(NotReporting)
		}
		return drop
	})
}

// noInstance answers a service name that has no healthy instance with the tag.
func (l *lookup) noInstance(entries []catalog.Entry, r request, tally Tally) Answer {
	if r.tag != "" {
		for _, c := range l.untraced().candidates(entries, l.tagFilter(nil, ""), new(Tally)) {
			for tag := range selectors(c.Instance) {
				if strings.HasSuffix(catalog.Fold(tag), "."+catalog.Fold(r.tag)) {
					return l.nodata(Reason{Kind: EmptyNonTerminal}) // a.b.NAME.service exists below b.NAME.service
				}
			}
		}
		if tally.Total() == 0 {
			return l.nxdomain(Reason{Kind: UnknownTag, Subject: r.tag})
		}
	}
	return l.nxdomain(Reason{Kind: Unhealthy, Tally: tally})
}

// addressAnswer answers with the instances' addresses. A host name becomes a CNAME only if no instance has an IP
// address of either family, because a CNAME must stand alone.
func (l *lookup) addressAnswer(live []candidate, ttl uint32, qtype uint16) Answer {
	v4 := filterCandidates(live, func(c *candidate) bool { return c.at.v4.IsValid() })
	v6 := filterCandidates(live, func(c *candidate) bool { return c.at.v6.IsValid() })
	hosts := filterCandidates(live, func(c *candidate) bool { return c.at.host != "" })
	l.snap.markCoupled(len(hosts) > 0)
	if len(v4)+len(v6) == 0 && len(hosts) > 0 {
		if l.everyAlias && qtype == dns.TypeCNAME {
			var all []dns.RR
			for _, c := range hosts {
				all = append(all, l.alias(c.at.host, ttl, qtype).Answer...)
			}
			return l.found(all, NoSuchType)
		}
		hosts = l.prefer(hosts)
		pick := l.pick(shares(hosts), 1)[0]
		return l.alias(hosts[pick].at.host, ttl, qtype)
	}
	lacking := WrongFamily
	if len(v4)+len(v6) == 0 {
		lacking = NoSuchType
	}
	switch qtype {
	case dns.TypeA:
		return l.found(l.addressSet(v4, ttl, qtype), lacking)
	case dns.TypeAAAA:
		return l.found(l.addressSet(v6, ttl, qtype), lacking)
	case dns.TypeANY:
		records := l.addressSet(v4, ttl, dns.TypeA)
		if len(records) == 0 || !l.udp {
			records = append(records, l.addressSet(v6, ttl, dns.TypeAAAA)...)
		}
		return l.found(records, NoSuchType)
	}
	return l.nodata(Reason{Kind: NoSuchType})
}

// addressSet returns the A or AAAA records of the candidates. An address that several share appears once, with their
// combined weight.
func (l *lookup) addressSet(in []candidate, ttl uint32, qtype uint16) []dns.RR {
	in = l.prefer(in)
	addrs, w := make([]netip.Addr, 0, len(in)), make([]balance.Share, 0, len(in))
	at := make(map[netip.Addr]int, len(in))
	for n := range in {
		c := &in[n]
		a := c.at.of(qtype)
		i, ok := at[a]
		l.snap.markCoupled(ok)
		if ok {
			w[i] = w[i].Merge(c.share())
			continue
		}
		at[a] = len(addrs)
		addrs, w = append(addrs, a), append(w, c.share())
	}
	picks := l.pickAddresses(w, l.limit(len(addrs), l.cfg.ARecordLimit))
	out := make([]dns.RR, 0, len(picks))
	for _, i := range picks {
		out = append(out, addressRecord(l.name, addrs[i], ttl))
	}
	return out
}

// limit returns how many of n records may be answered. ofType is the limit for their type, or 0.
func (l *lookup) limit(n, ofType int) int {
	of := n
	if ofType > 0 {
		n = min(n, ofType)
	}
	if l.limited && l.cfg.UDPAnswerLimit > 0 {
		n = min(n, l.cfg.UDPAnswerLimit)
	}
	l.step.limit(n, of)
	return n
}

// tagMatcher returns the filter for a name's tag part. If any instance, healthy or not, has the whole part as one tag,
// that tag is required. Otherwise each label is a required tag. An empty part matches all instances.
func tagMatcher(entries []catalog.Entry, tag string) func(*catalog.Instance) bool {
	if tag == "" {
		return func(*catalog.Instance) bool { return true }
	}
	whole := func(i *catalog.Instance) bool { return hasSelector(i, tag) }
	if strings.IndexByte(tag, '.') < 0 ||
		slices.ContainsFunc(entries, func(e catalog.Entry) bool { return whole(e.Instance) }) {
		return whole
	}
	all := strings.Split(tag, ".")
	return func(i *catalog.Instance) bool {
		return !slices.ContainsFunc(all, func(t string) bool { return !i.HasTag(t) })
	}
}

// portKeyword selects a named port in the position of a tag: PORT.port.SERVICE.service.
const portKeyword = ".port"

// selectors yields what can select an instance left of its service's name: its tags, and its named ports as NAME.port.
func selectors(i *catalog.Instance) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, tag := range i.Tags {
			if !yield(tag) {
				return
			}
		}
		for _, p := range i.Ports {
			if !yield(p.Name + portKeyword) {
				return
			}
		}
	}
}

func hasSelector(i *catalog.Instance, selector string) bool {
	return i.HasTag(selector) || portOf(i, selector) != 0
}

// portOf returns the port that a selector names, or 0.
func portOf(i *catalog.Instance, selector string) int {
	if len(i.Ports) == 0 {
		return 0
	}
	name, ok := strings.CutSuffix(catalog.Fold(selector), portKeyword)
	if !ok {
		return 0
	}
	return i.NamedPort(name)
}

// useNamedPort replaces the candidates' ports by the one that a selector names.
func useNamedPort(live []candidate, selector string) {
	for n := range live {
		port := portOf(live[n].Instance, selector)
		if port == 0 || port == live[n].Instance.Port {
			continue
		}
		e, i := *live[n].Entry, *live[n].Instance
		i.Port, e.Instance = port, &i
		live[n].Entry = &e
	}
}

func (c candidate) share() balance.Share {
	return balance.Share{Priority: c.order, Weight: c.weight, Instance: c.Instance}
}

// priority returns the candidate's SRV priority (RFC 2782).
func (c candidate) priority() int { return min(max(c.Instance.Priority(), 0), 65535) }

func shares(in []candidate) []balance.Share {
	out := make([]balance.Share, len(in))
	for i, c := range in {
		out[i] = c.share()
	}
	return out
}
