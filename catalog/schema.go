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
	graves       table[grave]   // deleted keys, so that query indexes never fall
	versions     table[version] // last index of each watched resource
	memories     table[memory]  // outcomes of Once commands
	sessions     table[Session]
	delays       table[Delay] // keys that cannot be acquired
	observations table[Observation]
	coordinates  table[NodeCoordinate]
	remembered   int // total cost of the dedup entries
	turns        table[Turn]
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
type grave struct {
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
	byID               = 0 // the primary index of every table
	nodesByUUID        = 1
	nodesByAddress     = 2
	instancesByService = 1
	instancesByAddress = 2
	checksByOwner      = 1
	checksObserved     = 2
	nodesObserving     = 3
	nodesByIPv4        = 4 // tagged addresses
	nodesByIPv6        = 5
	instancesByIPv4    = 3
	instancesByIPv6    = 4
	byObserver         = 1
	gravesByAge        = 1
	memoriesByAge      = 1
	pairsBySession     = 1
	sessionsByNode     = 1
	turnsByService     = 1
)

// newTables returns empty tables.
func newTables() *tables {
	return &tables{
		acl:       acl.New(),
		nodes:     packedTable[Node]{table[nodeRow]{layout: layoutOfNodes()}, packingOfNodes()},
		instances: packedTable[Instance]{table[instanceRow]{layout: layoutOfInstances()}, packingOfInstances()},
		checks:    packedTable[Check]{table[checkRow]{layout: layoutOfChecks()}, packingOfChecks()},
		keys: table[Pair]{layout: &layout[Pair]{
			indexes: []index[Pair]{
				{order: func(a, b *Pair) int { return strings.Compare(a.Key, b.Key) }},
				{
					order: func(a, b *Pair) int {
						return cmp.Or(strings.Compare(a.Session, b.Session), strings.Compare(a.Key, b.Key))
					},
					holds: func(p *Pair) bool { return p.Session != "" },
				},
			},
			watches: func(p *Pair, touch func(watchKey)) { touchPair(p.Key, touch) },
		}},
		graves: table[grave]{layout: &layout[grave]{
			indexes: []index[grave]{
				{order: func(a, b *grave) int { return strings.Compare(a.Key, b.Key) }},
				{order: func(a, b *grave) int { return cmp.Or(cmp.Compare(a.Index, b.Index), strings.Compare(a.Key, b.Key)) }},
			},
			watches: func(*grave, func(watchKey)) {}, // deleting the key has already notified its watchers
		}},
		versions: table[version]{layout: &layout[version]{
			indexes: []index[version]{{order: func(a, b *version) int { return strings.Compare(a.Resource, b.Resource) }}},
			watches: func(v *version, touch func(watchKey)) { touch(watchResource(v.Resource)) },
		}},
		memories:     table[memory]{layout: layoutOfMemories()},
		sessions:     table[Session]{layout: layoutOfSessions()},
		observations: table[Observation]{layout: layoutOfObservations()},
		delays: table[Delay]{layout: &layout[Delay]{
			indexes: []index[Delay]{{order: func(a, b *Delay) int { return strings.Compare(a.Key, b.Key) }}},
			watches: func(_ *Delay, touch func(watchKey)) { touch(watchDelays()) },
		}},
		coordinates: table[NodeCoordinate]{layout: &layout[NodeCoordinate]{
			indexes: []index[NodeCoordinate]{{order: func(a, b *NodeCoordinate) int { return compareFold(a.Node, b.Node) }}},
			watches: func(*NodeCoordinate, func(watchKey)) {}, // watched through their resources
		}},
		queries:  table[PreparedQuery]{layout: layoutOfQueries()},
		tsigKeys: table[dynamic.Key]{layout: layoutOfTSIGKeys()},
		records:  table[dynamic.Record]{layout: layoutOfRecords()},
		usages:   table[dynamic.Usage]{layout: layoutOfUsage()},
		events: table[Event]{layout: &layout[Event]{
			indexes: []index[Event]{{order: func(a, b *Event) int {
				return cmp.Or(cmp.Compare(a.Index, b.Index), strings.Compare(a.ID, b.ID))
			}}},
			watches: func(*Event, func(watchKey)) {}, // watched through their resource
		}},
		turns: table[Turn]{layout: layoutOfTurns()},
		brakes: table[Brake]{layout: &layout[Brake]{
			indexes: []index[Brake]{{order: func(a, b *Brake) int { return compareFold(a.Service, b.Service) }}},
			watches: func(b *Brake, touch func(watchKey)) { touch(watchAnyGuard()); touch(watchGuards(b.Service)) },
			zoned:   zonedBrake,
		}},
	}
}

func layoutOfTurns() *layout[Turn] {
	place := func(a, b *Turn) int { return cmp.Or(compareFold(a.Node, b.Node), strings.Compare(a.ID, b.ID)) }
	return &layout[Turn]{
		indexes: []index[Turn]{
			{order: place},
			{order: func(a, b *Turn) int { return cmp.Or(compareFold(a.Service, b.Service), place(a, b)) }},
		},
		watches: func(r *Turn, touch func(watchKey)) { touch(watchAnyGuard()); touch(watchGuards(r.Service)) },
		zoned:   zonedTurn,
	}
}

func layoutOfSessions() *layout[Session] {
	byName := func(a, b *Session) int { return strings.Compare(a.ID, b.ID) }
	return &layout[Session]{
		indexes: []index[Session]{
			{order: byName},
			{order: func(a, b *Session) int { return cmp.Or(compareFold(a.Node, b.Node), byName(a, b)) }},
		},
		watches: func(*Session, func(watchKey)) {}, // watched through their resources
	}
}

func layoutOfMemories() *layout[memory] {
	byBytes := func(a, b *memory) int { return bytes.Compare(a.ID[:], b.ID[:]) }
	return &layout[memory]{
		indexes: []index[memory]{
			{order: byBytes},
			{order: func(a, b *memory) int { return cmp.Or(cmp.Compare(a.Index, b.Index), byBytes(a, b)) }},
		},
		watches: func(*memory, func(watchKey)) {}, // never watched
	}
}

func layoutOfObservations() *layout[Observation] {
	ofCheck := func(a, b *Observation) int {
		return cmp.Or(compareFold(a.Node, b.Node), strings.Compare(a.CheckID, b.CheckID))
	}
	byWhom := func(a, b *Observation) int { return compareFold(a.Observer, b.Observer) }
	return &layout[Observation]{
		indexes: []index[Observation]{
			{order: func(a, b *Observation) int { return cmp.Or(ofCheck(a, b), byWhom(a, b)) }},
			{order: func(a, b *Observation) int { return cmp.Or(byWhom(a, b), ofCheck(a, b)) }},
		},
		watches: func(*Observation, func(watchKey)) {}, // watched through the node's resource
	}
}
