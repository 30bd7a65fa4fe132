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
	cfg    Config // with defaults
	log    *slog.Logger
	hc     hclog.Logger // the same, for the libraries
	state  *state.State
	stores atomic.Pointer[stores] // replaced when they are opened anew
	fuse   *fuse
	lock   io.Closer // of Dir; nil in memory
	reopen func() (*stores, error)

	fsm       atomic.Pointer[fsm] // nil before Start
	committed *committedFile      // what survives a restart of what raft knew to be committed
	recalled  atomic.Bool         // the state holds what it held before the start
	currency  currency
	aged      chan struct{} // closed when keepAge has ended; nil before Start

	raft     atomic.Pointer[raft.Raft] // nil before Start
	stream   *stream
	wire     *wire // nil before Start
	watchdog *watchdog
	pause    atomic.Pointer[pause] // nil while raft runs
	contact  atomic.Int64          // when the state was current before this run of raft, in Unix nanoseconds
	began    time.Time             // this run of raft; for watch
	silence  *time.Timer           // fires when the leader has been silent for longer than patience; nil before Start
	voteTime atomic.Int64          // nanoseconds that the last answered vote request took; 0 while there is a leader
	launched chan struct{}         // closed when the first start of raft has ended

	led      atomic.Uint64 // the term in which this replica leads and has applied all earlier terms; 0: none
	handing  atomic.Int32  // hand-overs of leadership in which another server was told to take over
	hasty    atomic.Uint64 // the last term in which one failed: that server may still be elected in spite of the lease
	gate     gate          // shut during a hand-over
	beacon   *beacon
	turned   chan struct{}         // the disk has stalled, or answers again
	leaders  chan raft.Observation // of who leads
	ready    atomic.Bool
	goal     atomic.Uint64 // index to be ready at; 0: not known yet
	told     atomic.Uint64 // commit index in the last message of a leader
	progress chan struct{} // the goal may have been reached
	settled  atomic.Uint64 // see reach
	leading  chan bool     // holds the latest value nobody has taken yet; sent to by announce only
	said     bool          // what announce said last

	history atomic.Pointer[catalog.History] // of the state, as kept on disk
	aside   atomic.Pointer[error]           // see SetAside
	ballot  *ballot
	apartMu sync.Mutex
	apart   map[string]Separation // by node id

	restoring atomic.Int32 // calls of Restore that raft has taken in

	failOnce sync.Once
	failed   chan struct{} // closed when err is set
	err      error

	calls     sync.Mutex // guards closing, and inflight.Add against its Wait
	closing   bool
	inflight  *sync.WaitGroup // calls that this run of raft has taken in and not answered
	stop      chan struct{}   // closed by Close
	watching  sync.WaitGroup
	haltOnce  sync.Once
	dead      chan struct{} // closed when raft has ended
	closeOnce sync.Once
	closeErr  error
}

// New opens the stores, and bootstraps or recovers when that is asked for and due. The
// state must be empty; from now on only the replica may change it.
func New(cfg Config, state *state.State) (*Replica, error) {
	return open(cfg, state, func(logger hclog.Logger) (*stores, error) {
		if cfg.Dir == "" {
			return openMemory(), nil
		}
		return openDisk(cfg.Dir, fs.New(), logger)
	})
}

func open(cfg Config, state *state.State, openStores func(hclog.Logger) (*stores, error)) (*Replica, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	r := &Replica{
		cfg: cfg, log: cfg.Logger, hc: bridge(cfg.Logger), state: state,
		beacon: newBeacon(), launched: make(chan struct{}), turned: make(chan struct{}, 1), leaders: make(chan raft.Observation, 16), progress: make(chan struct{}, 1),
		leading: make(chan bool, 1), failed: make(chan struct{}), stop: make(chan struct{}), dead: make(chan struct{}),
	}
	r.apart, r.ballot = map[string]Separation{}, newBallot()
	r.watchdog = newWatchdog(cfg.DiskTimeout, r.withdraw)
	if cfg.Dir != "" {
		if err := disk.PrivateDir(cfg.Dir); err != nil {
			return nil, fmt.Errorf("data directory: %w", err)
		}
		if r.lock, err = lockDir(cfg.Dir); err != nil {
			return nil, err
		}
	}
	r.reopen = func() (*stores, error) {
		s, err := openStores(r.hc)
		if err != nil {
			return nil, err
		}
		s.snapshots = labelled{s.snapshots, r.isRestoring}
		s.close = sync.OnceValue(s.close)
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
	history, err := loadHistory(s.stable)
	if err != nil {
		return nil, errors.Join(err, r.release())
	}
	r.history.Store(history)
	if err := r.ballot.loadLost(s.stable); err != nil {
		return nil, errors.Join(err, r.release())
	}
	r.committed = openCommitted(cfg.Dir, cfg.Logger)
	r.stream = newStream(cfg, r.refused, r)
	r.fuse = &fuse{stores: r.stores.Load, watchdog: r.watchdog, blow: r.writeFailed, wroteVote: r.adaptElection, grown: make(chan struct{}, 1), limit: cfg.LogBytes}
	r.fuse.writer = newWriter(r.fuse.store, r.hasFollowers)
	if r.fuse.extent, err = extentOf(s.logs); err != nil {
		return nil, errors.Join(fmt.Errorf("raft log of %s: %w", cfg.Dir, err), r.release())
	}
	return r, nil
}

// release closes the stores and gives the directory back.
func (r *Replica) release() error {
	errs := []error{r.committed.close()}
	if s := r.stores.Load(); s != nil {
		errs = append(errs, s.close())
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
		r.awaitAge()
		r.halt()
		r.watching.Wait()
		r.announce(false)
		r.closeErr = errors.Join(r.stream.Close(), r.release())
	})
	return r.closeErr
}
