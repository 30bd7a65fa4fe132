package catalog

import (
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"strings"
)

// History says where a state's rows come from. Indexes of two histories cannot be compared. A server must not follow a
// leader whose history lacks entries that the server holds.
type History struct {
	Level   int // see [Level]; servers compare histories from level 1 on
	Lineage Lineage
	// Origins lists the histories that this one branched from, newest last. At most maxOrigins are kept.
	Origins []Origin `json:",omitempty"`
}

// Origin is the point at which a history branched from an earlier one.
type Origin struct {
	Lineage Lineage
	Index   uint64 // both histories share the entries up to here
}

// maxOrigins bounds how many restores and recoveries a server may miss.
const maxOrigins = 32

// Branch returns a history with a new lineage that branches from h at index.
func (h History) Branch(to Lineage, index uint64) History {
	origins := append(slices.Clone(h.Origins), Origin{h.Lineage, index})
	return History{Level: h.Level, Lineage: to, Origins: origins[max(0, len(origins)-maxOrigins):]}
}

// From returns the last index that h shares with an earlier lineage.
func (h History) From(l Lineage) (index uint64, ok bool) {
	for _, o := range slices.Backward(h.Origins) {
		if o.Lineage == l {
			return o.Index, true
		}
	}
	return 0, false
}

// Includes reports whether h or one of its origins has a lineage with the given hex prefix.
func (h History) Includes(prefix string) bool {
	return strings.HasPrefix(h.Lineage.String(), prefix) || slices.ContainsFunc(h.Origins, func(o Origin) bool { return strings.HasPrefix(o.Lineage.String(), prefix) })
}

// NewLineage returns a random lineage.
func NewLineage() (l Lineage) {
	rand.Read(l[:]) // never fails
	return l
}

// History returns the history of the state.
func (s *Snapshot) History() History { return s.tables.history() }

// HistoryChanged returns a channel that closes when the history may have changed.
func (s *Snapshot) HistoryChanged() <-chan struct{} { return s.watch(watchHistory()) }

func (t *tables) history() History { return History{t.level, t.lineage, t.origins} }

func (t *tables) setHistory(h History) { t.level, t.lineage, t.origins = h.Level, h.Lineage, h.Origins }

// RestoreAs is like [State.RestoreAt], but sets the given history. If its newest origin has index 0, the history
// branches at index.
func (s *State) RestoreAs(r io.Reader, index uint64, h History) error {
	h.Origins = slices.Clone(h.Origins)
	if n := len(h.Origins); n > 0 && h.Origins[n-1].Index == 0 {
		h.Origins[n-1].Index = index
	}
	return s.restoreAt(r, index, func(t *tables) { t.setHistory(h) })
}

// Continue starts a new history from the current rows at a higher index. All query indexes rise to it.
func (s *State) Continue(index uint64, h History) error {
	if index < s.Applied() {
		return fmt.Errorf("continue history: index %d is below %d", index, s.Applied())
	}
	t := s.begin()
	t.versions = newTables().versions
	for v := range s.Snapshot().versions.rows(byID, nil) {
		t.versions.put(t.batch, &version{v.Resource, v.Index})
	}
	t.raiseIndexes(index)
	t.setHistory(h)
	t.resetZoneIndex(index)
	s.replace(t.tables, index, func() { s.watches.notifyAll(t.batch) })
	return nil
}
