package catalog

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/fnv"
)

// Level is the newest version of the state's rules that this build knows. The rules say how
// commands change rows. During a rolling upgrade, old and new servers apply the same log,
// so a server may follow a new rule only once every server knows it. The leader then raises the
// level of the state with a [SetLevel], and all servers switch at that index.
//
// To add a rule, raise Level and test [tx.level] in the command that follows it. New kinds of commands and of
// persisted rows need the same test, because older builds stop at what they cannot read. Followers have no level. If the rule is about rows
// that they hold, [Changes] must carry what was stored: see [tx.stored].
//
//	1: SetLevel itself; a lineage that servers compare before they follow each other; no change of a key by
//	   writing its present value; a grace period for sessions whose node fails; 128 operations in a transaction; a renamed
//	   node keeps its services, checks and sessions; named ports of an instance, and what it says for a mesh; nodes without
//	   an address, where a command skips the node.
//	2: [SetDatacenters] and [SetFailover], with the row that they write; [ChangeACL], with tokens, policies and roles; the token of a prepared query.
//	3: the serial of the DNS zone; records and keys of dynamic DNS updates; the keys that sign zones.
const Level = 3

// SetLevel raises the level of the state. It never lowers it: then the Result is not OK.
type SetLevel struct {
	Level int
	// Lineage is that of the leader. Servers whose histories got mixed before level 1 apply the same log to
	// different rows. They take this lineage, so that they can go on. Their digests then differ.
	Lineage Lineage
}

// UnmarshalJSON fails for a level that this build does not know. The server then stops, because it cannot
// apply what follows as the others do.
func (c *SetLevel) UnmarshalJSON(data []byte) error {
	type plain SetLevel
	var in plain
	if err := json.Unmarshal(data, &in); err != nil {
		return err
	}
	if in.Level > Level {
		return fmt.Errorf("the cluster uses the rules of level %d, this version of muster knows level %d: upgrade this server", in.Level, Level)
	}
	*c = SetLevel(in)
	return nil
}

func (c *SetLevel) apply(t *tx) (Result, error) {
	if c.Level <= t.level {
		return Result{}, nil
	}
	if t.level == 0 {
		t.mixTag = t.sumForMixTag()
	}
	t.level, t.lineage = c.Level, c.Lineage
	if t.zone == nil && t.level >= levelDNS {
		t.setZone(&Zone{})
	}
	t.tell(watchHistory())
	return Result{OK: true}, nil
}

// levelRecord is what servers know of their history, on disk.
type levelRecord struct {
	Level   int
	MixTag  uint64   `json:"Digest"`
	Origins []Origin `json:",omitempty"`
}

// sumForMixTag hashes the rows as the release dd41eac does.
func (t *tables) sumForMixTag() uint64 {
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

// MixTag returns a hash of the rows at the moment the cluster reached level 1, 0 before that. Agents of the release dd41eac take a server
// that gossips another one for a server with other data, so it must be made and kept as they do. Later ones compare a [Digest].
func (s *Snapshot) MixTag() uint64 { return s.mixTag }

// Level returns the version of the rules that commands follow, 0 if it was never raised.
func (s *Snapshot) Level() int { return s.level }
