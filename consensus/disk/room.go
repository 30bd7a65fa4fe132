package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"muster/catalog/pkg/atomicfile"
)

// MinFreeBytes is the free space that [PrepareReopen] requires: one segment plus a margin.
const MinFreeBytes = segmentBytes + 1<<20

// PrepareReopen prepares a log for reopening after a failed write. It fails while there is no space for another
// segment.
//
// It copies wal-meta.db to a new file: after a failed fsync, the kernel can serve pages that never reached the disk and
// will not write them again. Segments need no copy if the caller truncates the failed entries, because later entries go
// to new pages.
func PrepareReopen(dir string, files types.VFS) error {
	const probe = ".tmp-muster-room" // removed at the next start if the process dies now
	f, err := files.Create(dir, probe, MinFreeBytes)
	if err == nil {
		err = f.Close()
	}
	if gone := os.Remove(filepath.Join(dir, probe)); gone != nil && !errors.Is(gone, fs.ErrNotExist) {
		err = errors.Join(err, gone)
	}
	if err != nil {
		return err
	}
	path := filepath.Join(dir, metadb.FileName)
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, data)
}
