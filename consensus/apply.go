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

// Apply commits a command and returns its result once it is on disk and applied.
//
// Errors of the command itself carry the catalog's codes. All other errors are Unavailable: this replica is not the
// leader, it has stopped, or ctx ended first. They wrap [catalog.ErrNothingWritten] or [catalog.ErrOutcomeUnknown].
func (r *Replica) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	data, err := command.EncodeEntry(c)
	if err != nil {
		return command.Result{}, err
	}
	began := time.Now()
	response, err := r.commit(ctx, data)
	if err != nil {
		r.cfg.Metrics.ApplyFailed()
		return command.Result{}, err
	}
	r.cfg.Metrics.Committed(time.Since(began))
	return response.result, response.err
}

// commit replicates an encoded command and waits until it is applied.
func (r *Replica) commit(ctx context.Context, data []byte) (applyResult, error) {
	if ctx.Err() != nil {
		return applyResult{}, notCommitted(command.ErrNothingWritten, context.Cause(ctx))
	}
	if err := r.fenceErr(); err != nil {
		return applyResult{}, notCommitted(command.ErrNothingWritten, err)
	}
	wait := enqueueTimeout(ctx)
	var response any // read only after the callback has returned
	err := r.write(ctx, func(m *raft.Raft) error {
		f := m.Apply(data, wait)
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
		return applyResult{}, fmt.Errorf("raft answered with a %T", response)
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

// commitIndex returns raft's commit index, limited to what is on the local disk.
func (r *Replica) commitIndex(m *raft.Raft) uint64 { return r.store.ClampCommit(m.CommitIndex()) }

// hasFollowers reports whether this replica is the leader and is replicating. It is false while raft stores another
// leader's entries, because raft steps down before that.
func (r *Replica) hasFollowers() bool {
	m := r.raft.Load()
	return m != nil && m.State() == raft.Leader && r.transport.Pipelines() > 0
}
