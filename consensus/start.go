package consensus

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Start loads the newest snapshot and starts raft. Call it once, before Close. After an error, only Close may be
// called. The only voter of a cluster becomes leader within milliseconds.
func (r *Replica) Start() error {
	r.raftStarted = time.Now()
	r.priorContact.Store(r.raftStarted.UnixNano()) // a lower bound for the time without contact
	r.transport = newWire(raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: r.stream, MaxPool: 3, Timeout: rpcTimeout, Logger: r.raftLog.Named("net"),
	}), r.log, r.observeAppendEntries, r.replicatesTo, r)
	r.transport.hangUp, r.transport.last, r.transport.safe = r.stream.closePeer, r.LastIndex, r.fuse.writer.clampCommit
	r.leaderTimer = time.NewTimer(r.cfg.HeartbeatTimeout)
	r.transport.voted = r.recordVoteTime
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

// lent is the wire as one run of raft has it. Raft closes its transport when it ends, but the
// wire serves the next run, too.
type lent struct {
	*Transport
	begin func() // called when raft has loaded its state, before its goroutines start
}

// Close implements raft.WithClose.
func (lent) Close() error { return nil }

// SetHeartbeatHandler implements raft.Transport.
func (l lent) SetHeartbeatHandler(handle func(raft.RPC)) {
	l.begin()
	l.Transport.SetHeartbeatHandler(handle)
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
			err = fmt.Errorf("raft state of %s %w", r.cfg.Dir, ErrGap)
		}
	}()
	transport := lent{r.transport, func() { r.fuse.live.Store(true) }}
	m, err = raft.NewRaft(r.cfg.raftConfig(r.raftLog.Named("raft")), machine, r.fuse, r.fuse, r.stores.Load().Snapshots, transport)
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
	whole := complete(r.stores.Load())
	return &fsm{
		state: r.state, fail: r.fail, restoring: r.isRestoring,
		onCommit: r.transport.NotifyCommit, onChange: r.saveHistory, waitDurable: r.fuse.writer.wait, onSnapshot: r.onSnapshotInstalled,
		checkSnapshot: func(index uint64) error {
			if r.fuse.live.Load() {
				return nil // sent by the leader
			}
			return whole(index)
		},
	}
}
