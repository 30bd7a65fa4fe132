package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// drainTime bounds how long the end of raft waits for raft to answer calls. Raft answers
	// within a lease timeout; it does not when the disk hangs.
	drainTime = 5 * time.Second
	// restoreTime is the same while a Restore is under way: raft panics when it is shut down amidst.
	restoreTime = time.Minute
	// partingTime is how long raft's goroutines may talk to other members after it was told to end.
	partingTime = time.Second
)

// halt stops raft for good, once, and waits for its end.
func (r *Replica) halt() {
	r.haltOnce.Do(func() {
		r.calls.Lock()
		r.closing = true
		r.calls.Unlock()
		if m := r.raft.Load(); m != nil {
			r.endRaft(m)
			r.wire.Close() // always nil
			r.wire.CloseStreams()
		}
		close(r.dead)
		r.look()
	})
}

// endRaft ends one run of raft, which takes in no more calls. It lets calls in flight finish first: raft
// never answers some of those it finds on its way out.
func (r *Replica) endRaft(m *raft.Raft) {
	r.calls.Lock()
	inflight := r.inflight
	r.calls.Unlock()
	drained := make(chan struct{})
	go func() { inflight.Wait(); close(drained) }()
	patience := drainTime
	if r.restoring.Load() > 0 {
		patience = restoreTime
	}
	select {
	case <-drained:
	case <-time.After(patience):
		r.log.Warn("raft did not answer in time, stopping without it", "waited", patience)
	}
	parting := time.AfterFunc(partingTime, r.stream.cut) // a peer may be silent for longer
	m.Shutdown().Error()                                 // always nil; waits
	parting.Stop()
	_ = r.fuse.writer.flush() // the fuse has told of an error
}

// fail records why the replica cannot go on. The first reason counts. It is
// called from raft's goroutines, so stopping raft is left to watch.
func (r *Replica) fail(err error) {
	r.failOnce.Do(func() {
		r.err = err
		close(r.failed)
		r.look()
		r.log.Error("replica has stopped: it takes no more writes and does not lead until the agent is restarted", "error", err)
	})
}

// quarantine is the reason to stop of a replica whose data differs from the cluster's.
type quarantine struct{ error }

// Quarantine stops the replica because its data differs from the cluster's. State and files stay as they are,
// and stale reads still work, so that an operator can export them.
func (r *Replica) Quarantine(cause error) { r.fail(quarantine{cause}) }

// Quarantined returns why the replica is in quarantine, nil if it is not.
func (r *Replica) Quarantined() error {
	if q, ok := errors.AsType[quarantine](r.Err()); ok {
		return q.error
	}
	return nil
}

// Failed is closed when the replica has stopped for good: its disk failed, the
// log holds what this version cannot read, or it is in quarantine. Stale reads still work.
func (r *Replica) Failed() <-chan struct{} { return r.failed }

// Err says why the replica has stopped; nil while it has not.
func (r *Replica) Err() error {
	select {
	case <-r.failed:
		return r.err
	default:
		return nil
	}
}

// Reasons why a call was not passed on to raft.
var (
	errNotStarted = errors.New("the replica has not been started")
	errClosing    = errors.New("the replica is shutting down")
	errFailed     = errors.New("the replica has stopped")
	errStalled    = errors.New("the disk of this server does not answer")
	errPaused     = errors.New("this server cannot write to its disk") // the cause follows
)

// The fate of calls that raft took in and did not answer.
var (
	errUnanswered = errors.New("raft ended before it answered")
	errOverdue    = errors.New("the disk of this server has not answered in time")
)

// unfit says why this replica takes no calls; nil if it does.
func (r *Replica) unfit() error {
	if err := r.Err(); err != nil {
		return fmt.Errorf("%w: %w", errFailed, err)
	}
	if err := r.Paused(); err != nil {
		return err
	}
	if r.watchdog.isStalled() {
		return errStalled
	}
	return nil
}

// enter admits a call to raft. The caller calls done when raft has answered it.
func (r *Replica) enter() (m *raft.Raft, done func(), err error) {
	r.calls.Lock()
	defer r.calls.Unlock()
	if err := r.unfit(); err != nil {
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

// await asks raft something and waits for the answer, for the end of ctx, for the
// end of raft, or for the disk to stall, which may be for good. Raft's futures know of no
// context, hence the goroutine.
func (r *Replica) await(ctx context.Context, ask func(*raft.Raft) error) error {
	stalled := r.watchdog.onStall()
	m, done, err := r.enter()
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
			return p.cause // its outcome is unknown, unlike that of a call after the pause began
		}
		return errOverdue
	case <-r.dead:
		select {
		case err := <-answer: // both were there
			return err
		default:
			return errUnanswered
		}
	}
}
