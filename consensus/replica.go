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
	replayed           atomic.Bool // the state was loaded from disk at startup
	ready              atomic.Bool
	readyIndex         atomic.Uint64 // the first commit index received from a leader, or 0
	leaderCommit       atomic.Uint64 // the latest one
	appliedMark        atomic.Uint64 // see markAppliedThrough
	progress           chan struct{} // signaled when readiness or freshness may have changed
	freshness          freshnessTracker
	currentBeforeStart time.Time
	ageLoopDone        chan struct{} // closed when saveAgeLoop has returned; nil before Start

	// Lineages.
	ancestry    atomic.Pointer[catalog.Ancestry] // as saved in the stable store
	conflictsMu sync.Mutex
	conflicts   map[string]LineageConflict // by node ID

	// Withdrawals. The vote guard holds the reason LeftBehind, and err the reason Diverged.
	foreign     atomic.Pointer[Withdrawal]
	divergeOnce sync.Once

	// Failure and shutdown.
	failOnce  sync.Once
	failed    chan struct{} // closed when err is set
	err       error
	calls     sync.Mutex // guards closing, and orders inflight.Add before inflight.Wait
	closing   bool
	inflight  *sync.WaitGroup // unanswered calls to the current raft instance
	stop      chan struct{}   // closed by Close
	loops     sync.WaitGroup
	halting   atomic.Bool
	halted    chan struct{} // closed when raft has stopped for good
	closeOnce sync.Once
	closeErr  error
}

// New opens the data directory, and bootstraps or recovers the cluster if that is requested. The state must be empty,
// and from now on only the replica may change it.
func New(cfg Config, st *state.State) (*Replica, error) {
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
		conflicts:     map[string]LineageConflict{},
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
		OpenBackend: cfg.OpenBackend,
		Prepare: func(b *logstore.Backend) error {
			if cfg.ForgetDivergence {
				if err := forgetDivergence(cfg, "withdraw_if_data_differs is off"); err != nil {
					return err
				}
			}
			if err := bootstrapFromSeed(cfg, b); err != nil {
				return fmt.Errorf("start from %s: %w", cfg.Seed, err)
			}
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
	ancestry, err := loadAncestry(r.store.Backend())
	if err == nil {
		err = r.votes.loadLostIndex(r.store.Backend())
	}
	if err != nil {
		return nil, errors.Join(err, r.store.Close())
	}
	r.ancestry.Store(ancestry)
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

// Start loads the newest snapshot and starts raft. Call it once, before Close. After an error, only Close may be
// called. The only voter of a cluster becomes leader within milliseconds.
func (r *Replica) Start() error {
	r.resumeDivergence()
	r.raftStarted = time.Now()
	r.priorContact.Store(r.raftStarted.UnixNano()) // a lower bound for the time without contact
	r.transport = raftnet.NewTransport(r.stream, raftnet.Config{
		Logger:     r.log,
		RaftLogger: r.raftLog.Named("net"),
		Filter:     rpcFilter{r},
		Replica:    transportHost{r},
	})
	r.leaderTimer = time.NewTimer(r.cfg.HeartbeatTimeout)
	node, err := r.launch()
	close(r.launched)
	if err != nil {
		r.transport.Close()
		return err
	}
	r.ageLoopDone = make(chan struct{})
	go r.saveAgeLoop()
	r.loops.Go(func() { r.run(node) })
	r.loops.Go(r.snapshotLoop)
	r.loops.Go(func() { r.queryVoters(node) })
	return r.electImmediately(node)
}

// transportHost is the replica as raft's transport sees it.
type transportHost struct{ *Replica }

// ClampCommit implements [raftnet.Replica].
func (r transportHost) ClampCommit(commit uint64) uint64 { return r.store.ClampCommit(commit) }

// launch starts a raft instance and lets calls through to it.
func (r *Replica) launch() (*raft.Raft, error) {
	node, err := r.startRaft()
	if err != nil {
		return nil, err
	}
	r.calls.Lock()
	closing := r.closing
	if !closing {
		r.inflight = &sync.WaitGroup{}
		r.raft.Store(node)
	}
	r.calls.Unlock()
	if closing { // halt has missed this instance
		node.Shutdown().Error()
		return nil, errClosing
	}
	node.RegisterObserver(raft.NewObserver(r.leaderChanges, false, func(o *raft.Observation) bool {
		switch state, _ := o.Data.(raft.RaftState); state {
		case raft.Candidate:
			r.cfg.Metrics.BecameCandidate()
		case raft.Leader:
			r.cfg.Metrics.BecameLeader()
		}
		l, ok := o.Data.(raft.LeaderObservation)
		if ok {
			r.refreshLeaderStatus()
		}
		return ok && l.LeaderID != ""
	}))
	r.refreshLeaderStatus()
	return node, nil
}

// startRaft creates a raft instance. It turns raft's panic on unloadable state into an error.
func (r *Replica) startRaft() (node *raft.Raft, err error) {
	machine := &fsm{state: r.state, host: liveHost{r}}
	r.fsm.Store(machine)
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		err = fmt.Errorf("raft state of %s cannot be loaded: %v", r.cfg.Dir, p)
		if cause, ok := p.(error); ok && errors.Is(cause, raft.ErrLogNotFound) {
			err = fmt.Errorf("raft state of %s %w", r.cfg.Dir, logstore.ErrGap)
		}
	}()
	transport := r.transport.Borrow(r.store.MarkRaftRunning)
	node, err = raft.NewRaft(r.cfg.raftConfig(r.raftLog.Named("raft")), machine, r.store, r.store, r.store.Backend().Snapshots, transport)
	switch {
	case err != nil && machine.snapshotErr != nil:
		return nil, fmt.Errorf("raft state of %s %w", r.cfg.Dir, machine.snapshotErr)
	case err != nil:
		return nil, fmt.Errorf("raft state of %s: %w", r.cfg.Dir, err)
	}
	r.replayCommitted(machine)
	return node, nil
}

const (
	// drainTimeout bounds the wait for calls in flight at shutdown. Raft answers them within a lease timeout unless the
	// disk hangs.
	drainTimeout = 5 * time.Second
	// restoreDrainTimeout replaces drainTimeout during a Restore, because raft panics if it is shut down in the middle
	// of one.
	restoreDrainTimeout = time.Minute
	// shutdownGrace is how long raft's goroutines may keep using their connections after shutdown has begun.
	shutdownGrace = time.Second
)

// halt stops raft permanently and waits until it has stopped. It is idempotent.
func (r *Replica) halt() {
	if r.halting.Swap(true) {
		<-r.halted
		return
	}
	r.calls.Lock()
	r.closing = true
	r.calls.Unlock()
	if node := r.raft.Load(); node != nil {
		r.stopRaft(node)
		r.transport.Close() // always returns nil
		r.transport.CloseStreams()
	}
	close(r.halted)
	r.refreshLeaderStatus()
}

// stopRaft shuts down one raft instance. New calls must already be refused. It drains calls in flight first, because
// raft never answers some of the calls that are pending at shutdown.
func (r *Replica) stopRaft(node *raft.Raft) {
	r.calls.Lock()
	inflight := r.inflight
	r.calls.Unlock()
	drained := make(chan struct{})
	go func() { inflight.Wait(); close(drained) }()
	timeout := drainTimeout
	if r.restoring.Load() > 0 {
		timeout = restoreDrainTimeout
	}
	select {
	case <-drained:
	case <-time.After(timeout):
		r.log.Warn("raft did not answer in time, stopping without it", "waited", timeout)
	}
	disconnect := time.AfterFunc(shutdownGrace, r.stream.Disconnect) // an unresponsive peer must not delay shutdown
	node.Shutdown().Error()                                          // blocks until raft has stopped; always nil
	disconnect.Stop()
	_ = r.store.Flush() // the store has already reported any error
}

// fail records why the replica cannot continue. The first error wins. Raft's goroutines call it, so it leaves stopping
// raft to run.
func (r *Replica) fail(err error) {
	r.failOnce.Do(func() {
		r.err = err
		close(r.failed)
		r.refreshLeaderStatus()
		r.log.Error("replica has stopped: it takes no more writes and does not lead until the agent is restarted", "error", err)
	})
}

// Failed returns a channel that is closed when the replica has stopped permanently: its disk failed, the log has an
// entry that this version cannot decode, or it has [Diverged]. Stale reads still work.
func (r *Replica) Failed() <-chan struct{} { return r.failed }

// Err returns why the replica has failed, or nil.
func (r *Replica) Err() error {
	select {
	case <-r.failed:
		return r.err
	default:
		return nil
	}
}
