package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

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
	r.haltOnce.Do(func() {
		r.calls.Lock()
		r.closing = true
		r.calls.Unlock()
		if m := r.raft.Load(); m != nil {
			r.stopRaft(m)
			r.transport.Close() // always nil
			r.transport.CloseStreams()
		}
		close(r.halted)
		r.refreshLeaderStatus()
	})
}

// stopRaft shuts down one raft instance. New calls must already be refused. It drains calls in flight first, because
// raft never answers some of the calls that are pending at shutdown.
func (r *Replica) stopRaft(m *raft.Raft) {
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
	m.Shutdown().Error()                                             // blocks until raft has stopped; always nil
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

// quarantineError is the failure of a replica whose data has diverged from the cluster's.
type quarantineError struct{ error }

// Quarantine stops the replica permanently because its data has diverged from the cluster's. The state and the files
// are kept and stale reads still work, so that an operator can export the data.
func (r *Replica) Quarantine(cause error) { r.fail(quarantineError{cause}) }

// Quarantined returns why the replica is in quarantine, or nil.
func (r *Replica) Quarantined() error {
	if q, ok := errors.AsType[quarantineError](r.Err()); ok {
		return q.error
	}
	return nil
}

// Failed returns a channel that is closed when the replica has stopped permanently: its disk failed, the log has an
// entry that this version cannot decode, or it is in quarantine. Stale reads still work.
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

// Errors for calls that never reached raft.
var (
	errNotStarted = errors.New("the replica has not been started")
	errClosing    = errors.New("the replica is shutting down")
	errFailed     = errors.New("the replica has stopped")
	errStalled    = errors.New("the disk of this server does not answer")
	errPaused     = errors.New("this server cannot write to its disk") // wrapped together with the cause
)

// Errors for calls that raft accepted but did not answer.
var (
	errUnanswered  = errors.New("raft ended before it answered")
	errDiskTimeout = errors.New("the disk of this server has not answered in time")
)

// checkHealthy returns why this replica accepts no calls, or nil.
func (r *Replica) checkHealthy() error {
	if err := r.Err(); err != nil {
		return fmt.Errorf("%w: %w", errFailed, err)
	}
	if err := r.Paused(); err != nil {
		return err
	}
	if r.watchdog.Stalled() {
		return errStalled
	}
	return nil
}

// beginCall registers a call to raft. The caller must call done once raft has answered.
func (r *Replica) beginCall() (m *raft.Raft, done func(), err error) {
	r.calls.Lock()
	defer r.calls.Unlock()
	if err := r.checkHealthy(); err != nil {
		return nil, nil, err
	}
	m = r.raft.Load()
	switch {
	case r.closing:
		return nil, nil, errClosing
	case m == nil:
		return nil, nil, errNotStarted
	}
	r.inflight.Add(1)
	return m, r.inflight.Done, nil
}

// call runs ask and waits until it returns, ctx ends, raft stops or the disk stalls, which can last forever. It needs a
// goroutine because raft's futures take no context.
func (r *Replica) call(ctx context.Context, ask func(*raft.Raft) error) error {
	stalled := r.watchdog.StallSignal()
	m, done, err := r.beginCall()
	if err != nil {
		return err
	}
	answer := make(chan error, 1)
	go func() {
		defer done()
		answer <- ask(m)
	}()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-stalled:
		if p := r.paused(); p != nil {
			return p.cause // outcome unknown, unlike a call refused with errPaused
		}
		return errDiskTimeout
	case <-r.halted:
		select {
		case err := <-answer: // prefer the answer if both are ready
			return err
		default:
			return errUnanswered
		}
	}
}
