package archive

import (
	"io"
	"os"

	"muster/catalog"
	"muster/catalog/state"
)

// extent says how much a snapshot holds. It decides whether the snapshot may take the place of another.
type extent struct {
	index uint64
	// empty means no keys and no services. The instances of the servers do not count, because every cluster has them.
	empty bool
}

func extentOf(s *state.Snapshot) extent {
	return newExtent(s.Index, s.Counts(), len(s.InstancesOf(catalog.ServersService)))
}

// readExtent verifies an archive, and returns its extent.
func readExtent(r io.Reader) (Meta, extent, error) {
	servers := 0
	m, err := verifyForSaving(r, func(row state.Row) {
		if catalog.EqualFold(row.Service(), catalog.ServersService) {
			servers++
		}
	})
	return m, newExtent(m.Index, m.Counts, servers), err
}

func newExtent(index uint64, rows catalog.Counts, servers int) extent {
	return extent{index: index, empty: rows.Keys == 0 && rows.Instances == servers}
}

// losesDataOf reports whether e is older than the snapshot in a file, or empty while that is not.
func (e extent) losesDataOf(other Meta, path string) bool {
	if e.index < other.Index {
		return true
	}
	return e.empty && !isKnownEmpty(other, path)
}

// isKnownEmpty reports whether a file holds an empty snapshot. One that cannot be read may hold anything.
func isKnownEmpty(m Meta, path string) bool {
	if m.Counts.Keys > 0 {
		return false
	}

	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()

	_, e, err := readExtent(f)
	return err == nil && e.empty
}
