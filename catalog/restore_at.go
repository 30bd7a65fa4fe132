package catalog

import (
	"fmt"
	"io"
)

// resRestored is the resource of the last RestoreAt, which counts as a change to every key.
const resRestored = "restored"

// RestoreAt restores an older state as a new change at a raft index that no state has reached. Rows keep their indexes,
// but the applied index and every query index rise to index, so all blocking queries return. The state continues under
// a new lineage. The same bytes at the same index give equal states.
func (s *State) RestoreAt(r io.Reader, index uint64) error {
	return s.restoreAt(r, index, func(t *tables) { t.lineage = branchLineage(t.lineage, index) })
}

func (s *State) restoreAt(r io.Reader, index uint64, name func(*tables)) error {
	s.batch++
	t := newTables()
	t.batch = s.batch
	was, err := t.readPersisted(r)
	if err == nil && was > index {
		err = fmt.Errorf("its index is %d, past %d", was, index)
	}
	if err != nil {
		return fmt.Errorf("restore catalog: %w", err)
	}
	t.raiseIndexes(index)
	name(t)
	t.resetZoneIndex(index)
	s.replace(t, index, func() { s.watches.notifyAll(t.batch) })
	return nil
}

// raiseIndexes sets the index of every resource, including removed ones. The rows are not published yet, so they may be
// modified.
func (t *tables) raiseIndexes(index uint64) {
	t.sums.drop(sumOf(&t.versions))
	for _, r := range []string{
		resNodes, resServiceList, resChecks, resNodeGone, resServiceGone, resTombstoneFloor, resOnceFloor, resBrakes, resSessions, resSessionGone,
		resCoordinates, resCoordinateGone, resQueries, resRestored,
	} {
		if t.version(r) == nil {
			t.versions.put(t.batch, &version{Resource: r})
		}
	}
	for v := range t.versions.rows(byID, nil) {
		v.Index = index
	}
	t.sums.add(sumOf(&t.versions))
}
