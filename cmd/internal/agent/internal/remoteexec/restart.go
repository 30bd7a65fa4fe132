package remoteexec

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"muster/catalog"
	"muster/catalog/client"
)

// A caller waits for a node that fails, because the node may only have been cut off and may still deliver its result. If
// the node has rebooted instead, it is soon alive again, but no result will ever come. So the restarted agent has to say
// that it has lost the command, or the caller would wait for its whole timeout.
//
// The agent saves nothing for this. The value of the key "ack" is the ID of the worker that took the job, so a job is
// lost if it has another worker's ID and no exit code. The ID matters because a caller may fire its event twice, and
// the second event must not end a command that is still running.

const (
	// maxReviewed is how many of the newest requests an agent looks at when it starts. Each costs a read at the leader,
	// the catalog keeps events for months, and a whole fleet may start at once.
	maxReviewed = 2 * maxJobs

	lostNote    = "\n(the agent has restarted while the command was running, so its result is lost)\n"
	lostNoteKey = "out/99999" // sorts after all of the command's own output
)

// reportLostCommands reviews the events that the agent finds at its start, which come with the oldest first.
func (w *worker) reportLostCommands(ctx context.Context, events []*catalog.Event) {
	if w.Policy().Disabled {
		return
	}

	own := slices.DeleteFunc(slices.Clone(events), func(e *catalog.Event) bool { return !w.ForNode(e) })
	newest := own[max(0, len(own)-maxReviewed):]

	var failure error
	for _, event := range slices.Backward(newest) {
		e, err := w.open(event.Payload)
		if err == nil {
			err = w.reportIfLost(ctx, e)
		}

		if ctx.Err() != nil {
			return
		}
		if err != nil && !errors.Is(err, errMalformed) && !isGone(err) {
			failure = err
		}
	}

	if failure != nil {
		w.Logger.Warn("remote execution: cannot find out whether the restart has cut a command short", "error", failure)
	}
}

// reportIfLost gives the caller a failure if an earlier worker has taken the job and has not finished it.
func (w *worker) reportIfLost(ctx context.Context, e *execution) error {
	var lost bool
	err := retry(ctx, preventsStart, func() (err error) {
		lost, err = e.isLost(ctx)
		return err
	})
	if err != nil || !lost {
		return err
	}

	w.Logger.Warn("remote execution: a restart has cut the command short", "session", e.session)
	if err := e.put(ctx, lostNoteKey, []byte(lostNote)); err != nil {
		return err
	}
	return e.put(ctx, "exit", []byte(strconv.Itoa(exitOutputLost)))
}

func (e *execution) isLost(ctx context.Context) (bool, error) {
	ack, err := e.client.Key(ctx, e.key("ack"), client.Query{})
	if client.IsNotFound(err) {
		return false, nil // the request has ended, or this node never took it
	}
	if err != nil || string(ack.Value) == e.workerID {
		return false, err
	}

	_, err = e.client.Key(ctx, e.key("exit"), client.Query{})
	if client.IsNotFound(err) {
		return true, nil
	}
	return false, err
}
