package consensus

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"

	"muster/catalog"
	"muster/catalog/state"
	"muster/consensus/disk"
)

// Replica is one raft member with its copy of the state. Its methods are safe for concurrent use.
type Replica struct {
	cfg     Config // with defaults
	log     *slog.Logger
	raftLog hclog.Logger // the same, for the libraries
	state   *state.State
	stores  atomic.Pointer[Backend] // replaced when they are opened anew
	fuse    *fuse
	lock    io.Closer // of Dir; nil in memory
	reopen  func() (*Backend, error)

	fsm         atomic.Pointer[fsm] // nil before Start
	committed   *commitFile         // what survives a restart of what raft knew to be committed
	replayed    atomic.Bool         // the state holds what it held before the start
	freshness   freshnessTracker
	ageLoopDone chan struct{} // closed when keepAge has ended; nil before Start

	raft         atomic.Pointer[raft.Raft] // nil before Start
	stream       *Stream
	transport    *Transport // nil before Start
	watchdog     *Watchdog
	pause        atomic.Pointer[pause] // nil while raft runs
	priorContact atomic.Int64          // when the state was current before this run of raft, in Unix nanoseconds
	raftStarted  time.Time             // this run of raft; for watch
	leaderTimer  *time.Timer           // fires when the leader has been silent for longer than patience; nil before Start
	voteTime     atomic.Int64          // nanoseconds that the last answered vote request took; 0 while there is a leader
	launched     chan struct{}         // closed when the first start of raft has ended

	leaderTerm    atomic.Uint64 // the term in which this replica leads and has applied all earlier terms; 0: none
	transfers     atomic.Int32  // hand-overs of leadership in which another server was told to take over
	leaseVoidTerm atomic.Uint64 // the last term in which one failed: that server may still be elected in spite of the lease
	gate          writeGate     // shut during a hand-over
	leaderStatus  *leaderNotifier
	stallChanged  chan struct{}         // the disk has stalled, or answers again
	leaderChanges chan raft.Observation // of who leads
	ready         atomic.Bool
	readyIndex    atomic.Uint64 // index to be ready at; 0: not known yet
	leaderCommit  atomic.Uint64 // commit index in the last message of a leader
	progress      chan struct{} // the goal may have been reached
	appliedMark   atomic.Uint64 // see reach
	leading       chan bool     // holds the latest value nobody has taken yet; sent to by announce only
	published     bool          // what announce said last

	history     atomic.Pointer[catalog.History] // of the state, as kept on disk
	fence       atomic.Pointer[error]           // see SetAside
	votes       *voteGuard
	conflictsMu sync.Mutex
	conflicts   map[string]HistoryConflict // by node id

	restoring atomic.Int32 // calls of Restore that raft has taken in

	failOnce sync.Once
	failed   chan struct{} // closed when err is set
	err      error

	calls     sync.Mutex // guards closing, and inflight.Add against its Wait
	closing   bool
	inflight  *sync.WaitGroup // calls that this run of raft has taken in and not answered
	stop      chan struct{}   // closed by Close
	loops     sync.WaitGroup
	haltOnce  sync.Once
	halted    chan struct{} // closed when raft has ended
	closeOnce sync.Once
	closeErr  error
}

// New opens the stores, and bootstraps or recovers when that is asked for and due. The
// state must be empty; from now on only the replica may change it.
func New(cfg Config, st *state.State) (*Replica, error) {
	return open(cfg, st, func(logger hclog.Logger) (*Backend, error) {
		if cfg.Dir == "" {
			return NewMemoryBackend(), nil
		}
		return OpenDiskBackend(cfg.Dir, fs.New(), logger)
	})
}

func open(cfg Config, st *state.State, openStores func(hclog.Logger) (*Backend, error)) (*Replica, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	r := &Replica{
		cfg: cfg, log: cfg.Logger, raftLog: bridge(cfg.Logger), state: st,
		leaderStatus: newBeacon(), launched: make(chan struct{}), stallChanged: make(chan struct{}, 1), leaderChanges: make(chan raft.Observation, 16), progress: make(chan struct{}, 1),
		leading: make(chan bool, 1), failed: make(chan struct{}), stop: make(chan struct{}), halted: make(chan struct{}),
	}
	r.conflicts, r.votes = map[string]HistoryConflict{}, newVoteGuard()
	r.watchdog = newWatchdog(cfg.DiskTimeout, r.onDiskStall)
	if cfg.Dir != "" {
		if err := disk.PrivateDir(cfg.Dir); err != nil {
			return nil, fmt.Errorf("data directory: %w", err)
		}
		if r.lock, err = lockDir(cfg.Dir); err != nil {
			return nil, err
		}
	}
	r.reopen = func() (*Backend, error) {
		s, err := openStores(r.raftLog)
		if err != nil {
			return nil, err
		}
		s.Snapshots = indexedSnapshots{s.Snapshots, r.isRestoring}
		s.Close = sync.OnceValue(s.Close)
		return s, nil
	}
	s, err := r.reopen()
	if err != nil {
		return nil, errors.Join(err, r.release())
	}
	r.stores.Store(s)
	if err := claim(cfg, s); err != nil {
		return nil, errors.Join(err, r.release())
	}
	if err := bootstrap(cfg, s); err != nil {
		return nil, errors.Join(fmt.Errorf("bootstrap: %w", err), r.release())
	}
	if err := recoverCluster(cfg, s); err != nil {
		return nil, errors.Join(err, r.release())
	}
	history, err := loadHistory(s.Stable)
	if err != nil {
		return nil, errors.Join(err, r.release())
	}
	r.history.Store(history)
	if err := r.votes.loadLostIndex(s.Stable); err != nil {
		return nil, errors.Join(err, r.release())
	}
	r.committed = openCommitFile(cfg.Dir, cfg.Logger)
	r.stream = newStream(cfg, r.logRefused, r)
	r.fuse = &fuse{stores: r.stores.Load, watchdog: r.watchdog, blow: r.onWriteError, wroteVote: r.updateElectionTimeout, grown: make(chan struct{}, 1), limit: cfg.LogBytes}
	r.fuse.writer = newAsyncWriter(r.fuse.store, r.hasFollowers)
	if r.fuse.extent, err = readLogEnd(s.Log); err != nil {
		return nil, errors.Join(fmt.Errorf("raft log of %s: %w", cfg.Dir, err), r.release())
	}
	return r, nil
}

// release closes the stores and gives the directory back.
func (r *Replica) release() error {
	errs := []error{r.committed.close()}
	if s := r.stores.Load(); s != nil {
		errs = append(errs, s.Close())
	}
	if r.lock != nil {
		errs = append(errs, r.lock.Close())
	}
	return errors.Join(errs...)
}

// Close lets calls that are under way finish, stops raft, and closes transport
// and stores. It may be called more than once, and without Start.
func (r *Replica) Close() error {
	r.closeOnce.Do(func() {
		close(r.stop)
		r.awaitAgeLoop()
		r.halt()
		r.loops.Wait()
		r.publishLeadership(false)
		r.closeErr = errors.Join(r.stream.Close(), r.release())
	})
	return r.closeErr
}
