package resolve

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// preparedQuery parses the labels left of "query": a name, which may have dots, or _NAME._ANY as in RFC 2782.
func preparedQuery(labels []string, joined string) request {
	r := request{form: formPrepared, query: joined, label: joined}
	if last := labels[len(labels)-1]; len(labels) > 1 && last[0] == '_' {
		r.stem = joined[:len(joined)-len(last)-1]
		if r.stem[0] == '_' {
			r.query, r.noAlias = r.stem[1:], true
		}
	}
	return r
}

// hasInventedProtocol reports whether the name is _NAME._ANY.query with a protocol that nobody uses.
func (r request) hasInventedProtocol() bool {
	if !r.noAlias {
		return false
	}

	protocol := r.label[len(r.stem)+1:]
	return !catalog.EqualFold(protocol, "_tcp") && !catalog.EqualFold(protocol, "_udp")
}

// prepared answers a prepared query, from this datacenter or a failover datacenter.
func (l *lookup) prepared(r request, qtype uint16) (a Answer) {
	name := catalog.Fold(r.query) // the query's letter case must not affect a template's result
	q := l.snap.FindPreparedQuery(name)
	if q == nil {
		return l.noQuery(r, Reason{Kind: NoPreparedQuery})
	}
	rendered := q.Render(name)
	l.snap.markInventable(q.Template != nil && !catalog.EqualFold(name, q.Name+rendered.Service.Service))
	l.snap.markInventable(r.hasInventedProtocol())

	q = rendered
	l = l.runAs(q)
	l.step.query(q)
	source := &querySource{lookup: l, ignored: q.Service.IgnoreCheckIDs}
	defer func() { a.Stale = a.Stale || source.stale }() // also for negative answers
	criteria := health.CriteriaOf(&q.Service)
	got := q.Run(l.dc, source, criteria.Healthy)
	filter := instanceFilter{Criteria: criteria, matches: q.Service.Matches, mismatch: Unwanted}

	there := l
	if from := source.answering(got, filter); from != nil {
		there = from.lookup
		got.Datacenter = from.dc
		got.Service = from.service
		got.Seen = from.entries
	}
	if got.Datacenter != "" {
		source.stale = there.stale // the query may have read other copies after this one
	}

	var tally Tally
	live := there.candidates(got.Seen, there.rank(q, got, filter), &tally)
	switch {
	case len(live) == 0 && got.Unknown != nil:
		return Failed(source.why)
	case len(live) == 0 && len(got.Seen) == 0:
		return l.noQuery(r, Reason{Kind: UnknownService, Subject: got.Service})
	case len(live) == 0 && tally.Total() == 0:
		return l.noQuery(r, Reason{Kind: NoneWanted})
	case len(live) == 0:
		return l.noQuery(r, Reason{Kind: Unhealthy, Tally: tally})
	}
	var ttl uint32
	if own, ok := q.DNSTTL(); ok {
		ttl = seconds(own)
		l.step.ttl(ttl, "DNS.TTL of the prepared query")
	} else {
		ttl = l.serviceTTL(got.Service, live)
	}
	a = there.serve(r, live, ttl, qtype)
	a.Stale = a.Stale || there.stale || got.Datacenter != "" && there.copy.Age > l.cfg.FailoverMaxAge
	if a.Copy == (RemoteCopy{}) {
		a.Copy = there.copy
	}
	a.Personal = q.Service.Near == "_ip"
	return a
}

// runAs returns a lookup with the permissions of the prepared query's own token, if it has one.
func (l *lookup) runAs(q *catalog.PreparedQuery) *lookup {
	if l.view.Access == nil || l.view.Access.Captured == nil {
		return l
	}
	own := l.view.Access.Captured(q)
	if own == nil {
		return l
	}
	c := *l
	c.snap.aclFilter = newACLFilter(own)
	c.snap.watch(l.view.Snapshot.ACLChanged())
	c.snap.Until(own.Expires)
	return &c
}

// noQuery answers a prepared query without results. It gives NODATA if names can exist below: a query's name may have
// dots, and _ANY.query is the ancestor of RFC 2782 names.
func (l *lookup) noQuery(r request, why Reason) Answer {
	if l.snap.denial() != nil {
		return l.nxdomain(why)
	}
	if r.isSRVAncestor() || l.snap.HasPreparedQueryBelow(r.label) || r.stem != "" && l.snap.HasPreparedQueryBelow(r.stem) {
		if why.Kind == NoPreparedQuery {
			why.Kind = EmptyNonTerminal
		}
		return l.nodata(why)
	}
	return l.nxdomain(why)
}

// rank adds the query's Near order to a filter. The rank takes precedence over the priority. There are no distances to
// nodes in other datacenters.
func (l *lookup) rank(q *catalog.PreparedQuery, got catalog.QueryAnswer, w instanceFilter) instanceFilter {
	if q.Service.Near == "" || got.Datacenter != "" {
		return w
	}
	from := l.snap.OrderFrom(q.Service.Near, catalog.QueryOrigin{Agent: l.view.Node, Client: l.client})
	if from == "" {
		return w
	}
	near := l.snap.Near(from)
	var distances []time.Duration
	distance := func(e *catalog.Entry) time.Duration {
		rtt, known := near.RTT(e.Node.Name)
		if !known {
			return 1<<63 - 1
		}
		return rtt
	}
	for i := range got.Seen {
		distances = append(distances, distance(&got.Seen[i]))
	}
	slices.Sort(distances)
	distances = slices.Compact(distances)
	w.rank = func(e *catalog.Entry) int {
		at, _ := slices.BinarySearch(distances, distance(e))
		return at
	}
	return w
}

// querySource gives a prepared query access to the datacenters that a lookup knows.
type querySource struct {
	*lookup
	ignored []string      // the IDs of the checks that the query ignores
	read    []queryTarget // in the order of the failover
	stale   bool
	why     Kind // why the last unavailable datacenter could not be read
}

// queryTarget is a service that a prepared query has read.
type queryTarget struct {
	*lookup
	dc      string // "" for the query's own
	service string
	entries []catalog.Entry
}

// answering returns the target whose instances are answered, or nil if none has any.
//
// That is the one where the query has found healthy instances. Without those, it is the first where a guard keeps some.
// NXDOMAIN would otherwise follow from a check that fails everywhere, which is what a guard is for.
func (p *querySource) answering(got catalog.QueryAnswer, filter instanceFilter) *queryTarget {
	if len(got.Found) > 0 {
		return &p.read[len(p.read)-1]
	}

	for i := range p.read {
		target := &p.read[i]
		if len(target.untraced().candidates(target.entries, filter, new(Tally))) > 0 {
			return target
		}
	}
	return nil
}

// Entries implements catalog.QuerySource.
func (p *querySource) Entries(dc, service string) ([]catalog.Entry, error) {
	if dc == "" {
		return p.readAt(p.lookup, dc, service), nil
	}
	there, view := p.inDatacenter(dc)
	if there == nil {
		if view == UnknownDatacenter {
			return nil, catalog.Errorf(catalog.NotFound, "no datacenter %q", dc)
		}
		p.why = view
		return nil, catalog.Errorf(catalog.Unavailable, "datacenter %q cannot be asked", dc)
	}

	p.stale = there.stale
	return p.readAt(there, dc, service), nil
}

func (p *querySource) readAt(there *lookup, dc, service string) []catalog.Entry {
	entries := there.snap.snap.WithChecksBesides(there.snap.Entries(service), p.ignored)
	p.read = append(p.read, queryTarget{lookup: there, dc: dc, service: service, entries: entries})
	return entries
}

// Datacenters implements catalog.QuerySource.
func (p *querySource) Datacenters() (names []string) {
	for _, dc := range p.standings().Others {
		names = append(names, dc.Name)
	}
	return names
}

// FailoverStatus implements catalog.QuerySource.
func (p *querySource) FailoverStatus(dc string) catalog.FailoverStatus {
	switch _, is := p.copyOf(dc); {
	case is.stopped:
		return catalog.FailoverStopped
	case is.lost && !p.standings().IsPresumed(dc):
		return catalog.FailoverLost
	}
	return catalog.FailoverOK
}
