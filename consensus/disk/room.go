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

// RoomBytes is how much space [Renew] asks for: that of a log file, and a little more.
const RoomBytes = segmentBytes + 1<<20

// Renew prepares a log for being opened again after a write has failed. It fails while there is no
// room for another log file. It copies the file of terms and votes to a new one: after a failed fsync
// the kernel may show pages that never reached the disk, and does not write them again. Log files
// need no copy if the caller cuts off what was not confirmed, because later entries go to new pages.
func Renew(dir string, files types.VFS) error {
	const probe = ".tmp-muster-room" // swept at the next start if the process dies now
	f, err := files.Create(dir, probe, RoomBytes)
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
