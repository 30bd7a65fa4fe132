package consensus

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/state"
	"muster/consensus/internal/raftlog"
	"muster/consensus/logstore"
	"muster/consensus/raftnet"
)

// Replica is one raft member with its copy of the state. It is safe for concurrent use.
type Replica struct {
	cfg     Config // with defaults
	log     *slog.Logger
	raftLog hclog.Logger // like log, but throttles repeated warnings
	state   *state.State

	store     *logstore.Store
	watchdog  *logstore.Watchdog // the store's
	stream    *raftnet.Stream
	transport *raftnet.Transport // nil before Start

	// The current raft instance. It is nil before Start, and replaced after each pause.
	raft         atomic.Pointer[raft.Raft]
	fsm          atomic.Pointer[fsm]
	raftStarted  time.Time             // used only by Start and run
	pause        atomic.Pointer[pause] // nil while raft is running
	priorContact atomic.Int64          // last leader contact before this instance, in Unix nanoseconds
	launched     chan struct{}         // closed when the first instance has started or failed to
	restoring    atomic.Int32          // Restore calls that raft is working on

	// Elections and leadership.
	votes         *voteGuard
	voteTime      atomic.Int64  // nanoseconds that the last granted vote took; 0 while there is a leader
	leaderTimer   *time.Timer   // schedules checkLeaderTimeout
	leaderTerm    atomic.Uint64 // the term in which this replica is the established leader, or 0
	leaderStatus  leaderNotifier
	leaderChanges chan raft.Observation
	stallChanged  chan struct{} // signaled when the disk stalls or recovers
	leading       chan bool     // see Leading
	published     bool          // the last value sent on leading

	// Leadership transfers.
	gate          writeGate
	transfers     atomic.Int32  // transfers whose target has been told to start an election
	leaseVoidTerm atomic.Uint64 // the last term in which one failed; its target may still be elected despite the lease

	// Progress of the state.
	replayed     atomic.Bool // the state was loaded from disk at startup
	ready        atomic.Bool
	readyIndex   atomic.Uint64 // the first commit index received from a leader, or 0
	leaderCommit atomic.Uint64 // the latest one
	appliedMark  atomic.Uint64 // see markAppliedThrough
	progress     chan struct{} // signaled when readiness or freshness may have changed
	freshness    freshnessTracker
	ageLoopDone  chan struct{} // closed when saveAgeLoop has returned; nil before Start

	// Histories.
	history     atomic.Pointer[catalog.History] // as saved in the stable store
	fence       atomic.Pointer[error]           // see Fence
	conflictsMu sync.Mutex
	conflicts   map[string]HistoryConflict // by node ID

	// Failure and shutdown.
	failOnce  sync.Once
	failed    chan struct{} // closed when err is set
	err       error
	calls     sync.Mutex // guards closing, and orders inflight.Add before inflight.Wait
	closing   bool
	inflight  *sync.WaitGroup // unanswered calls to the current raft instance
	stop      chan struct{}   // closed by Close
	loops     sync.WaitGroup
	haltOnce  sync.Once
	halted    chan struct{} // closed when raft has stopped for good
	closeOnce sync.Once
	closeErr  error
}

// New opens the data directory, and bootstraps or recovers the cluster if that is requested. The state must be empty,
// and from now on only the replica may change it.
func New(cfg Config, st *state.State) (*Replica, error) { return open(cfg, st, nil) }

// open is New with a replaceable backend, for tests.
func open(cfg Config, st *state.State, openBackend func(hclog.Logger) (*logstore.Backend, error)) (*Replica, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	r := &Replica{
		cfg:           cfg,
		log:           cfg.Logger,
		raftLog:       raftlog.New(cfg.Logger),
		state:         st,
		launched:      make(chan struct{}),
		votes:         newVoteGuard(),
		leaderChanges: make(chan raft.Observation, 16),
		stallChanged:  make(chan struct{}, 1),
		leading:       make(chan bool, 1),
		progress:      make(chan struct{}, 1),
		conflicts:     map[string]HistoryConflict{},
		failed:        make(chan struct{}),
		stop:          make(chan struct{}),
		halted:        make(chan struct{}),
	}
	r.store, err = logstore.Open(logstore.Config{
		Dir:         cfg.Dir,
		NodeID:      cfg.ID,
		Logger:      r.log,
		RaftLogger:  r.raftLog,
		DiskTimeout: cfg.DiskTimeout,
		GrowthBytes: cfg.LogBytes,
		OpenBackend: openBackend,
		Prepare: func(b *logstore.Backend) error {
			if err := bootstrap(cfg, b); err != nil {
				return fmt.Errorf("bootstrap: %w", err)
			}
			return recoverCluster(cfg, b)
		},
		OnError:     r.onWriteError,
		OnStall:     r.onDiskStall,
		OnVote:      r.updateElectionTimeout,
		Replicating: r.hasFollowers,
		Restoring:   r.isRestoring,
	})
	if err != nil {
		return nil, err
	}
	r.watchdog = r.store.Watchdog()
	history, err := loadHistory(r.store.Backend())
	if err == nil {
		err = r.votes.loadLostIndex(r.store.Backend())
	}
	if err != nil {
		return nil, errors.Join(err, r.store.Close())
	}
	r.history.Store(history)
	r.stream = raftnet.NewStream(raftnet.StreamConfig{
		Port:       cfg.Transport,
		ID:         cfg.ID,
		Address:    cfg.Address,
		Locate:     cfg.Locate,
		Handshaker: handshaker{r},
		OnRefused:  r.logRefused,
	})
	return r, nil
}

// Close waits for calls in flight, stops raft, and closes the transport and the store. It is idempotent, and may be
// called without Start.
func (r *Replica) Close() error {
	r.closeOnce.Do(func() {
		close(r.stop)
		r.awaitAgeLoop()
		r.halt()
		r.loops.Wait()
		r.publishLeadership(false)
		r.closeErr = errors.Join(r.stream.Close(), r.store.Close())
	})
	return r.closeErr
}
