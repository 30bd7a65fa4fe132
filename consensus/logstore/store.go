// Package logstore is a raft server's storage: log, term, vote and snapshots, in a locked directory.
//
// A [Store] sits between raft and the files of package disk. It refuses all writes after the first failure, detects
// writes that hang, and lets a leader write its log while it replicates. DESIGN.md lists the invariants.
package logstore

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/notify"
	"muster/consensus/disk"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
	"muster/catalog/pkg/owndelay"
)

// Config configures a Store. The callbacks run on raft's goroutines and must not wait for raft.
type Config struct {
	// Dir is created if missing, and locked until Close. If it is empty, nothing is persisted.
	Dir string
	// NodeID is the ID that Dir is bound to. Open fails if Dir belongs to another node.
	NodeID string
	// Logger is for this package, and RaftLogger for the libraries.
	Logger     *slog.Logger
	RaftLogger hclog.Logger
	// DiskTimeout is the Watchdog's timeout for a fast disk.
	DiskTimeout time.Duration
	// GrowthBytes is by how much the log must grow for each signal on Grown.
	GrowthBytes int64

	// OpenBackend, if set, replaces the default backend. Tests use it to inject faults.
	OpenBackend OpenBackend
	// Prepare, if set, runs during Open and may write to the backend, for example to bootstrap it.
	Prepare func(*Backend) error

	// OnError gets the first error since Open or Reopen.
	OnError func(error)
	// OnStall is called when the disk stalls and when it recovers.
	OnStall func(stalled bool)
	// OnVote is called after raft has written a term or a vote.
	OnVote func()
	// Replicating reports whether this server is a leader with followers, so that appends may be asynchronous.
	Replicating func() bool
	// Restoring reports whether a user's restore is in progress.
	Restoring func() bool

	// OwnDelay is left out of the time that writes take. It may be nil.
	OwnDelay *owndelay.Meter
}

// Store is raft's log store and stable store. It is safe for concurrent use.
//
// It is fail-stop: after a failed write it refuses all others until Reopen. A kernel may drop the pages of a failed
// fsync and report success for the next one. Raft alone would start another election and keep appending, so entries
// could be acknowledged on top of a hole.
//
// The methods of raft's interfaces are for raft only, because some of them end the calling goroutine on an error.
type Store struct {
	cfg      Config
	lock     io.Closer               // nil without a directory
	backend  atomic.Pointer[Backend] // replaced by Reopen
	commits  *commitFile
	watchdog *Watchdog
	writer   *asyncWriter

	raftRunning atomic.Bool // see MarkRaftRunning

	grown      chan struct{}
	grownBytes int64 // since the last signal; used only by the appending goroutine

	mu  sync.Mutex
	err error // the first failure
	end logEnd
}

// Open locks the directory, then opens and verifies its files.
func Open(cfg Config) (_ *Store, err error) {
	watchdog := newWatchdog(cfg.DiskTimeout, cfg.OwnDelay, cfg.OnStall)
	s := &Store{cfg: cfg, watchdog: watchdog, grown: make(chan struct{}, 1)}
	s.writer = newAsyncWriter(s.appendSync, cfg.Replicating)
	if cfg.Dir != "" {
		if err := disk.PrivateDir(cfg.Dir); err != nil {
			return nil, fmt.Errorf("data directory: %w", err)
		}
		if s.lock, err = lockDir(cfg.Dir); err != nil {
			return nil, err
		}
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	b, err := s.openBackend()
	if err != nil {
		return nil, err
	}
	s.backend.Store(b)
	if err := claim(b, cfg.Dir, cfg.NodeID); err != nil {
		return nil, err
	}
	if cfg.Prepare != nil {
		if err := cfg.Prepare(b); err != nil {
			return nil, err
		}
	}
	s.commits = openCommitFile(cfg.Dir, cfg.Logger)
	if s.end, err = readLogEnd(b.Log); err != nil {
		return nil, fmt.Errorf("raft log of %s: %w", cfg.Dir, err)
	}
	return s, nil
}

func (s *Store) openBackend() (b *Backend, err error) {
	switch {
	case s.cfg.OpenBackend != nil:
		b, err = s.cfg.OpenBackend(s.cfg.RaftLogger)
	case s.cfg.Dir == "":
		b = NewMemoryBackend()
	default:
		b, err = OpenDiskBackend(s.cfg.Dir, fs.New(), s.cfg.RaftLogger)
	}
	if err != nil {
		return nil, err
	}
	b.Snapshots = indexedSnapshots{b.Snapshots, s.cfg.Restoring}
	b.Close = sync.OnceValue(b.Close)
	return b, nil
}

// Close closes the files and unlocks the directory. Raft must be stopped.
func (s *Store) Close() error {
	errs := []error{s.commits.close()}
	if b := s.Backend(); b != nil {
		errs = append(errs, b.Close())
	}
	if s.lock != nil {
		errs = append(errs, s.lock.Close())
	}
	return errors.Join(errs...)
}

// Backend returns the current backend, for reading. Reopen replaces it.
func (s *Store) Backend() *Backend { return s.backend.Load() }

// Watchdog returns the watchdog that times this store's writes.
func (s *Store) Watchdog() *Watchdog { return s.watchdog }

// MarkRaftRunning must be called when raft has loaded its state, before its goroutines start. From then until Reopen,
// an error on which raft would panic ends the calling goroutine instead.
func (s *Store) MarkRaftRunning() { s.raftRunning.Store(true) }

// RaftRunning reports whether MarkRaftRunning was called since Open or Reopen.
func (s *Store) RaftRunning() bool { return s.raftRunning.Load() }

// Grown returns a channel that receives a value each time the log has grown by Config.GrowthBytes.
func (s *Store) Grown() <-chan struct{} { return s.grown }

// Err returns the error that made the store refuse writes, or nil.
func (s *Store) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Entry reads a log entry, whether or not it is on disk yet. Unlike GetLog, it always returns.
func (s *Store) Entry(index uint64, l *raft.Log) error {
	if s.writer.get(index, l) {
		return nil
	}
	return s.Backend().Log.GetLog(index, l)
}

// SetValue writes one of our own keys to the stable store. Unlike Set, it always returns. op describes the write in
// an error.
func (s *Store) SetValue(op, key string, val []byte) error {
	return s.write(op, func() error { return s.Backend().Stable.Set([]byte(key), val) })
}

// ClampCommit lowers raft's commit index to the last entry on the local disk. Only that much may be applied or
// reported to anyone.
func (s *Store) ClampCommit(commit uint64) uint64 { return s.writer.clampCommit(commit) }

// WaitDurable blocks until the entry at index is on disk, or a write fails.
func (s *Store) WaitDurable(index uint64) error { return s.writer.wait(index) }

// Flush blocks until all entries are on disk, or a write fails.
func (s *Store) Flush() error { return s.writer.flush() }

// write runs a write under the watchdog, unless an earlier one has failed.
func (s *Store) write(op string, do func() error) error {
	if err := s.Err(); err != nil {
		return err
	}
	if err := s.watchdog.measure(do); err != nil {
		return s.fail(fmt.Errorf("%s: %w", op, err))
	}
	return nil
}

// fail keeps and returns the first error, and reports it to OnError.
func (s *Store) fail(err error) error {
	s.mu.Lock()
	first := s.err == nil
	if first {
		s.err = err
	}
	err = s.err
	s.mu.Unlock()
	if first {
		s.cfg.OnError(err)
	}
	return err
}

// writeVote writes a term or vote for raft. Raft would panic on an error and take down the whole process, when only
// this replica has to stop. So writeVote ends the caller, which is raft's main goroutine. Its deferred calls answer
// pending requests, and OnError shuts down the rest.
func (s *Store) writeVote(do func() error) error {
	// A server that votes, or answers a new leader, vouches for its whole log.
	err := s.writer.flush()
	if err == nil {
		err = s.write("write term or vote", do)
	}
	if err != nil && s.RaftRunning() {
		runtime.Goexit()
	}
	s.cfg.OnVote()
	return err
}

// Set implements raft.StableStore.
func (s *Store) Set(key, val []byte) error {
	return s.writeVote(func() error { return s.Backend().Stable.Set(key, val) })
}

// SetUint64 implements raft.StableStore. It skips unchanged values. Raft rewrites its term at each start and after each
// lost election, and a full disk must not prevent it from starting.
func (s *Store) SetUint64(key []byte, val uint64) error {
	if known, err := s.GetUint64(key); err == nil && known == val {
		return nil
	}
	return s.writeVote(func() error { return s.Backend().Stable.SetUint64(key, val) })
}

// Get implements raft.StableStore.
func (s *Store) Get(key []byte) ([]byte, error) { return s.Backend().Stable.Get(key) }

// GetUint64 implements raft.StableStore.
func (s *Store) GetUint64(key []byte) (uint64, error) { return s.Backend().Stable.GetUint64(key) }

// FirstIndex implements raft.LogStore.
func (s *Store) FirstIndex() (uint64, error) { return s.Backend().Log.FirstIndex() }

// LastIndex implements raft.LogStore.
func (s *Store) LastIndex() (uint64, error) {
	if last := s.writer.last(); last != 0 {
		return last, nil
	}
	return s.Backend().Log.LastIndex()
}

// GetLog implements raft.LogStore. Raft panics if it cannot read an entry that it must apply, so a damaged entry ends
// the calling goroutine, as in writeVote. The next start repairs the log.
func (s *Store) GetLog(index uint64, l *raft.Log) error {
	err := s.Entry(index, l)
	if _, damaged := errors.AsType[*disk.Damage](err); damaged && s.RaftRunning() {
		s.fail(fmt.Errorf("read log: %w", err))
		runtime.Goexit()
	}
	return err
}

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. On a leader with followers, it returns before commands are on disk; see
// ClampCommit.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if s.writer.accepts(logs) {
		return s.writer.add(logs)
	}
	if err := s.writer.flush(); err != nil {
		return err
	}
	return s.appendSync(logs)
}

// appendSync appends entries and returns once they are on disk.
func (s *Store) appendSync(logs []*raft.Log) error {
	err := s.write("write log", func() error { return s.Backend().Log.StoreLogs(logs) })
	if err == nil && len(logs) > 0 {
		s.countGrowth(logs)
		last := logs[len(logs)-1]
		s.mu.Lock()
		s.end = logEnd{PositionOf(last), last.Index}
		s.mu.Unlock()
	}
	return err
}

func (s *Store) countGrowth(logs []*raft.Log) {
	for _, l := range logs {
		s.grownBytes += int64(len(l.Data))
	}
	if s.grownBytes < s.cfg.GrowthBytes {
		return
	}
	s.grownBytes = 0
	notify.Signal(s.grown)
}

// DeleteRange implements raft.LogStore.
func (s *Store) DeleteRange(first, last uint64) error {
	if err := s.writer.wait(last); err != nil {
		return err
	}
	s.mu.Lock()
	if last >= s.end.last.Index {
		s.end.minIndex = 0 // raft no longer needs these entries, even if deleting them fails
		if oldest, err := s.FirstIndex(); err == nil && oldest < first {
			s.end.minIndex = first - 1
		}
	}
	s.mu.Unlock()
	return s.write("truncate log", func() error { return s.Backend().Log.DeleteRange(first, last) })
}
