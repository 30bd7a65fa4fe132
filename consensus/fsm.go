package consensus

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus/logstore"
)

// fsm applies committed log entries to the state. Raft calls it from one goroutine.
//
// A command that cannot be decoded comes from another version or a damaged log. Skipping it would make this replica
// diverge permanently, so the FSM halts before it: it applies nothing more and refuses snapshots.
type fsm struct {
	state       *state.State
	host        fsmHost
	snapshotErr error                   // the last result of host.checkSnapshot
	onApplied   func(logstore.Position) // optional; gets the last applied entry before any caller gets a result

	configIndex atomic.Uint64 // index of the last applied raft configuration
	loads       atomic.Uint64 // how often it has begun to load a snapshot

	mu          sync.Mutex        // held while the state changes
	delivered   logstore.Position // the last entry that raft delivered; the term is 0 after a snapshot
	hasSnapshot bool              // a snapshot has been loaded
	err         error             // why the FSM has halted
}

// fsmHost is what an fsm runs in: a replica, or the recovery of a data directory.
type fsmHost interface {
	// waitDurable waits until an entry is on the local disk.
	waitDurable(index uint64) error
	// committed gets the last entry of each batch before it is applied.
	committed(logstore.Position)
	// changed is called after the state has changed.
	changed()
	// checkSnapshot may veto loading a snapshot, and snapshotLoaded follows the load.
	checkSnapshot(index uint64) error
	snapshotLoaded(index uint64) error
	// saveDerived is [Config.SaveDerived].
	saveDerived()
	// isRestoring reports whether a user's restore is in progress.
	isRestoring() bool
	// fail gets the reason why the fsm has halted.
	fail(error)
}

// liveHost is the fsmHost of a running replica.
type liveHost struct{ *Replica }

func (h liveHost) waitDurable(index uint64) error    { return h.store.WaitDurable(index) }
func (h liveHost) committed(p logstore.Position)     { h.transport.NotifyCommit(p) }
func (h liveHost) changed()                          { h.lineages.save(h.state.Snapshot().Ancestry()) }
func (h liveHost) snapshotLoaded(index uint64) error { return h.onSnapshotInstalled(index) }

func (h liveHost) checkSnapshot(index uint64) error {
	if h.store.RaftRunning() {
		return nil // sent by the leader
	}
	return h.store.Backend().CheckNoGap(index)
}

// offlineHost is the fsmHost while a data directory is read without raft. Its caller takes errors from the fsm.
type offlineHost struct{ backend *logstore.Backend }

func (h offlineHost) checkSnapshot(index uint64) error { return h.backend.CheckNoGap(index) }
func (offlineHost) waitDurable(uint64) error           { return nil }
func (offlineHost) committed(logstore.Position)        {}
func (offlineHost) changed()                           {}
func (offlineHost) snapshotLoaded(uint64) error        { return nil }
func (offlineHost) saveDerived()                       {}
func (offlineHost) isRestoring() bool                  { return false }
func (offlineHost) fail(error)                         {}

// applyResult is the FSM's response to one command.
type applyResult struct {
	result command.Result
	err    error // the command's own error
}

// ApplyBatch implements raft.BatchingFSM. Each response is an applyResult, or an error if the FSM has halted. Raft does
// not pass no-op and barrier entries.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	last := logs[len(logs)-1]
	unwritten := f.host.waitDurable(last.Index)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.err = unwritten // the store has already reported it
	}
	responses := make([]any, len(logs))
	if unwritten == nil {
		f.host.committed(logstore.PositionOf(last))
	}
	// Skip entries that replayCommitted applied at startup. Nobody waits for their results.
	known := 0
	for known < len(logs) && logs[known].Index <= f.state.Applied() {
		known++
	}
	if f.err == nil && known < len(logs) {
		var results []state.ApplyResult
		results, f.err = f.apply(logs[known:])
		for i, a := range results {
			responses[known+i] = applyResult{a.Result, a.Err}
		}
		if n := len(results); n > 0 && f.onApplied != nil {
			end := logs[known+n-1]
			f.onApplied(logstore.PositionOf(end))
		}
		f.host.changed()
		if f.err != nil {
			f.host.fail(f.err)
		}
	}
	if f.err == nil {
		f.delivered = logstore.PositionOf(last)
	}
	for i := range responses {
		if responses[i] == nil {
			responses[i] = f.err
		}
	}
	return responses
}

// apply applies entries up to the first that cannot be decoded.
func (f *fsm) apply(logs []*raft.Log) ([]state.ApplyResult, error) {
	steps, err := decode(logs)
	return f.applySteps(logs, steps), err
}

// applySteps applies steps, which were decoded from a prefix of logs.
func (f *fsm) applySteps(logs []*raft.Log, steps []state.LogEntry) []state.ApplyResult {
	if len(steps) == 0 {
		return nil
	}
	results := f.state.ApplyAll(steps)
	for _, l := range logs[:len(steps)] {
		if l.Type == raft.LogConfiguration {
			f.configIndex.Store(l.Index)
		}
	}
	return results
}

// decode decodes entries up to the first bad one, and returns that entry's error.
func decode(logs []*raft.Log) ([]state.LogEntry, error) {
	steps := make([]state.LogEntry, 0, len(logs))
	for _, l := range logs {
		step := state.LogEntry{Index: l.Index, Term: l.Term, Time: l.AppendedAt, Author: l.Extensions}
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
	case f.delivered.Index < f.state.Applied():
		return nil, errAhead
	}
	return ownSnapshot{fsmSnapshot{view: f.state.Snapshot(), host: f.host}, f, f.loads.Load()}, nil
}

// errAhead refuses a snapshot while the state is ahead of raft after a restart. Raft would label the snapshot with its
// own lower index, and a server that installed it would apply some entries twice.
var errAhead = errors.New("raft has not caught up with the entries replayed at startup")

// fsmSnapshot is an immutable view of the state that raft writes to disk.
type fsmSnapshot struct {
	view *state.Snapshot
	host fsmHost
}

// Persist implements raft.FSMSnapshot.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	s.host.saveDerived()
	_, err := sink.Write(levelHeader(s.view.Level()))
	if err == nil {
		err = s.view.Persist(sink)
	}
	if err != nil {
		sink.Cancel() // the first error is the one to report
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s fsmSnapshot) Release() {}

// ownSnapshot is a snapshot that a running server takes. While it is written, the server may install a newer one, which
// comes from the leader or from a user's restore.
type ownSnapshot struct {
	fsmSnapshot
	machine *fsm
	loads   uint64 // the value of machine.loads when the snapshot began
}

var errOvertaken = errors.New("a newer snapshot was installed in the meantime")

// Persist implements raft.FSMSnapshot. It fails if the snapshot was overtaken, because raft would take it for the newest.
// Raft would then forget the entries that only the newer snapshot has.
func (s ownSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.fsmSnapshot.Persist(sink); err != nil {
		return err
	}
	if s.machine.loads.Load() != s.loads {
		return errOvertaken
	}
	return nil
}

// Restore implements raft.FSM. An ordinary snapshot keeps the index in its own header, which can be slightly below
// raft's. No-ops and barriers are not part of the state, and all replicas must end up at the same index.
func (f *fsm) Restore(rc io.ReadCloser) error {
	f.loads.Add(1)
	f.mu.Lock()
	defer f.mu.Unlock()
	defer rc.Close()
	if f.err != nil {
		return f.err
	}
	err := f.load(rc)
	if err == nil {
		f.host.changed()
	}
	if err != nil && f.host.isRestoring() {
		// Raft would panic on an error. It is safe to return nil: nothing more is applied, and raft is about to be
		// stopped.
		f.err = fmt.Errorf("restore: %w", err)
		f.host.fail(f.err)
		return nil
	}
	return err
}

func (f *fsm) load(rc io.ReadCloser) error {
	index, err := logstore.SnapshotIndex(rc)
	if err != nil {
		return err
	}
	if f.snapshotErr = f.host.checkSnapshot(index); f.snapshotErr != nil {
		return f.snapshotErr
	}
	if f.delivered.Index == 0 && index <= f.state.Applied() {
		f.delivered, f.hasSnapshot = logstore.Position{Index: index}, true // raft restarts after a pause, and the state is already ahead
		return nil
	}
	if err := f.restoreState(bufio.NewReader(rc), index); err != nil {
		return err
	}
	f.delivered, f.hasSnapshot = logstore.Position{Index: index}, true
	if f.onApplied != nil {
		f.onApplied(f.delivered)
	}
	return f.host.snapshotLoaded(index)
}

// restoreState replaces the state by the snapshot at index.
func (f *fsm) restoreState(in *bufio.Reader, index uint64) error {
	if err := readLevelHeader(in); err != nil {
		return fmt.Errorf("header of the snapshot: %w", err)
	}
	head, err := in.Peek(len(restoredMagic))
	switch {
	case err != nil: // Restore reports a short read
	case string(head) == restoredMagic:
		in.Discard(len(head))
		return f.state.RestoreAt(in, index)
	case string(head) == continuedMagic:
		in.Discard(len(head))
		h, err := readAncestry(in)
		if err != nil {
			return fmt.Errorf("history of the snapshot: %w", err)
		}
		return f.state.RestoreAs(in, index, h)
	}
	return f.state.Restore(in)
}
