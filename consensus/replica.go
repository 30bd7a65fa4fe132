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

	startedEmpty bool // see StartedEmpty

	store     *logstore.Store
	watchdog  *logstore.Watchdog // the store's
	stream    *raftnet.Stream
	transport *raftnet.Transport // nil before Start

	// The parts that have their own fields and locks, and no pointer to the Replica.
	progress  *progress
	transfers *transferrer
	lineages  *lineageRecord
	votes     *voteGuard
	failure   *failure

	// The current raft instance. It is nil before Start, and replaced after each pause.
	raft         currentRaft
	fsm          atomic.Pointer[fsm]
	raftStarted  time.Time             // used only by Start and run
	pause        atomic.Pointer[pause] // nil while raft is running
	priorContact atomic.Int64          // last leader contact before this instance, in Unix nanoseconds
	launched     chan struct{}         // closed when the first instance has started or failed to
	restoring    atomic.Int32          // Restore calls that raft is working on

	// Elections and leadership.
	voteTime      atomic.Int64  // nanoseconds that the last granted vote took; 0 while there is a leader
	leaderTimer   *time.Timer   // schedules checkLeaderTimeout
	leaderTerm    atomic.Uint64 // the term in which this replica is the established leader, or 0
	leaderStatus  leaderNotifier
	leaderChanges chan raft.Observation
	stallChanged  chan struct{} // signaled when the disk stalls or recovers
	leading       chan bool     // see Leading
	published     bool          // the last value sent on leading

	// Withdrawals. The vote guard holds the reason LeftBehind, and failure the reason Diverged.
	foreign     atomic.Pointer[Withdrawal]
	divergeOnce sync.Once

	// Shutdown.
	stop        chan struct{} // closed by Close
	loops       sync.WaitGroup
	missing     missingFiles
	ageLoopDone chan struct{} // closed when saveAgeLoop has returned; nil before Start
	halting     atomic.Bool
	halted      chan struct{} // closed when raft has stopped for good
	closeOnce   sync.Once
	closeErr    error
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
		failure:       newFailure(),
		stop:          make(chan struct{}),
		halted:        make(chan struct{}),
	}
	r.transfers = &transferrer{heartbeat: cfg.HeartbeatTimeout, electionTimeout: r.electionTimeout, changed: r.refreshLeaderStatus}

	r.store, err = logstore.Open(logstore.Config{
		Dir:         cfg.Dir,
		NodeID:      cfg.ID,
		Logger:      r.log,
		RaftLogger:  r.raftLog,
		DiskTimeout: cfg.DiskTimeout,
		GrowthBytes: cfg.LogBytes,
		OpenBackend: cfg.OpenBackend,
		Prepare: func(b *logstore.Backend) error {
			existing, err := b.HasState()
			if err != nil {
				return err
			}
			r.startedEmpty = !existing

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
		OwnDelay:    cfg.OwnDelay,
		OnStall:     r.onDiskStall,
		OnVote:      r.updateElectionTimeout,
		Replicating: r.hasFollowers,
		Restoring:   r.isRestoring,
	})
	if err != nil {
		return nil, err
	}
	r.watchdog = r.store.Watchdog()
	r.progress = newProgress(st, r.store, r.log)

	r.lineages, err = loadLineageRecord(r.store, r.log, cfg.Metrics)
	if err == nil {
		err = r.votes.loadLostIndex(r.store.Backend())
	}
	if err != nil {
		return nil, errors.Join(err, r.store.Close())
	}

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
	r.transfers.transport = r.transport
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
	if !r.raft.install(node) { // halt has missed this instance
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
	logs := stubbedLog{r.store, &r.raft}
	node, err = raft.NewRaft(r.cfg.raftConfig(r.raftLog.Named("raft")), machine, logs, r.store, r.store.Backend().Snapshots, transport)
	switch {
	case err != nil && machine.snapshotErr != nil:
		return nil, fmt.Errorf("raft state of %s %w", r.cfg.Dir, machine.snapshotErr)
	case err != nil:
		return nil, fmt.Errorf("raft state of %s: %w", r.cfg.Dir, err)
	}
	r.replayCommitted(machine)
	return node, nil
}
