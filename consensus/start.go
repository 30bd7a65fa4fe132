package consensus

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
	"muster/consensus/raftnet"
)

// Start loads the newest snapshot and starts raft. Call it once, before Close. After an error, only Close may be
// called. The only voter of a cluster becomes leader within milliseconds.
func (r *Replica) Start() error {
	r.raftStarted = time.Now()
	r.priorContact.Store(r.raftStarted.UnixNano()) // a lower bound for the time without contact
	r.transport = raftnet.NewTransport(r.stream, raftnet.Config{
		Logger:          r.log,
		RaftLogger:      r.raftLog.Named("net"),
		Filter:          rpcFilter{r},
		OnAppendEntries: r.observeAppendEntries,
		OnVoteGranted:   r.recordVoteTime,
		ReplicatesTo:    r.replicatesTo,
		LastIndex:       r.LastIndex,
		ClampCommit:     r.store.ClampCommit,
	})
	r.leaderTimer = time.NewTimer(r.cfg.HeartbeatTimeout)
	m, err := r.launch()
	close(r.launched)
	if err != nil {
		r.transport.Close()
		return err
	}
	r.ageLoopDone = make(chan struct{})
	go r.saveAgeLoop()
	r.loops.Go(func() { r.run(m) })
	r.loops.Go(r.snapshotLoop)
	r.loops.Go(func() { r.queryVoters(m) })
	return r.electImmediately(m)
}

// launch starts a raft instance and lets calls through to it.
func (r *Replica) launch() (*raft.Raft, error) {
	m, err := r.startRaft()
	if err != nil {
		return nil, err
	}
	r.calls.Lock()
	closing := r.closing
	if !closing {
		r.inflight = &sync.WaitGroup{}
		r.raft.Store(m)
	}
	r.calls.Unlock()
	if closing { // halt has missed this instance
		m.Shutdown().Error()
		return nil, errClosing
	}
	m.RegisterObserver(raft.NewObserver(r.leaderChanges, false, func(o *raft.Observation) bool {
		l, ok := o.Data.(raft.LeaderObservation)
		if ok {
			r.refreshLeaderStatus()
		}
		return ok && l.LeaderID != ""
	}))
	r.refreshLeaderStatus()
	return m, nil
}

// startRaft creates a raft instance. It turns raft's panic on unloadable state into an error.
func (r *Replica) startRaft() (m *raft.Raft, err error) {
	machine := r.newFSM()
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
	m, err = raft.NewRaft(r.cfg.raftConfig(r.raftLog.Named("raft")), machine, r.store, r.store, r.store.Backend().Snapshots, transport)
	switch {
	case err != nil && machine.snapshotErr != nil:
		return nil, fmt.Errorf("raft state of %s %w", r.cfg.Dir, machine.snapshotErr)
	case err != nil:
		return nil, fmt.Errorf("raft state of %s: %w", r.cfg.Dir, err)
	}
	r.replayCommitted(machine)
	return m, nil
}

func (r *Replica) newFSM() *fsm {
	backend := r.store.Backend()
	return &fsm{
		state:       r.state,
		fail:        r.fail,
		restoring:   r.isRestoring,
		waitDurable: r.store.WaitDurable,
		onCommit:    r.transport.NotifyCommit,
		onChange:    r.saveHistory,
		onSnapshot:  r.onSnapshotInstalled,
		checkSnapshot: func(index uint64) error {
			if r.store.RaftRunning() {
				return nil // sent by the leader
			}
			return backend.CheckNoGap(index)
		},
	}
}
