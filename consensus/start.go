package consensus

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Start loads the newest snapshot into the state and joins in. It is called
// once and before Close; after an error only Close remains. A replica that is its cluster's only
// member leads moments later.
func (r *Replica) Start() error {
	r.began = time.Now()
	r.contact.Store(r.began.UnixNano()) // not since then, at any rate
	r.wire = newWire(raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: r.stream, MaxPool: 3, Timeout: callTime, Logger: r.hc.Named("net"),
	}), r.log, r.heard, r.serves, r)
	r.wire.hangUp, r.wire.last, r.wire.safe = r.stream.hangUp, r.LastIndex, r.fuse.writer.safe
	r.silence = time.NewTimer(r.cfg.HeartbeatTimeout)
	r.wire.voted = r.voted
	m, err := r.launch()
	close(r.launched)
	if err != nil {
		r.wire.Close()
		return err
	}
	r.aged = make(chan struct{})
	go r.keepAge()
	r.watching.Go(func() { r.run(m) })
	r.watching.Go(r.keepShort)
	r.watching.Go(func() { r.survey(m) })
	return r.electAtOnce(m)
}

// launch starts raft on the stores and lets calls in.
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
	if closing { // halt has not seen it
		m.Shutdown().Error()
		return nil, errClosing
	}
	m.RegisterObserver(raft.NewObserver(r.leaders, false, func(o *raft.Observation) bool {
		l, ok := o.Data.(raft.LeaderObservation)
		if ok {
			r.look()
		}
		return ok && l.LeaderID != ""
	}))
	r.look()
	return m, nil
}

// lent is the wire as one run of raft has it. Raft closes its transport when it ends, but the
// wire serves the next run, too.
type lent struct {
	*wire
	begin func() // called when raft has loaded its state, before its goroutines start
}

// Close implements raft.WithClose.
func (lent) Close() error { return nil }

// SetHeartbeatHandler implements raft.Transport.
func (l lent) SetHeartbeatHandler(handle func(raft.RPC)) {
	l.begin()
	l.wire.SetHeartbeatHandler(handle)
}

// startRaft turns raft's panic over what it cannot load into an error.
func (r *Replica) startRaft() (m *raft.Raft, err error) {
	machine := r.machine()
	r.fsm.Store(machine)
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		err = fmt.Errorf("raft state of %s cannot be loaded: %v", r.cfg.Dir, p)
		if cause, ok := p.(error); ok && errors.Is(cause, raft.ErrLogNotFound) {
			err = fmt.Errorf("raft state of %s %w", r.cfg.Dir, errGap)
		}
	}()
	transport := lent{r.wire, func() { r.fuse.live.Store(true) }}
	m, err = raft.NewRaft(r.cfg.raft(r.hc.Named("raft")), machine, r.fuse, r.fuse, r.stores.Load().snapshots, transport)
	switch {
	case err != nil && machine.refusal != nil:
		return nil, fmt.Errorf("raft state of %s %w", r.cfg.Dir, machine.refusal)
	case err != nil:
		return nil, fmt.Errorf("raft state of %s: %w", r.cfg.Dir, err)
	}
	r.recall(machine)
	return m, nil
}

// machine is the fsm of this replica.
func (r *Replica) machine() *fsm {
	whole := complete(r.stores.Load())
	return &fsm{
		state: r.state, fail: r.fail, restoring: r.isRestoring,
		committed: r.wire.committed, applied: r.keepHistory, written: r.fuse.writer.wait, installed: r.installed,
		admit: func(index uint64) error {
			if r.fuse.live.Load() {
				return nil // it comes from the leader
			}
			return whole(index)
		},
	}
}
