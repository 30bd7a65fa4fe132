package catalog

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/fnv"
)

// Level is the newest version of the state's rules that this build knows.
//
// During a rolling upgrade, old and new servers apply the same log. So a server may follow a new rule only once every
// server knows it. The leader then commits a SetLevel command, and all servers switch at that index.
//
// To add a rule, raise Level and check the state's level where the rule applies. New commands and new kinds of
// persisted rows need the same check, because older builds stop at what they cannot read. Feed followers have no level,
// so the feed must carry rows as the servers stored them.
//
// Level 1 adds:
//   - SetLevel itself, and a lineage that servers compare before they follow each other
//   - writing a key's current value is no change
//   - a grace period for sessions whose node fails
//   - 128 operations in a transaction
//   - a renamed node keeps its services, checks and sessions
//   - named ports and mesh settings of an instance
//   - nodes without an address, if the command skips the node update
//
// Level 2 adds the list of remote datacenters, ACLs, and the token of a prepared query.
//
// Level 3 adds the zone serial, dynamic DNS records with their TSIG keys, and DNSSEC keys.
const Level = 3

// SetLevel raises the level of the state. If the state is at that level or higher, the Result is not OK.
type SetLevel struct {
	Level int
	// Lineage is the leader's. Servers whose histories got mixed before level 1 apply the same log to different rows.
	// They adopt this lineage so that they can continue, and their digests then differ.
	Lineage Lineage
}

// UnmarshalJSON fails for a level that this build does not know. The server then stops, because it would apply later
// entries differently from the others.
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

func applySetLevel(t *tx, c *SetLevel) (Result, error) {
	if c.Level <= t.level {
		return Result{}, nil
	}
	if t.level == 0 {
		t.mixTag = t.computeMixTag()
	}
	t.level, t.lineage = c.Level, c.Lineage
	if t.zone == nil && t.level >= LevelDNS {
		t.setZone(&Zone{})
	}
	t.notify(watchHistory())
	return Result{OK: true}, nil
}

// levelRecord is the persisted form of a server's history.
type levelRecord struct {
	Level   int
	MixTag  uint64   `json:"Digest"`
	Origins []Origin `json:",omitempty"`
}

// computeMixTag hashes the rows as release dd41eac does.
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

// MixTag returns a hash of the rows at the time the cluster reached level 1, or 0 before that. Agents of release
// dd41eac treat a server that gossips a different tag as having different data, so it must be computed as they do.
// Later releases compare a [Digest].
func (s *Snapshot) MixTag() uint64 { return s.mixTag }

// Level returns the version of the rules in effect; see [catalog.Level].
func (s *Snapshot) Level() int { return s.level }
