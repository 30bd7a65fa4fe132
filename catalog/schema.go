package catalog

import (
	"bytes"
	"cmp"
	"strings"

	"muster/catalog/acl"
	"muster/catalog/dynamic"
	"muster/catalog/zonekeys"
)

// tables is one version of all rows. It is immutable once published.
type tables struct {
	batch        uint64 // the batch that wrote it
	nodes        packedTable[Node]
	instances    packedTable[Instance]
	checks       packedTable[Check]
	keys         table[Pair]
	tombstones   table[tombstone]  // deleted keys, so that query indexes never fall
	versions     table[version]    // last index of each watched resource
	dedup        table[dedupEntry] // outcomes of Once commands
	sessions     table[Session]
	delays       table[LockDelay] // keys that cannot be acquired
	observations table[Observation]
	coordinates  table[NodeCoordinate]
	dedupBytes   int // total cost of the dedup entries
	transitions  table[HealthTransition]
	brakes       table[Brake]
	events       table[Event]
	queries      table[PreparedQuery]
	tsigKeys     table[dynamic.Key]
	records      table[dynamic.Record]
	usages       table[dynamic.Usage] // derived from records
	acl          acl.Tables
	autopilot    *Autopilot    // nil: never set
	datacenters  *Datacenters  // nil: never set
	zoneKeys     *zonekeys.Set // nil: the DNS zones are not signed
	zone         *Zone         // nil before catalog.LevelDNS
	lineage      Lineage
	level        int    // see catalog.Level
	mixTag       uint64 // see MixTag
	origins      []Origin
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
		nodes:     packedTable[Node]{table[nodeRow]{layout: nodesLayout()}, nodesPacking()},
		instances: packedTable[Instance]{table[instanceRow]{layout: instancesLayout()}, instancesPacking()},
		checks:    packedTable[Check]{table[checkRow]{layout: checksLayout()}, checksPacking()},
		keys: table[Pair]{layout: &layout[Pair]{
			indexes: []index[Pair]{
				{order: func(a, b *Pair) int { return strings.Compare(a.Key, b.Key) }},
				{
					order: func(a, b *Pair) int {
						return cmp.Or(strings.Compare(a.Session, b.Session), strings.Compare(a.Key, b.Key))
					},
					includes: func(p *Pair) bool { return p.Session != "" },
				},
			},
			watches: func(p *Pair, touch func(watchKey)) { touchPair(p.Key, touch) },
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
		sessions:     table[Session]{layout: sessionsLayout()},
		observations: table[Observation]{layout: observationsLayout()},
		delays: table[LockDelay]{layout: &layout[LockDelay]{
			indexes: []index[LockDelay]{{order: func(a, b *LockDelay) int { return strings.Compare(a.Key, b.Key) }}},
			watches: func(_ *LockDelay, touch func(watchKey)) { touch(watchDelays()) },
		}},
		coordinates: table[NodeCoordinate]{layout: &layout[NodeCoordinate]{
			indexes: []index[NodeCoordinate]{{order: func(a, b *NodeCoordinate) int { return CompareFold(a.Node, b.Node) }}},
			watches: func(*NodeCoordinate, func(watchKey)) {}, // watched through their resources
		}},
		queries:  table[PreparedQuery]{layout: queriesLayout()},
		tsigKeys: table[dynamic.Key]{layout: tsigKeysLayout()},
		records:  table[dynamic.Record]{layout: recordsLayout()},
		usages:   table[dynamic.Usage]{layout: usageLayout()},
		events: table[Event]{layout: &layout[Event]{
			indexes: []index[Event]{{order: func(a, b *Event) int {
				return cmp.Or(cmp.Compare(a.Index, b.Index), strings.Compare(a.ID, b.ID))
			}}},
			watches: func(*Event, func(watchKey)) {}, // watched through their resource
		}},
		transitions: table[HealthTransition]{layout: transitionsLayout()},
		brakes: table[Brake]{layout: &layout[Brake]{
			indexes:     []index[Brake]{{order: func(a, b *Brake) int { return CompareFold(a.Service, b.Service) }}},
			watches:     func(b *Brake, touch func(watchKey)) { touch(watchAnyGuard()); touch(watchGuards(b.Service)) },
			beforeWrite: beforeBrakeWrite,
		}},
	}
}

func transitionsLayout() *layout[HealthTransition] {
	place := func(a, b *HealthTransition) int {
		return cmp.Or(CompareFold(a.Node, b.Node), strings.Compare(a.ID, b.ID))
	}
	return &layout[HealthTransition]{
		indexes: []index[HealthTransition]{
			{order: place},
			{order: func(a, b *HealthTransition) int { return cmp.Or(CompareFold(a.Service, b.Service), place(a, b)) }},
		},
		watches:     func(r *HealthTransition, touch func(watchKey)) { touch(watchAnyGuard()); touch(watchGuards(r.Service)) },
		beforeWrite: beforeTransitionWrite,
	}
}

func sessionsLayout() *layout[Session] {
	byName := func(a, b *Session) int { return strings.Compare(a.ID, b.ID) }
	return &layout[Session]{
		indexes: []index[Session]{
			{order: byName},
			{order: func(a, b *Session) int { return cmp.Or(CompareFold(a.Node, b.Node), byName(a, b)) }},
		},
		watches: func(*Session, func(watchKey)) {}, // watched through their resources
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

func observationsLayout() *layout[Observation] {
	ofCheck := func(a, b *Observation) int {
		return cmp.Or(CompareFold(a.Node, b.Node), strings.Compare(a.CheckID, b.CheckID))
	}
	byWhom := func(a, b *Observation) int { return CompareFold(a.Observer, b.Observer) }
	return &layout[Observation]{
		indexes: []index[Observation]{
			{order: func(a, b *Observation) int { return cmp.Or(ofCheck(a, b), byWhom(a, b)) }},
			{order: func(a, b *Observation) int { return cmp.Or(byWhom(a, b), ofCheck(a, b)) }},
		},
		watches: func(*Observation, func(watchKey)) {}, // watched through the node's resource
	}
}
