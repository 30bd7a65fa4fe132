package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/command"
)

// Apply commits a command and returns its result once it is on disk and applied. The log entry names the author in ctx.
//
// Errors of the command itself carry the catalog's codes. All other errors are Unavailable: this replica is not the
// leader, it has stopped, or ctx ended first. They wrap [command.ErrNothingWritten] or [command.ErrOutcomeUnknown].
func (r *Replica) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	data, err := command.EncodeEntry(c)
	if err != nil {
		return command.Result{}, err
	}
	if err := r.requireLevel(ctx, c); err != nil {
		return command.Result{}, err
	}
	start, before := time.Now(), r.state.Applied()
	response, err := r.commit(ctx, data)
	if err != nil {
		r.cfg.Metrics.ApplyFailed()
		return command.Result{}, err
	}
	if r.state.Changes().Needed(r.state.Applied()) > before {
		r.AnnounceCommit() // followers and their clients answer DNS from this change
	}
	r.cfg.Metrics.Committed(time.Since(start), keyWrites(c))
	return response.result, response.err
}

// AnnounceCommit tells the followers the commit index now, because somebody waits for one of them. It does not block.
func (r *Replica) AnnounceCommit() {
	if r.hasFollowers() {
		r.transport.Hurry()
	}
}

// keyWrites counts the parts of a command that set or delete keys.
func keyWrites(c command.Command) (n uint64) {
	for _, part := range command.Parts(c) {
		switch part.(type) {
		case *command.SetKey, *command.DeleteKey:
			n++
		}
	}
	return n
}

// commit replicates an encoded command and waits until it is applied.
func (r *Replica) commit(ctx context.Context, data []byte) (applyResult, error) {
	if ctx.Err() != nil {
		return applyResult{}, notCommitted(command.ErrNothingWritten, context.Cause(ctx))
	}
	if w := r.foreign.Load(); w != nil {
		return applyResult{}, notCommitted(command.ErrNothingWritten, w)
	}
	wait := enqueueTimeout(ctx)
	var response any // read only after the callback has returned
	err := r.write(ctx, func(node *raft.Raft) error {
		f := node.ApplyLog(raft.Log{Data: data, Extensions: command.AuthorIn(ctx).Encode()}, wait)
		if err := f.Error(); err != nil {
			return err
		}
		response = f.Response()
		return nil
	})
	if err != nil {
		return applyResult{}, notCommitted(classifyOutcome(err), err)
	}
	switch response := response.(type) {
	case applyResult:
		return response, nil
	case error: // committed, but the FSM halted before it
		return applyResult{}, notCommitted(command.ErrOutcomeUnknown, response)
	default:
		return applyResult{}, fmt.Errorf("unexpected FSM response of type %T", response)
	}
}

// enqueueTimeout returns how long a call may wait for space in raft's queue. Zero means no limit.
func enqueueTimeout(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	return max(time.Until(deadline), time.Nanosecond)
}

func notCommitted(outcome, cause error) error {
	return catalog.Errorf(catalog.Unavailable, "%w: %w", outcome, cause)
}

// classifyOutcome maps an error to ErrNothingWritten or ErrOutcomeUnknown. The listed errors occur before raft appends
// the command. After any other error, the command may be in some server's log, and a later leader may commit it. That
// includes commands aborted by a restore: the restore can fail, or its leader can die before replicating it.
func classifyOutcome(err error) error {
	for _, before := range []error{
		errNotStarted, errFailed, errClosing, errStalled, errPaused,
		raft.ErrNotLeader, raft.ErrEnqueueTimeout, raft.ErrLeadershipTransferInProgress,
	} {
		if errors.Is(err, before) {
			return command.ErrNothingWritten
		}
	}
	return command.ErrOutcomeUnknown
}

// hasFollowers reports whether this replica is the leader and is replicating. It is false while raft stores another
// leader's entries, because raft steps down before that.
func (r *Replica) hasFollowers() bool {
	node := r.raft.Load()
	return node != nil && node.State() == raft.Leader && r.transport.Pipelines() > 0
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

// call runs ask and waits until it returns, ctx ends, raft stops or the disk stalls, which can last forever. It needs a
// goroutine because raft's futures take no context.
func (r *Replica) call(ctx context.Context, ask func(*raft.Raft) error) error {
	stalled := r.watchdog.StallSignal()
	node, done, err := r.raft.beginCall(r.checkHealthy)
	if err != nil {
		return err
	}
	answer := make(chan error, 1)
	go func() {
		defer done()
		answer <- ask(node)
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

// write is like call, for calls that append to the log. It waits for a leadership transfer to end.
func (r *Replica) write(ctx context.Context, ask func(*raft.Raft) error) error {
	if err := r.transfers.gate.wait(ctx); err != nil {
		return fmt.Errorf("%w: %w", raft.ErrLeadershipTransferInProgress, err)
	}
	return r.call(ctx, func(node *raft.Raft) error {
		if !r.transfers.gate.enter() { // closed since the wait above
			return raft.ErrLeadershipTransferInProgress
		}
		defer r.transfers.gate.leave()
		return ask(node)
	})
}
