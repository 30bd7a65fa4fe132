package logstore

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"

	"muster/consensus/disk"
)

// transientErrors are the write errors that can end without a restart, when someone frees space, raises a quota or
// closes files.
var transientErrors = []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE}

// IsTransient reports whether writes can succeed again after err. It also matches the text, because the stable store
// does not wrap all of its errors.
func IsTransient(err error) bool {
	for _, cause := range transientErrors {
		if errors.Is(err, cause) || strings.HasSuffix(err.Error(), cause.Error()) {
			return true
		}
	}
	return false
}

// ResumeCondition describes, for a message, what ends a transient write error in dir.
func ResumeCondition(err error, dir string) string {
	for _, cause := range []syscall.Errno{syscall.EMFILE, syscall.ENFILE} {
		if errors.Is(err, cause) {
			return "the process may open more files"
		}
	}
	return fmt.Sprintf("%s has room for %d MiB", dir, disk.MinFreeBytes>>20)
}

// CloseBackend closes the log and the snapshots after a transient write error. The directory stays locked. Raft must be
// stopped.
func (s *Store) CloseBackend() error { return s.Backend().Close() }

// Reopen opens the backend again after CloseBackend, and accepts writes. It fails with a transient error while
// the disk is still full, and with another if entries that were written successfully are missing.
func (s *Store) Reopen() error {
	if s.cfg.Dir != "" {
		if err := disk.PrepareReopen(filepath.Join(s.cfg.Dir, "wal"), fs.New()); err != nil {
			return err
		}
	}
	b, err := s.openBackend()
	if err != nil {
		return err
	}
	if err := s.reset(b.Log, b.NewestSnapshot().Index); err != nil {
		return errors.Join(err, b.Close())
	}
	s.backend.Store(b)
	return nil
}

// reset clears the failure if the reopened log ends where it should.
func (s *Store) reset(log raft.LogStore, snapshot uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	end, err := s.end.reconcile(log, snapshot)
	if err != nil {
		return err
	}
	s.err, s.end = nil, end
	s.writer.reset()
	s.raftRunning.Store(false)
	return nil
}

// logEnd is what the Store knows about the end of the log.
type logEnd struct {
	last     Position // the last entry that was written successfully
	minIndex uint64   // the log must reach at least this index; below last after a truncation
}

// readLogEnd reads the end of an intact log.
func readLogEnd(logs raft.LogStore) (logEnd, error) {
	last, err := logs.LastIndex()
	if err != nil || last == 0 {
		return logEnd{}, err
	}
	var l raft.Log
	if err := logs.GetLog(last, &l); err != nil {
		return logEnd{}, fmt.Errorf("read log entry %d: %w", last, err)
	}
	return logEnd{Position{l.Index, l.Term}, last}, nil
}

// reconcile compares a reopened log with its known end. It removes entries whose write failed, and returns an error if
// successfully written entries are missing. Those up to the index of the newest snapshot are not: opening empties a log
// that has nothing after it.
func (e logEnd) reconcile(logs raft.LogStore, snapshot uint64) (logEnd, error) {
	last, err := logs.LastIndex()
	if err != nil {
		return e, err
	}
	if last > e.last.Index {
		first, err := logs.FirstIndex()
		if err != nil {
			return e, err
		}
		if err := logs.DeleteRange(max(first, e.last.Index+1), last); err != nil {
			return e, fmt.Errorf("cut off unconfirmed log entries: %w", err)
		}
	}
	found, err := readLogEnd(logs)
	switch {
	case err != nil:
		return e, err
	case max(found.last.Index, snapshot) < e.minIndex, found.last.Index == e.last.Index && found.last.Term != e.last.Term:
		return e, fmt.Errorf("the log ends with entry %d of term %d, but entry %d of term %d was confirmed: %w",
			found.last.Index, found.last.Term, e.last.Index, e.last.Term, errLostEntries)
	}
	return found, nil
}

// errLostEntries gives the remedy for a log that has lost its last entries.
var errLostEntries = errors.New("the disk lost data; remove this server from the cluster and let it come back with an empty directory and a new node id")
