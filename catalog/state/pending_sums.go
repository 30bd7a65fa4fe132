package state

import (
	"cmp"

	"muster/catalog"
)

// An instance with tag rules is expensive to hash, because each level has its own form of the rules. One entry may also
// write it dozens of times: once for each tag that it gains or loses, and once for each epoch. The hashes of the versions in
// between would cancel out in the sums. So only the first and the last version are hashed, at the end of the entry.

// countWrite moves the sums from one version of a row to the next. Either may be nil.
func (r *rowType[T]) countWrite(t *tx, old, now *T) {
	if was, isInstance := any(old).(*catalog.Instance); isInstance && t.postponeSums(was, any(now).(*catalog.Instance)) {
		return
	}
	r.countChange(t, old, now)
}

func (r *rowType[T]) countChange(t *tx, old, now *T) {
	if old != nil {
		r.count(t.hasher, &t.sums, old, -1)
	}
	if now != nil {
		r.count(t.hasher, &t.sums, now, 1)
	}
}

// postponeSums reports whether it has left the write of an instance to [tx.flushSums].
func (t *tx) postponeSums(old, now *catalog.Instance) bool {
	if t.hasher == nil {
		return false
	}

	i := cmp.Or(now, old)
	if len(i.TagRules) == 0 && len(t.pendingSums) == 0 {
		return false
	}

	at := placeOf(i.Node, i.ID)
	if _, pending := t.pendingSums[at]; !pending {
		remember(&t.pendingSums, at, old)
	}
	return true
}

// flushSums brings the sums up to date. It must run before the tables are saved or published.
func (t *tx) flushSums() {
	for at, counted := range t.pendingSums {
		t.instances.typeOfRows().countChange(t, counted, t.instance(at.Node, at.ServiceID))
	}
	t.pendingSums = nil
}
