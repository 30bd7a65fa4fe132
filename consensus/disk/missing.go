package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/metadb"
)

// MissingFile returns the path of a file that the next start would need, but that somebody has deleted or replaced. It
// returns "" if there is none. Writes to such a file still succeed, because it is open.
//
// A segment is listed a moment before it is created, so only a file that stays missing is a fault.
func (l *Log) MissingFile() string {
	db := filepath.Join(l.meta.dir, metadb.FileName)
	found, err := os.Stat(db)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && !os.SameFile(found, l.meta.dbFile)) {
		return db
	}

	for _, path := range l.dataFiles() {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			return path
		}
	}
	return ""
}

// dataFiles returns the paths of the segments, and of the state in the last snapshot that was written.
func (l *Log) dataFiles() (paths []string) {
	l.meta.mu.Lock()
	segments := l.meta.data.State.Segments
	l.meta.mu.Unlock()

	for _, info := range segments {
		if _, isAbsent := l.segments.neverCreated.Load(info.ID); !isAbsent {
			paths = append(paths, l.segments.path(info))
		}
	}

	if l.snapshots == nil {
		return paths
	}
	if dir := l.snapshots.lastDir.Load(); dir != nil {
		paths = append(paths, filepath.Join(*dir, stateFile))
	}
	return paths
}
