package consensus

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"muster/catalog/command"
	"muster/catalog/state"
)

// fsm feeds committed log entries to the state. Raft calls it from one goroutine.
//
// A command that cannot be decoded was written by another version, or the log is
// damaged. Going on without it would make this replica differ from the others for
// ever, so the fsm halts in front of it: nothing more is applied, and no snapshot is
// taken that would claim otherwise.
type fsm struct {
	state     *state.State
	fail      func(error)
	committed func(position)           // told of the last entry of each batch, before it is applied; may be nil
	admit     func(index uint64) error // asked before a snapshot is loaded; nil admits all
	restoring func() bool              // a snapshot comes from Restore; nil: none does
	applied   func()                   // called after the state has changed; may be nil
	installed func(index uint64) error // called after a snapshot was loaded; may be nil
	refusal   error                    // the last error of admit
	written   func(index uint64) error // waits until an entry is on disk; may be nil
	reached   func(position)           // told of the last entry that is in the state, before anybody gets the result; may be nil

	configured atomic.Uint64 // the index of the last raft configuration in the state

	mu     sync.Mutex // held while the state changes
	given  position   // how far raft has led the state; the term is 0 if that was a snapshot
	loaded bool       // the state was a snapshot once
	err    error      // why the fsm has halted
}

// outcome is what became of a command.
type outcome struct {
	result command.Result
	err    error // the command's own
}

// ApplyBatch implements raft.BatchingFSM. Each response is an outcome, or an
// error when the fsm has halted. Raft keeps its no-op and barrier entries to itself.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	last := logs[len(logs)-1]
	var unwritten error
	if f.written != nil {
		unwritten = f.written(last.Index)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.err = unwritten // the fuse has told the replica
	}
	responses := make([]any, len(logs))
	if unwritten == nil && f.committed != nil {
		f.committed(position{last.Index, last.Term})
	}
	// The state may hold the first ones since the start, see recall. Nobody waits for their outcome.
	known := 0
	for known < len(logs) && logs[known].Index <= f.state.Applied() {
		known++
	}
	if f.err == nil && known < len(logs) {
		var results []state.ApplyResult
		results, f.err = f.apply(logs[known:])
		for i, a := range results {
			responses[known+i] = outcome{a.Result, a.Err}
		}
		if n := len(results); n > 0 && f.reached != nil {
			end := logs[known+n-1]
			f.reached(position{end.Index, end.Term})
		}
		if f.applied != nil {
			f.applied()
		}
		if f.err != nil {
			f.fail(f.err)
		}
	}
	if f.err == nil {
		f.given = position{last.Index, last.Term}
	}
	for i := range responses {
		if responses[i] == nil {
			responses[i] = f.err
		}
	}
	return responses
}

// apply brings entries into the state, up to the first that cannot be decoded.
func (f *fsm) apply(logs []*raft.Log) ([]state.ApplyResult, error) {
	steps, err := decode(logs)
	return f.take(logs, steps), err
}

// take brings the steps of the first entries into the state.
func (f *fsm) take(logs []*raft.Log, steps []state.LogEntry) []state.ApplyResult {
	if len(steps) == 0 {
		return nil
	}
	results := f.state.ApplyAll(steps)
	for _, l := range logs[:len(steps)] {
		if l.Type == raft.LogConfiguration {
			f.configured.Store(l.Index)
		}
	}
	return results
}

// decode returns the steps up to the first that cannot be decoded, and why that cannot.
func decode(logs []*raft.Log) ([]state.LogEntry, error) {
	steps := make([]state.LogEntry, 0, len(logs))
	for _, l := range logs {
		step := state.LogEntry{Index: l.Index}
		if l.Type == raft.LogCommand {
			c, err := command.Decode(l.Data)
			if err != nil {
				return steps, fmt.Errorf("log entry %d: %w", l.Index, err)
			}
			step.Command = c
		}
		steps = append(steps, step)
	}
	return steps, nil
}

// Apply implements raft.FSM.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.err != nil:
		return nil, f.err
	case f.given.index < f.state.Applied():
		return nil, errAhead
	}
	return fsmSnapshot{f.state.Snapshot()}, nil
}

// errAhead refuses a snapshot soon after the start. Raft would label it with the index that it
// has reached itself, and a server that got it would apply some entries twice.
var errAhead = errors.New("raft is still going through entries that were applied at the start")

// fsmSnapshot is the state at one index, on its way to disk.
type fsmSnapshot struct{ view *state.Snapshot }

// Persist implements raft.FSMSnapshot.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.view.Persist(sink); err != nil {
		sink.Cancel() // the first error is the one to tell
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s fsmSnapshot) Release() {}
