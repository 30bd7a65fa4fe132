package state

import (
	"encoding/binary"
	"hash/fnv"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/internal/rowjson"
	"muster/catalog/pkg/levels"
)

// This file has what exists only for agents and clusters of older levels; see [catalog.Level]. A rule that is one
// comparison with the level stays in the function that applies it.

// Require returns an error while a server lacks a feature. The leader refuses its commands anyway. Callers ask first to
// save work, or to wait for the feature.
func (s *Snapshot) Require(f command.Feature) error { return f.Require(s.Level()) }

// Level 0 has no named ports, no mesh settings and no nodes without an address.

// needsAddress reports whether a new node needs an address even if the command skips the node update.
func (t *tx) needsAddress() bool { return t.level == 0 && !t.follower }

// needsLevel1 reports whether a command may have a different result at level 0.
func needsLevel1(cmd command.Command) bool {
	c, is := cmd.(*command.Register)
	return is && (c.Node.Address == "" || c.Instance != nil && (len(c.Instance.Ports) > 0 || c.Instance.Mesh != nil))
}

// WithLevel adapts a change for a follower of level 3 that has a lineage. Such a follower applies changes at level 0 by
// default, and forgets the level when it restarts or loads rows. So each change that needs level 1 starts with a
// [command.SetLevel].
func (c *Change) WithLevel(lineage catalog.Lineage) (*Change, error) {
	if !c.level1 {
		return c, nil
	}
	cmd, err := c.decoded()
	if err != nil {
		return nil, err
	}
	parts := []command.Command{cmd}
	if b, is := cmd.(*command.Batch); is {
		parts = b.Commands
	}
	return newChange(c.Index, append([]command.Command{&command.SetLevel{Level: 1, Lineage: lineage}}, parts...)), nil
}

// Agents of level 3 have no digests. They compare these values instead.

// computeMixTag hashes the rows as servers of level 3 do.
func (t *tables) computeMixTag() uint64 {
	h := fnv.New64a()
	add := func(index uint64, names ...string) {
		h.Write(binary.BigEndian.AppendUint64(nil, index))
		for _, n := range names {
			h.Write(append([]byte(n), 0))
		}
	}
	h.Write(t.lineage[:])
	for r := range t.nodes.rows(byID, nil) {
		add(r.ModifyIndex, r.Name)
	}
	for r := range t.instances.rows(byID, nil) {
		add(r.ModifyIndex, r.Node, r.ID)
	}
	for r := range t.checks.rows(byID, nil) {
		add(r.ModifyIndex, r.Node, r.ID)
	}
	for r := range t.keys.rows(byID, nil) {
		add(r.ModifyIndex, r.Key)
	}
	return h.Sum64()
}

// MixTag returns a hash of the rows at the time the cluster reached level 1, or 0 before that. Agents of level 3
// treat a server that gossips a different tag as having different data, so it must be computed as they do.
// Later ones compare a [Digest].
func (s *Snapshot) MixTag() uint64 { return scalarsOf(s).mixTag }

// ChangedIndex returns the index of the last change to the rows that level 2 or 3 adds to the feed, or 0. Followers of
// level 3 compare it with their own, to detect a copy that an older release made without these rows.
func (s *Snapshot) ChangedIndex(level int) uint64 {
	switch level {
	case catalog.LevelACL:
		return s.versionIndex(resACL)
	case catalog.LevelDNS:
		return s.versionIndex(resRecords)
	}
	return 0
}

// Agents of level 5 hash the fields of that level apart from their rows, and leave out the condition of a check.

// hashLimitAndRules hashes an address limit and tag rules. The hash is 0 if there is neither.
func hashLimitAndRules(h *hasher, i *catalog.Instance) (sum uint64) {
	if i.AddressLimit() != 0 {
		sum += h.binary(recordInstance, i.Node+"\x00"+i.ID, uint64(i.AddressLimit()))
	}
	if len(i.TagRules) > 0 {
		rules := levels.At(catalog.LevelTagRules, i.TagRules)
		sum += hashFields(h, recordInstance, &catalog.Instance{Node: i.Node, ID: i.ID, TagRules: rules}, rowjson.WriteInstance)
	}
	return sum
}

// hashLogin hashes a token's auth method and workload. The hash is 0 if it has none.
func hashLogin(h *hasher, t *acl.Token) uint64 {
	if t.AuthMethod == "" {
		return 0
	}
	return h.binary(recordToken, t.AccessorID+"\x00"+t.AuthMethod+"\x00"+t.Workload)
}

// trimTombstonesSingly is the rule below catalog.LevelFloors. Each deletion moves the one floor of all keys.
func (t *tx) trimTombstonesSingly() {
	for t.tombstones.len() > maxTombstones {
		oldest := t.tombstones.first(tombstonesByAge, nil)
		remove(t, &t.tombstones, oldest)
		put(t, &t.versions, &version{Resource: resTombstoneFloor, Index: oldest.Index})
	}
}
