package state

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"muster/catalog"
	"muster/catalog/command"
)

func applySetLevel(t *tx, c *command.SetLevel) (command.Result, error) {
	if c.Level <= t.level {
		return command.Result{}, nil
	}
	if t.level == 0 {
		t.mixTag = t.computeMixTag()
	}
	t.keepOwnACL(c.Level)
	reshapes := reshapesZones(t.level, c.Level)
	t.level, t.lineage = c.Level, c.Lineage
	if t.zone == nil && t.level >= catalog.LevelDNS {
		t.setZone(&catalog.Zone{})
	} else if t.zone != nil && reshapes {
		t.setZone(new(*t.zone))
	}
	t.notify(watchLineage())
	return command.Result{OK: true}, nil
}

// levelRecord is the persisted form of a server's ancestry.
type levelRecord struct {
	Level   int
	MixTag  uint64           `json:"Digest"`
	Origins []catalog.Origin `json:",omitempty"`
}

func levelRow() descriptor {
	return &singleDescriptor[levelRecord]{
		rowType: rowType[levelRecord]{kind: recordLevel, name: "level"},
		get: func(t *tables) *levelRecord {
			if t.level <= 0 {
				return nil
			}
			return &levelRecord{t.level, t.mixTag, t.origins}
		},
		set:      func(t *tables, r *levelRecord) { t.level, t.mixTag, t.origins = r.Level, r.MixTag, r.Origins },
		unhashed: true, // a [Digest] names its level
	}
}

// Level returns the version of the rules in effect; see [catalog.Level].
func (s *Snapshot) Level() int { return scalarsOf(s).level }

func lineageRow() descriptor {
	return &singleDescriptor[catalog.Lineage]{
		rowType: rowType[catalog.Lineage]{kind: recordLineage, name: "lineage", copied: true},
		get: func(t *tables) *catalog.Lineage {
			if (t.lineage == catalog.Lineage{}) {
				return nil
			}
			return &t.lineage
		},
		set:      func(t *tables, l *catalog.Lineage) { t.lineage = *l },
		unhashed: true, // a [Digest] names its lineage
	}
}

func applySetLineage(t *tx, c *command.SetLineage) (command.Result, error) {
	switch {
	case c.Lineage == catalog.Lineage{}:
		return command.Result{}, catalog.Errorf(catalog.Invalid, "lineage is missing")
	case t.lineage != catalog.Lineage{}:
		return command.Result{}, nil
	}
	t.lineage = c.Lineage
	return command.Result{OK: true}, nil
}

// Lineage returns the state's lineage, or zero if none is set.
func (s *Snapshot) Lineage() catalog.Lineage { return scalarsOf(s).lineage }

// branchLineage derives the lineage that branches from l at index. The result is never zero, even if l is.
func branchLineage(l catalog.Lineage, index uint64) catalog.Lineage {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(l[:], index))
	return catalog.Lineage(sum[:len(l)])
}

// Ancestry returns the lineage of the state and its origins.
func (s *Snapshot) Ancestry() catalog.Ancestry { return scalarsOf(s).ancestry() }

// LineageChanged returns a channel that closes when the lineage or the level may have changed.
func (s *Snapshot) LineageChanged() <-chan struct{} { return s.watch(watchLineage()) }

func (t *scalars) ancestry() catalog.Ancestry {
	return catalog.Ancestry{Level: t.level, Lineage: t.lineage, Origins: t.origins}
}

func (t *scalars) setAncestry(h catalog.Ancestry) {
	t.level, t.lineage, t.origins = h.Level, h.Lineage, h.Origins
}

// RestoreAs is like [State.RestoreAt], but sets the given ancestry. If its newest origin has index 0, the lineage
// branches at index.
func (s *State) RestoreAs(r io.Reader, index uint64, h catalog.Ancestry) error {
	h.Origins = slices.Clone(h.Origins)
	if n := len(h.Origins); n > 0 && h.Origins[n-1].Index == 0 {
		h.Origins[n-1].Index = index
	}
	return restoreAt(s, r, index, func(t *scalars) { t.setAncestry(h) })
}

// Continue starts a new lineage from the current rows at a higher index. All query indexes rise to it.
func (s *State) Continue(index uint64, h catalog.Ancestry) error {
	if index < s.Applied() {
		return fmt.Errorf("continue history: index %d is below %d", index, s.Applied())
	}
	t := beginTx(s)
	t.versions = newTables().versions
	for v := range tablesOf(s.Snapshot()).versions.rows(byID, nil) {
		t.versions.put(t.batch, &version{v.Resource, v.Index})
	}
	t.raiseIndexes(index)
	t.setAncestry(h)
	t.resetZoneIndex(index)
	replaceTables(s, t.tables, index, func() { s.watches.notifyAll(t.batch) })
	return nil
}
