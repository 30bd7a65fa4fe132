package resolve

import (
	"net"
	"net/netip"
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/state"
	"muster/dns/balance"
	"muster/dns/internal/wire"
)

// reader is a lookup's access to a snapshot. It records what was read in the Dependencies, if there are any, and
// applies the ACL filter. A read that bypasses it must add its own watch, or cached answers miss changes.
type reader struct {
	snap *state.Snapshot
	*Dependencies
	*aclFilter
	translateWAN bool // return WAN addresses for nodes and instances
}

func (r reader) Entries(service string) []catalog.Entry {
	if !r.require(acl.Service, service) {
		return nil
	}
	if r.Dependencies != nil && r.only != nil && catalog.EqualFold(service, r.Service) {
		r.watch(r.snap.ServiceIndex(service).Changed)
		return r.only
	}
	e, changed := r.watchEntries(service)
	r.watch(changed)
	return r.translated(r.entries(service, e))
}

func (r reader) watchEntries(service string) ([]catalog.Entry, <-chan struct{}) {
	if r.Dependencies != nil && r.Recent != nil {
		return r.Recent.watchEntries(r.snap, service)
	}
	return r.snap.WatchEntries(service)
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

// EntriesAt returns the instances with an address. It watches their checks, but not the rows of their nodes.
func (r reader) EntriesAt(a netip.Addr) []catalog.Entry {
	instances := r.InstancesAt(a)
	for _, i := range instances {
		r.watch(r.snap.ChecksChanged(i.Node, ""))
		r.watch(r.snap.ChecksChanged(i.Node, i.ID))
	}
	return r.snap.EntriesOf(instances)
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
		r.markPerReply()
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
		return []int{l.pickOne(shares)}
	}
	if l.signed {
		return balance.Choose(l.rng, shares, keep, signedSeed, true)
	}
	if l.snap.Dependencies == nil || len(shares) < 2 && l.snap.only == nil {
		return balance.Choose(l.rng, shares, keep, seed, overflows(keep, l.room))
	}
	l.snap.Draws = append(l.snap.Draws, Draw{l.name, shares, q})
	all := make([]int, len(shares))
	for i := range all {
		all[i] = i
	}
	return all
}

// pickOne returns the index of one share, which is drawn anew for each reply. Unlike with pick, the rest of the answer
// may depend on it. So a tracked lookup adds a Choice, and the cache has a response for each winner.
func (l *lookup) pickOne(shares []balance.Share) int {
	lottery := balance.NewLottery(shares)
	if lottery.Len() == 1 {
		return lottery.Winner(0)
	}

	// The query's ticket is for its first choice. An alias can lead to a second one, which must not follow the first.
	ticket := l.ticket
	l.ticket = 0

	deps := l.snap.Dependencies
	if deps == nil && ticket == 0 {
		ticket = balance.Ticket(l.rng.Uint64())
	}
	winner := lottery.Winner(ticket)

	switch {
	case deps == nil:
	case deps.Choice != nil:
		deps.PerReply = true
	default:
		deps.Choice = lottery
		deps.Winner = winner
	}
	return winner
}

// smallestRecord is the size of an A record with a compressed owner. No selectable record is shorter.
const smallestRecord = 2 + wire.RecordFixed + net.IPv4len

// overflows reports whether n records certainly do not fit a reply of this size. Size 0 means any.
func overflows(n, size int) bool { return size > 0 && n*smallestRecord > size }

// InSelectionOrder reports whether the records that end an answer are in the order of selection for this Question.Room.
func (a *Answer) InSelectionOrder(room int) bool { return overflows(len(a.Answer)-MaxAliases, room) }
