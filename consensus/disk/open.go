// Package disk implements the files that hold a raft server's log, term, vote and snapshots. It verifies their
// checksums and repairs damage where no data is at risk. DESIGN.md has the rules.
package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"muster/catalog/pkg/atomicfile"
)

// Keys in the stable store.
const (
	// KeyID holds the node ID that the directory is bound to.
	KeyID = "muster/id"
	// KeyLostIndex holds the last log index that this server had before a repair lost entries. It may have acknowledged
	// those entries to a leader.
	KeyLostIndex = "muster/owed"
	// KeyBootstrap holds BootstrapDone once this server has written its cluster's first configuration to its log.
	KeyBootstrap  = "muster/bootstrap"
	BootstrapDone = "done"
	// keyMembers holds the index (8 bytes) and contents of the newest raft configuration. It shows whether there are
	// other voters when the log is unreadable.
	keyMembers = "muster/members"
)

// Options configures Open.
type Options struct {
	Files  types.VFS // the file system for segments; tests inject faults here
	Logger hclog.Logger
	// AcceptLoss lets the only voter of a cluster start with whatever is readable.
	AcceptLoss bool
}

// Open opens or creates the log in dir/wal and the snapshots in dir/snapshots. It verifies their checksums and removes
// a last write torn by a crash.
//
// If needed entries are damaged, a server that is not the only voter keeps what precedes them and records the loss
// under KeyLostIndex. The only voter gets an error that lists the remedies.
func Open(dir string, o Options) (*Log, *Snapshots, error) {
	if err := finishRepair(dir); err != nil {
		return nil, nil, err
	}
	for attempt := 0; ; attempt++ {
		r, err := inspectDir(dir, o)
		if err != nil {
			return nil, nil, err
		}
		if r.intact() {
			log, err := r.open()
			return log, r.snapshots.Snapshots, err
		}
		if attempt > 0 {
			err = errors.New("the repair did not help")
		} else if err = r.checkLossAllowed(); err == nil {
			err = r.run()
		}
		if err != nil {
			return nil, nil, errors.Join(fmt.Errorf("%w: %w", r.firstDamage(), err), r.log.close())
		}
	}
}

// inspectDir verifies everything in dir and works out what a repair would keep.
func inspectDir(dir string, o Options) (r *repair, err error) {
	r = &repair{dir: dir, options: o}
	if r.snapshots, err = openSnapshots(dir, o.Logger.Named("snapshot")); err != nil {
		return nil, err
	}
	if r.log, err = check(filepath.Join(dir, "wal"), o.Files, o.Logger.Named("wal")); err != nil {
		return nil, err
	}
	r.need = r.log.last
	for _, d := range r.snapshots.damaged {
		r.need = max(r.need, d.Index)
	}
	if r.log.endUnknown {
		r.need = max(r.need, r.snapshots.newest+1)
	}
	if r.snapshots.newest == 0 && string(r.log.meta.data.Stable[KeyBootstrap]) == BootstrapDone {
		r.need = max(r.need, 1) // the log must hold at least the first configuration
	}
	r.kept, r.whole = usableSpan(r.log.pieces, r.snapshots.newest, r.need)
	return r, nil
}

// open opens an undamaged log.
func (r *repair) open() (*Log, error) {
	if r.log.meta.data.Stable[keyMembers] == nil && r.need > 0 { // written by an older release
		if err := r.saveMembers(); err != nil {
			return nil, errors.Join(err, r.log.close())
		}
	}
	log, err := r.log.open()
	if err != nil {
		return nil, err
	}

	log.snapshots = r.snapshots.Snapshots
	if err := r.finishInstallation(log); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return log, nil
}

// finishInstallation removes the entries that a leader's snapshot has replaced. The server may have stopped after it
// stored that snapshot, and before it trimmed the log.
func (r *repair) finishInstallation(log *Log) error {
	if r.kept.empty() {
		return log.clear() // the next entry would not follow the old ones
	}

	index := r.snapshots.newest
	if index < r.kept.first {
		return nil
	}

	var own raft.Log
	switch err := log.GetLog(index, &own); {
	case errors.Is(err, raft.ErrLogNotFound):
		return nil
	case err != nil:
		return err
	case own.Term >= r.snapshots.newestTerm:
		return nil // an entry of a later term may be committed, because the snapshot may be a restore that failed
	}

	// This server's entry was never committed. Raft would compare it with the leader's, and reject all that follows.
	first, err := log.FirstIndex()
	if err != nil {
		return err
	}
	return log.DeleteRange(first, index)
}

// clear removes all entries.
func (l *Log) clear() error {
	first, _ := l.FirstIndex()
	last, err := l.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	return l.DeleteRange(first, last)
}

// span is an inclusive range of log indexes.
type span struct{ first, last uint64 }

func (s span) empty() bool { return s.first == 0 }

// usableSpan returns the consecutive entries that continue from the snapshot at base, which is 0 without a snapshot.
// whole is set if snapshot and entries reach the index need.
func usableSpan(pieces []piece, base, need uint64) (kept span, whole bool) {
	var s span
	for _, p := range pieces {
		if s.empty() || p.first != s.last+1 {
			s.first = p.first
		}
		s.last = p.next() - 1
		if s.first <= base+1 && s.last > base {
			kept = s
		}
	}
	return kept, max(base, kept.last) >= need
}

// PrivateDir creates a directory if needed, and makes it accessible only to its owner.
func PrivateDir(path string) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	return ownerOnly(path)
}

func ownerOnly(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return os.Chmod(path, info.Mode()&0o700)
}

// unreadable reports whether a file system error means that data is lost. Other errors, such as too many open files or
// missing permission, are temporary or can be fixed by an operator.
func unreadable(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO)
}

// Damage reports data that was once durable and can no longer be read.
type Damage struct {
	File   string
	Offset int64  // 0 if unknown
	Index  uint64 // the first lost log entry; 0 if unknown
	Cause  error
}

// Error implements error.
func (d *Damage) Error() string {
	at := ""
	if d.Offset > 0 {
		at += fmt.Sprintf(", offset %d", d.Offset)
	}
	if d.Index > 0 {
		at += fmt.Sprintf(", log entry %d", d.Index)
	}
	return fmt.Sprintf("%s is damaged%s: %v", d.File, at, d.Cause)
}

// Unwrap returns the cause.
func (d *Damage) Unwrap() error { return d.Cause }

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
