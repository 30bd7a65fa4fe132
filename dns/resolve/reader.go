package resolve

import (
	"net/netip"
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/state"
	"muster/dns/balance"
)

// reader is a lookup's access to a snapshot. It records what was read in the Dependencies, if there are any, and
// applies the ACL filter. A read that bypasses it must add its own watch, or cached answers miss changes.
type reader struct {
	snap *state.Snapshot
	*Dependencies
	*aclFilter
	translateWAN bool // return WAN addresses for nodes and instances
}

// Dependencies records what an answer was made from, so that a cache knows how long it is valid.
type Dependencies struct {
	Watches []<-chan struct{} // each is closed when a row that was read changes
	Draws   []Draw
	// Remote is set if some of the Watches can fire while the local catalog does not change.
	Remote bool
	// Uncacheable is set if the answer depends on something that Watches does not cover: the age of another datacenter's
	// copy, the client's address or the time.
	Uncacheable bool

	Service string          // the service whose instances were answered, if any
	Sample  []state.RowRef  // a few of the instances
	Coupled bool            // some record depends on more than one instance
	only    []catalog.Entry // if not nil, replaces the instances of Service
}

// addService records that the answer is made from a service's instances. Like all these methods, it does nothing on
// nil.
func (w *Dependencies) addService(name string, live []candidate) {
	if w == nil {
		return
	}
	w.Coupled = w.Coupled || w.Sample != nil // a second service
	w.Service = name
	for _, i := range [...]int{0, len(live) / 2, len(live) - 1} {
		w.Sample = append(w.Sample, state.RowRef{Node: live[i].Instance.Node, ServiceID: live[i].Instance.ID})
	}
}

// markCoupled records that instances affect each other's records, so the answer cannot be patched one instance at a
// time. Every feature that couples instances must call it.
func (w *Dependencies) markCoupled(coupled bool) {
	if w != nil && coupled {
		w.Coupled = true
	}
}

func (w *Dependencies) markUncacheable() {
	if w != nil {
		w.Uncacheable = true
	}
}

// Draw describes a selection among the last len(Shares) answer records.
type Draw struct {
	Owner  string // owner of the records
	Shares []balance.Share
	Quota
}

func (w *Dependencies) watch(changed <-chan struct{}) {
	if w != nil {
		w.Watches = append(w.Watches, changed)
	}
}

// watchRemote watches the list of datacenters. Call it before a cacheable read of another datacenter.
func (w *Dependencies) watchRemote(changed <-chan struct{}) {
	if w != nil {
		w.Watches, w.Remote = append(w.Watches, changed), true
	}
}

func (r reader) Entries(service string) []catalog.Entry {
	if !r.require(acl.Service, service) {
		return nil
	}
	if r.Dependencies != nil && r.only != nil && catalog.EqualFold(service, r.Service) {
		r.watch(r.snap.ServiceIndex(service).Changed)
		return r.only
	}
	e, changed := r.snap.WatchEntries(service)
	r.watch(changed)
	return r.translated(r.entries(service, e))
}

// translated returns the entries with their WAN addresses, if those apply.
func (r reader) translated(e []catalog.Entry) []catalog.Entry {
	if r.translateWAN {
		e = slices.Clone(e)
		for i := range e {
			e[i].Node, e[i].Instance = e[i].Node.ForWAN(), e[i].Instance.ForWAN()
		}
	}
	return e
}

// Servers returns the server instances for the zone's NS records. They need no permission, because no name resolves
// without them.
func (r reader) Servers() []catalog.Entry {
	r.aclFilter = nil
	return r.Entries(catalog.ServersService)
}

func (r reader) Node(name string) *catalog.Node {
	if !r.require(acl.Node, name) {
		return nil
	}
	n, changed := r.snap.WatchNode(name)
	r.watch(changed)
	if r.translateWAN && n != nil {
		n = n.ForWAN()
	}
	return n
}

func (r reader) HasNodeBelow(suffix string) bool {
	has, changed := r.snap.WatchNodeBelow(suffix)
	r.watch(changed)
	return has && r.nodeBelow(r.snap, suffix)
}

func (r reader) NodesAt(a netip.Addr) []*catalog.Node {
	n, changed := r.snap.WatchNodesAt(a)
	r.watch(changed)
	return r.nodes(n)
}

func (r reader) InstancesAt(a netip.Addr) []*catalog.Instance {
	i, changed := r.snap.WatchInstancesAt(a)
	r.watch(changed)
	return r.instances(i)
}

func (r reader) FindPreparedQuery(name string) *catalog.PreparedQuery {
	q, changed := r.snap.FindPreparedQuery(name)
	r.watch(changed)
	return q
}

func (r reader) HasPreparedQueryBelow(suffix string) bool {
	has, changed := r.snap.WatchPreparedQueryBelow(suffix)
	r.watch(changed)
	return has
}

// OrderFrom adds no watch. It reads a row only for "_ip", and such answers are not cached.
func (r reader) OrderFrom(near string, o catalog.QueryOrigin) string {
	if near == "_ip" {
		r.markUncacheable()
	}
	return r.snap.NearNode(near, o)
}

func (r reader) ChecksOfInstance(node, id string) []*catalog.Check {
	c, changed := r.snap.WatchChecksOfInstance(node, id)
	r.watch(changed)
	return c
}

// Brake also watches the health transitions of the service's instances.
func (r reader) Brake(service string) *catalog.Brake {
	b, changed := r.snap.WatchBrake(service)
	r.watch(changed)
	return b
}

// Transition returns an instance's last health transition, or nil. Call Brake first, which adds the watch.
func (r reader) Transition(i *catalog.Instance) *catalog.HealthTransition {
	if i.Guard == nil {
		return nil
	}
	return r.snap.Transition(i.Node, i.ID)
}

func (r reader) Near(node string) state.Near {
	n, changed := r.snap.WatchNear(node)
	r.watch(changed)
	return n
}

// pick returns the indexes of the records to answer, in order, as [balance.Choose] does. For a tracked lookup it
// returns all records in catalog order and adds a Draw. An answer that uses randomness in any other way is not cached.
func (l *lookup) pick(shares []balance.Share, q Quota) []int {
	keep, seed := q.Keep, l.seed
	if q.Anew {
		seed = 0
	}
	if l.signed && keep == 1 && len(shares) > 1 { // a signature for each record is affordable, and spreads the load
		l.snap.markUncacheable()
		return balance.Choose(l.rng, shares, keep, 0, false)
	}
	if l.signed {
		return balance.Choose(l.rng, shares, keep, signedSeed, true)
	}
	if l.snap.Dependencies == nil || len(shares) < 2 && l.snap.only == nil {
		return balance.Choose(l.rng, shares, keep, seed, l.stableOrder)
	}
	l.snap.Draws = append(l.snap.Draws, Draw{l.name, shares, q})
	all := make([]int, len(shares))
	for i := range all {
		all[i] = i
	}
	return all
}
