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

// Apply commits a command and returns what it came to once it is on disk and
// in the state. Errors of the command itself carry the catalog's codes. Any other
// error is Unavailable: this replica does not lead, it stopped, or ctx ended before
// the outcome was known; it wraps [catalog.ErrNothingWritten] or [catalog.ErrOutcomeUnknown].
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

// commit passes an encoded command through raft.
func (r *Replica) commit(ctx context.Context, data []byte) (outcome, error) {
	if ctx.Err() != nil {
		return outcome{}, notCommitted(command.ErrNothingWritten, context.Cause(ctx))
	}
	if err := r.outsider(); err != nil {
		return outcome{}, notCommitted(command.ErrNothingWritten, err)
	}
	wait := queueTime(ctx)
	var response any // written before await gets the answer, and read only then
	err := r.write(ctx, func(m *raft.Raft) error {
		f := m.Apply(data, wait)
		if err := f.Error(); err != nil {
			return err
		}
		response = f.Response()
		return nil
	})
	if err != nil {
		return outcome{}, notCommitted(certainty(err), err)
	}
	switch response := response.(type) {
	case outcome:
		return response, nil
	case error: // committed, but the fsm has halted in front of it
		return outcome{}, notCommitted(command.ErrOutcomeUnknown, response)
	default:
		return outcome{}, fmt.Errorf("raft answered with a %T", response)
	}
}

// queueTime is how long a call may wait for a place in raft's queue; 0 is no limit.
func queueTime(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	return max(time.Until(deadline), time.Nanosecond)
}

func notCommitted(certainty, cause error) error {
	return catalog.Errorf(catalog.Unavailable, "%w: %w", certainty, cause)
}

// certainty says whether an error of raft leaves the outcome open. The errors listed here come
// before raft writes the command to its log. After any other error the command may still be in the
// log of some server, and a later leader may commit it. That includes a command that raft aborts
// because of a restore: the restore itself may fail, or its leader may die before others have it.
func certainty(err error) error {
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
