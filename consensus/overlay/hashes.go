package overlay

import (
	"maps"
	"slices"

	"muster/catalog/state"
)

// hashes returns the facts to announce, sorted, and never nil. If the uncommitted ones are too many, the whole node
// counts as failed: a full announcement must not bring an instance back.
//
// Lost ordinary tags only fill the room that is left, as committed facts do. A deployment may change the version tags of
// all services of a host. An old tag that stays until the commit harms less than a host without any name.
//
// Foreign facts come last of all. Otherwise a token for one service could fail any host, by registering a few hundred
// instances on it through the catalog.
func (o *ownFacts) hashes(snap *state.Snapshot) []uint32 {
	facts := map[fact]bool{}
	var lostTags, foreign []fact
	for _, u := range o.uncommitted {
		lostTags = append(lostTags, u.lostTags...)
		foreign = append(foreign, u.foreign...)
		for _, f := range u.facts {
			facts[f] = true
		}
	}
	if len(facts) > maxFacts {
		return []uint32{fact{kind: failed}.hash()}
	}

	slices.SortFunc(lostTags, compareFacts)
	slices.SortFunc(foreign, compareFacts)
	failures := slices.SortedFunc(maps.Keys(o.failures), compareFacts)
	removals := newestFirst(o.removals)
	gone := slices.DeleteFunc(slices.Clone(removals), func(f fact) bool { return f.kind == untagged })
	for _, f := range slices.Concat(failures, gone, lostTags, removals, foreign) {
		if o.holds(f) && len(facts) < maxFacts {
			facts[f] = true
		}
	}

	hashes := make(map[uint32]bool, len(facts))
	for f := range facts {
		hashes[f.hash()] = true
	}
	o.dropLookalikes(hashes, snap)

	sorted := slices.AppendSeq(make([]uint32, 0, len(hashes)), maps.Keys(hashes))
	slices.Sort(sorted)
	return sorted
}

// dropLookalikes removes the hashes that a receiver would also read as something untrue about the node or one of its
// instances. The hash is short and has no key, so anybody can find an ID whose deregistration looks like the failure of a
// neighbour.
func (o *ownFacts) dropLookalikes(hashes map[uint32]bool, snap *state.Snapshot) {
	if len(hashes) == 0 {
		return
	}

	dropUntrue := func(facts []fact) {
		for _, f := range facts {
			if hashes[f.hash()] && !o.holds(f) {
				delete(hashes, f.hash())
			}
		}
	}

	dropUntrue(healthFacts(""))
	for id, i := range o.instances {
		dropUntrue(healthFacts(id))
		dropUntrue(removable(i, o.nodeAddress))
		if i.EnableTagOverride { // receivers test the tags of the catalog, which the store does not have
			dropUntrue(removable(snap.Instance(o.node, id), o.nodeAddress))
		}
	}
}

// healthFacts returns the facts that the checks of an instance can make true, or for "" those of the node.
func healthFacts(id string) []fact {
	return []fact{{kind: failed, id: id}, {kind: inMaintenance, id: id}}
}
