package catalog

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
)

// Lineage is the ID of a state's history. Two states with the same lineage and index are equal. Indexes of different
// lineages cannot be compared. A rebuilt cluster gets a new lineage, so a copy of the old state is not mistaken for an
// earlier version of the new one. Zero means not set yet.
type Lineage [16]byte

// SetLineage sets the history's ID. Only the first one in a log takes effect; the Result of later ones is not OK.
type SetLineage struct{ Lineage Lineage }

func applySetLineage(t *tx, c *SetLineage) (Result, error) {
	switch {
	case c.Lineage == Lineage{}:
		return Result{}, Errorf(Invalid, "lineage is missing")
	case t.lineage != Lineage{}:
		return Result{}, nil
	}
	t.lineage = c.Lineage
	return Result{OK: true}, nil
}

// Lineage returns the state's lineage, or zero if none is set.
func (s *Snapshot) Lineage() Lineage { return s.lineage }

// branchLineage derives the lineage of a history that branches from l at index. The result is never zero, even if l is.
func branchLineage(l Lineage, index uint64) Lineage {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(l[:], index))
	return Lineage(sum[:len(l)])
}

// String returns the lineage in hex.
func (l Lineage) String() string { return hex.EncodeToString(l[:]) }

// MarshalText implements encoding.TextMarshaler.
func (l Lineage) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *Lineage) UnmarshalText(text []byte) error {
	id, err := ParseID(string(text))
	if err != nil {
		return fmt.Errorf("lineage: %w", err)
	}
	*l = id
	return nil
}

// ParseID parses the hex form of a 16-byte ID.
func ParseID(text string) (id [16]byte, err error) {
	b, err := hex.DecodeString(text)
	if err == nil && len(b) != len(id) {
		err = fmt.Errorf("id has %d bytes, want %d", len(b), len(id))
	}
	if err != nil {
		return id, err
	}
	return [16]byte(b), nil
}
