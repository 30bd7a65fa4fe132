package state

import (
	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/levels"
)

// This file has all that follows from the tag `level` of a field in a command or row.

// withKnownFields returns a command without the fields that the cluster's level lacks. Older servers drop them when they
// decode it. A follower stores what its server stored.
func (t *tx) withKnownFields(c command.Command) command.Command {
	if t.follower {
		return c
	}
	return levels.At(t.level, c)
}

// countFields adds a row to the sums, so that the digest of each level covers the row as that release holds it. sign
// is 1 or -1.
func (r *rowType[T]) countFields(h *hasher, sums *rowSums, row *T, sign uint64) {
	if r.hashLevel5 != nil {
		sums.hashes[5] += sign * r.hashLevel5(h, row)
	}
	holders := r.audienceOf(row)
	oldest := levels.At(catalog.LevelDigests, row)
	if oldest != row && levels.At(catalog.LevelFields-1, row) != row { // most rows have no such field
		below := r.hashOf(h, levels.At(catalog.LevelFields-1, row))
		for level := catalog.LevelFields; level <= levels.Newest[T](); level++ {
			hash := r.hashOf(h, levels.At(level, row))
			sums.hashes[max(holders, audience(level))] += sign * (hash - below)
			below = hash
		}
	}
	sums.hashes[holders] += sign * r.hashOf(h, oldest) // last, because the row's size is read from the hasher
}

// putLaterFields stores an instance that differs from the old one at most in fields that some followers drop.
//
// All followers must have our indexes, so none of them moves an index for such a field. To move one, a server first
// writes the instance with a change that every release sees. The new row takes that back in the same entry, so no
// reader finds it.
func (t *tx) putLaterFields(old, i *catalog.Instance) {
	if levels.SameAfter(catalog.LevelDigests, old, i) {
		return
	}
	if !t.follower && t.level >= catalog.LevelFields && !i.SameRegistration(old) {
		interim := *old
		interim.EnableTagOverride = !old.EnableTagOverride // no other row depends on it
		t.putAndSendInstance(&interim)
		t.putInstance(i)
		return
	}
	i.CreateIndex, i.ModifyIndex = old.CreateIndex, old.ModifyIndex
	put(t, &t.instances, i)
	t.notify(watchResource(resNode(i.Node)))
	t.notify(watchResource(resService(i.Name)))
}
