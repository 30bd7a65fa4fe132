package archive

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"muster/catalog/pkg/atomicfile"
)

// Save makes the archive that r gives the content of a file, readable by its owner
// alone. The file is there, or changes, only when the archive was verified as it came.
//
// A snapshot that was in the file and holds what the new one lacks is not lost: it gets another
// name, which is returned with what it says of itself.
func Save(path string, r io.Reader) (m Meta, kept *Kept, err error) {
	err = atomicfile.ReplaceBy(path, func(w io.Writer) error {
		if m, err = Verify(io.TeeReader(r, w), nil); err != nil {
			return err
		}
		kept, err = keepBetter(path, m)
		return err
	})
	if err != nil {
		return Meta{}, nil, err
	}
	return m, kept, nil
}

// Kept is a snapshot that Save did not replace.
type Kept struct {
	Meta
	Path string
}

// keepBetter gives the snapshot in a file another name if a new one would be a loss.
func keepBetter(path string, m Meta) (*Kept, error) {
	old, err := metaOf(path)
	if err != nil || !m.lacks(old) {
		return nil, nil // there is no snapshot, or a lesser one
	}
	k := &Kept{old, path + "." + old.Created.Format(keptTime)}
	err = os.Link(path, k.Path)
	if errors.Is(err, fs.ErrExist) {
		if there, failed := metaOf(k.Path); failed == nil && there == old {
			return k, nil // it was kept before
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s holds a snapshot to index %d, and the new one ends at %d; save it under another name: %w", path, old.Index, m.Index, err)
	}
	return k, nil
}

// lacks reports whether a snapshot is older than another, or empty while the other is not.
func (m Meta) lacks(other Meta) bool {
	return m.Index < other.Index || m.empty() && !other.empty()
}

// empty reports whether there is nothing in a snapshot that a cluster does not make by itself.
func (m Meta) empty() bool { return m.Counts.Instances == 0 && m.Counts.Keys == 0 }

// metaOf is what the snapshot in a file says of itself.
func metaOf(path string) (Meta, error) {
	f, err := os.Open(path)
	if err != nil {
		return Meta{}, err
	}
	defer f.Close()
	m, _, err := Open(f)
	return m, err
}
