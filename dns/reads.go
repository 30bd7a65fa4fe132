package dns

import (
	"net/netip"
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/dns/balance"
)

// reads is all that a lookup may ask of a snapshot. What is asked is noted in the
// watch, if there is one: a query that is not offered here would be one that a kept answer forgets. What
// may not be read is left out, so no answer can tell of it.
type reads struct {
	snap *catalog.Snapshot
	*watch
	*gate
	afar bool // nodes and instances have the addresses that other datacenters reach them at
}

// watch notes what an answer was made of. Nil notes nothing.
type watch struct {
	marks []<-chan struct{} // closed when something that was read has changed
	draws []draw
	// Uncacheable is set if the answer depends on something that Watches does not cover: another datacenter, the list
	// of datacenters, the client's address or the time.
	Uncacheable bool

	service string            // whose instances were answered; empty: none's
	some    []catalog.Touched // a few of them
	joined  bool              // some record depends on several of them
	only    []catalog.Entry   // if not nil: looked at in place of all of service
}

// sawService notes that an answer is made of a service's instances.
func (w *watch) sawService(name string, live []candidate) {
	if w == nil {
		return
	}
	w.joined = w.joined || w.some != nil // there is another service
	w.service = name
	for _, i := range [...]int{0, len(live) / 2, len(live) - 1} {
		w.some = append(w.some, catalog.Touched{Node: live[i].Instance.Node, ServiceID: live[i].Instance.ID})
	}
}

// sawTogether notes that instances have to be looked at together.
func (w *watch) sawTogether(are bool) {
	if w != nil && are {
		w.joined = true
	}
}

func (w *watch) sawAbroad() {
	if w != nil {
		w.Uncacheable = true
	}
}

// draw is one choice among several records.
type draw struct {
	owner  string // of the records
	shares []balance.Share
	keep   int // how many an answer carries
}

func (w *watch) saw(changed <-chan struct{}) {
	if w != nil {
		w.marks = append(w.marks, changed)
	}
}

func (r reads) Entries(service string) []catalog.Entry {
	if !r.lets(acl.Service, service) {
		return nil
	}
	if r.watch != nil && r.only != nil && catalog.EqualFold(service, r.service) {
		r.saw(r.snap.ServiceMark(service).Changed)
		return r.only
	}
	e, changed := r.snap.WatchEntries(service)
	r.saw(changed)
	e = r.entries(service, e)
	if r.afar {
		e = slices.Clone(e)
		for i := range e {
			e[i].Node, e[i].Instance = e[i].Node.FromAfar(), e[i].Instance.FromAfar()
		}
	}
	return e
}

// Servers are the instances of the servers' service for the zone itself. Without them nobody finds any name, so they take no permission.
func (r reads) Servers() []catalog.Entry {
	r.gate = nil
	return r.Entries(catalog.ServersService)
}

func (r reads) Node(name string) *catalog.Node {
	if !r.lets(acl.Node, name) {
		return nil
	}
	n, changed := r.snap.WatchNode(name)
	r.saw(changed)
	if r.afar && n != nil {
		n = n.FromAfar()
	}
	return n
}

func (r reads) HasNodeBelow(suffix string) bool {
	has, changed := r.snap.WatchNodeBelow(suffix)
	r.saw(changed)
	return has && r.nodeBelow(r.snap, suffix)
}

func (r reads) NodesAt(a netip.Addr) []*catalog.Node {
	n, changed := r.snap.WatchNodesAt(a)
	r.saw(changed)
	return r.nodes(n)
}

func (r reads) InstancesAt(a netip.Addr) []*catalog.Instance {
	i, changed := r.snap.WatchInstancesAt(a)
	r.saw(changed)
	return r.instances(i)
}

func (r reads) FindPreparedQuery(name string) *catalog.PreparedQuery {
	q, changed := r.snap.FindPreparedQuery(name)
	r.saw(changed)
	return q
}

func (r reads) HasPreparedQueryBelow(suffix string) bool {
	has, changed := r.snap.WatchPreparedQueryBelow(suffix)
	r.saw(changed)
	return has
}

// OrderFrom is not watched where it follows a row: then it depends on who asks.
func (r reads) OrderFrom(near string, o catalog.QueryOrigin) string {
	if near == "_ip" {
		r.sawAbroad()
	}
	return r.snap.OrderFrom(near, o)
}

func (r reads) ChecksOfInstance(node, id string) []*catalog.Check {
	c, changed := r.snap.WatchChecksOfInstance(node, id)
	r.saw(changed)
	return c
}

// Brake also watches over the turns of the service's instances.
func (r reads) Brake(service string) *catalog.Brake {
	b, changed := r.snap.WatchBrake(service)
	r.saw(changed)
	return b
}

// Turn may be asked of instances of a service of which Brake was asked.
func (r reads) Turn(i *catalog.Instance) *catalog.Turn { return r.snap.Turn(i.Node, i.ID) }

func (r reads) Near(node string) catalog.Near {
	n, changed := r.snap.WatchNear(node)
	r.saw(changed)
	return n
}

// pick returns the indexes of the records to answer, in their order, as [balance.Choose]
// does. An answer that is kept holds all of them in the order of the catalog, and the
// watch says how to draw from it; one drawn in any other way is not kept.
func (l *lookup) pick(shares []balance.Share, keep int) []int {
	if l.signed {
		return balance.Choose(l.rng, shares, keep, signedTurn, true)
	}
	if l.snap.watch == nil || len(shares) < 2 && l.snap.only == nil {
		return balance.Choose(l.rng, shares, keep, l.turn, l.settled)
	}
	l.snap.draws = append(l.snap.draws, draw{l.name, shares, keep})
	all := make([]int, len(shares))
	for i := range all {
		all[i] = i
	}
	return all
}
