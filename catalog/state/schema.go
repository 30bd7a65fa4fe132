package state

import (
	"bytes"
	"cmp"
	"net/netip"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/dynamic"
	"muster/catalog/enrolment"
	"muster/catalog/internal/btree"
	"muster/catalog/zonekeys"
)

// tables is one version of all rows. It is immutable once published.
type tables struct {
	batch        uint64 // the batch that wrote it
	nodes        packedTable[catalog.Node]
	instances    packedTable[catalog.Instance]
	checks       packedTable[catalog.Check]
	keys         table[catalog.Pair]
	tombstones   table[tombstone]  // deleted keys, so that query indexes never fall
	versions     table[version]    // last index of each watched resource
	dedup        table[dedupEntry] // outcomes of Once commands
	sessions     table[catalog.Session]
	delays       table[catalog.LockDelay] // keys that cannot be acquired
	observations table[catalog.Observation]
	coordinates  table[catalog.NodeCoordinate]
	dedupBytes   int // total cost of the dedup entries
	transitions  table[catalog.HealthTransition]
	brakes       table[catalog.Brake]
	events       table[catalog.Event]
	queries      table[catalog.PreparedQuery]
	tsigKeys     table[dynamic.Key]
	records      table[dynamic.Record]
	usages       table[dynamic.Usage] // derived from records
	invitations  table[enrolment.Invitation]
	hosts        table[enrolment.Host]
	trust        *enrolment.Trust // nil: the servers have no CA
	acl          acl.Tables
	autopilot    *catalog.Autopilot   // nil: never set
	datacenters  *catalog.Datacenters // nil: never set
	zoneKeys     *zonekeys.Set        // nil: the DNS zones are not signed
	zone         *catalog.Zone        // nil before catalog.LevelDNS
	lineage      catalog.Lineage
	level        int    // see catalog.Level
	mixTag       uint64 // see MixTag
	origins      []catalog.Origin
	sums         rowSums // over all rows in tables
}

// tombstone records when a key was deleted.
type tombstone struct {
	Key   string
	Index uint64
}

// version is the raft index at which a resource last changed.
type version struct {
	Resource string
	Index    uint64
}

// Index numbers. Names are compared ignoring case where DNS or Consul's clients do so.
const (
	byID                 = 0 // the primary index of every table
	nodesByUUID          = 1
	nodesByAddress       = 2
	instancesByService   = 1
	instancesByAddress   = 2
	checksByOwner        = 1
	checksObserved       = 2
	nodesObserving       = 3
	nodesByIPv4          = 4 // tagged addresses
	nodesByIPv6          = 5
	instancesByIPv4      = 3
	instancesByIPv6      = 4
	byObserver           = 1
	tombstonesByAge      = 1
	dedupByAge           = 1
	pairsBySession       = 1
	sessionsByNode       = 1
	transitionsByService = 1
)

// newTables returns empty tables.
func newTables() *tables {
	return &tables{
		acl:       acl.New(),
		nodes:     packedTable[catalog.Node]{table[nodeRow]{layout: nodesLayout()}, nodesPacking()},
		instances: packedTable[catalog.Instance]{table[instanceRow]{layout: instancesLayout()}, instancesPacking()},
		checks:    packedTable[catalog.Check]{table[checkRow]{layout: checksLayout()}, checksPacking()},
		keys: table[catalog.Pair]{layout: &layout[catalog.Pair]{
			indexes: []index[catalog.Pair]{
				{order: func(a, b *catalog.Pair) int { return strings.Compare(a.Key, b.Key) }},
				{
					order: func(a, b *catalog.Pair) int {
						return cmp.Or(strings.Compare(a.Session, b.Session), strings.Compare(a.Key, b.Key))
					},
					includes: func(p *catalog.Pair) bool { return p.Session != "" },
				},
			},
			watches: func(p *catalog.Pair, touch func(watchKey)) { touchPair(p.Key, touch) },
		}},
		tombstones: table[tombstone]{layout: &layout[tombstone]{
			indexes: []index[tombstone]{
				{order: func(a, b *tombstone) int { return strings.Compare(a.Key, b.Key) }},
				{order: func(a, b *tombstone) int { return cmp.Or(cmp.Compare(a.Index, b.Index), strings.Compare(a.Key, b.Key)) }},
			},
			watches: func(*tombstone, func(watchKey)) {}, // deleting the key has already notified its watchers
		}},
		versions: table[version]{layout: &layout[version]{
			indexes: []index[version]{{order: func(a, b *version) int { return strings.Compare(a.Resource, b.Resource) }}},
			watches: func(v *version, touch func(watchKey)) { touch(watchResource(v.Resource)) },
		}},
		dedup:        table[dedupEntry]{layout: dedupLayout()},
		sessions:     table[catalog.Session]{layout: sessionsLayout()},
		observations: table[catalog.Observation]{layout: observationsLayout()},
		delays: table[catalog.LockDelay]{layout: &layout[catalog.LockDelay]{
			indexes: []index[catalog.LockDelay]{{order: func(a, b *catalog.LockDelay) int { return strings.Compare(a.Key, b.Key) }}},
			watches: func(_ *catalog.LockDelay, touch func(watchKey)) { touch(watchDelays()) },
		}},
		coordinates: table[catalog.NodeCoordinate]{layout: &layout[catalog.NodeCoordinate]{
			indexes: []index[catalog.NodeCoordinate]{{order: func(a, b *catalog.NodeCoordinate) int { return catalog.CompareFold(a.Node, b.Node) }}},
			watches: func(*catalog.NodeCoordinate, func(watchKey)) {}, // watched through their resources
		}},
		queries:     table[catalog.PreparedQuery]{layout: queriesLayout()},
		invitations: table[enrolment.Invitation]{layout: invitationsLayout()},
		hosts:       table[enrolment.Host]{layout: hostsLayout()},
		tsigKeys:    table[dynamic.Key]{layout: tsigKeysLayout()},
		records:     table[dynamic.Record]{layout: recordsLayout()},
		usages:      table[dynamic.Usage]{layout: usageLayout()},
		events: table[catalog.Event]{layout: &layout[catalog.Event]{
			indexes: []index[catalog.Event]{{order: func(a, b *catalog.Event) int {
				return cmp.Or(cmp.Compare(a.Index, b.Index), strings.Compare(a.ID, b.ID))
			}}},
			watches: func(*catalog.Event, func(watchKey)) {}, // watched through their resource
		}},
		transitions: table[catalog.HealthTransition]{layout: transitionsLayout()},
		brakes: table[catalog.Brake]{layout: &layout[catalog.Brake]{
			indexes:     []index[catalog.Brake]{{order: func(a, b *catalog.Brake) int { return catalog.CompareFold(a.Service, b.Service) }}},
			watches:     func(b *catalog.Brake, touch func(watchKey)) { touch(watchAnyGuard()); touch(watchGuards(b.Service)) },
			beforeWrite: beforeBrakeWrite,
		}},
	}
}

func transitionsLayout() *layout[catalog.HealthTransition] {
	place := func(a, b *catalog.HealthTransition) int {
		return cmp.Or(catalog.CompareFold(a.Node, b.Node), strings.Compare(a.ID, b.ID))
	}
	return &layout[catalog.HealthTransition]{
		indexes: []index[catalog.HealthTransition]{
			{order: place},
			{order: func(a, b *catalog.HealthTransition) int {
				return cmp.Or(catalog.CompareFold(a.Service, b.Service), place(a, b))
			}},
		},
		watches: func(r *catalog.HealthTransition, touch func(watchKey)) {
			touch(watchAnyGuard())
			touch(watchGuards(r.Service))
		},
		beforeWrite: beforeTransitionWrite,
	}
}

func sessionsLayout() *layout[catalog.Session] {
	byName := func(a, b *catalog.Session) int { return strings.Compare(a.ID, b.ID) }
	return &layout[catalog.Session]{
		indexes: []index[catalog.Session]{
			{order: byName},
			{order: func(a, b *catalog.Session) int { return cmp.Or(catalog.CompareFold(a.Node, b.Node), byName(a, b)) }},
		},
		watches: func(*catalog.Session, func(watchKey)) {}, // watched through their resources
	}
}

func dedupLayout() *layout[dedupEntry] {
	byBytes := func(a, b *dedupEntry) int { return bytes.Compare(a.ID[:], b.ID[:]) }
	return &layout[dedupEntry]{
		indexes: []index[dedupEntry]{
			{order: byBytes},
			{order: func(a, b *dedupEntry) int { return cmp.Or(cmp.Compare(a.Index, b.Index), byBytes(a, b)) }},
		},
		watches: func(*dedupEntry, func(watchKey)) {}, // never watched
	}
}

func observationsLayout() *layout[catalog.Observation] {
	ofCheck := func(a, b *catalog.Observation) int {
		return cmp.Or(catalog.CompareFold(a.Node, b.Node), strings.Compare(a.CheckID, b.CheckID))
	}
	byObserver := func(a, b *catalog.Observation) int { return catalog.CompareFold(a.Observer, b.Observer) }
	return &layout[catalog.Observation]{
		indexes: []index[catalog.Observation]{
			{order: func(a, b *catalog.Observation) int { return cmp.Or(ofCheck(a, b), byObserver(a, b)) }},
			{order: func(a, b *catalog.Observation) int { return cmp.Or(byObserver(a, b), ofCheck(a, b)) }},
		},
		watches: func(*catalog.Observation, func(watchKey)) {}, // watched through the node's resource
	}
}

// taggedIndex indexes rows whose tagged address differs from their main address. Few rows do, so it stays small.
func taggedIndex[T any](place btree.Order[T], own, tagged func(*T) string) index[T] {
	return index[T]{
		order:    func(a, b *T) int { return cmp.Or(compareAddresses(tagged(a), tagged(b)), place(a, b)) },
		includes: func(r *T) bool { return extraAddress(own(r), tagged(r)).IsValid() },
		address:  tagged,
	}
}

// extraAddress returns the tagged address if it differs from the row's main address.
func extraAddress(own, tagged string) netip.Addr {
	if tagged == "" || tagged == own {
		return netip.Addr{}
	}
	if a := addressOf(tagged); a != addressOf(own) {
		return a
	}
	return netip.Addr{}
}

// taggedAt selects the rows with a tagged address.
func taggedAt[T any](a netip.Addr, tagged func(*T) string) btree.Span[T] {
	a = canonicalAddr(a)
	return func(r *T) int { return addressOf(tagged(r)).Compare(a) }
}

// byFamily returns v4 or v6, by the family of a.
func byFamily(a netip.Addr, v4, v6 int) int {
	if a.Unmap().Is4() {
		return v4
	}
	return v6
}
