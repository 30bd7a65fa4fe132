package consensus

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog/state"
	"muster/consensus/logstore"
)

// replayCommitted applies the entries after the snapshot that were known to be committed before the restart. Without
// it, a server that finds no quorum would have no state to serve. Raft delivers these entries again later, and the FSM
// skips them. Raft itself applies nothing until a leader says which entries are committed.
func (r *Replica) replayCommitted(machine *fsm) {
	start, known, current := time.Now(), r.store.LoadCommitted(), snapshotTime(r.store.Backend().NewestSnapshot().ID)
	last, err := machine.replay(r.store.Backend().Log, known.Position)
	if last != nil {
		current = last.AppendedAt
	}
	if err != nil {
		r.log.Warn("raft log is not applied as far as it was committed: until there is a leader, this server answers from an older state",
			"committed", known.Index, "error", err)
	} else if !known.CurrentAt.IsZero() {
		current = known.CurrentAt
	}
	r.progress.start(current)
	r.lineages.save(r.state.Snapshot().Ancestry())
	if machine.trackApplied(r.saveApplied, known.Index == 0 || err != nil) || last != nil {
		r.progress.markReplayed()
		r.log.Info("state loaded from disk", "index", r.state.Applied(), "age", r.Age().Round(time.Millisecond), "took", time.Since(start).Round(time.Millisecond))
	}
}

// CurrentBeforeStart returns when the state was last known to be current before this process started, or zero. Call it
// after Start.
func (r *Replica) CurrentBeforeStart() time.Time { return r.progress.currentBeforeStart }

// replayBatch is how many entries are applied together. Each batch copies what it changes once, so small batches are
// several times slower.
const (
	replayBatch = 1024
	replayBytes = 4 << 20 // a batch also ends at this size
)

// replay applies the log entries after the state's index, up to the committed entry to. It returns the last entry
// applied. It applies nothing if the log has a different term at that index.
func (f *fsm) replay(logs raft.LogStore, to logstore.Position) (last *raft.Log, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := max(f.delivered.Index, f.state.Applied()) + 1
	if to.Index < next {
		return nil, nil
	}
	var end raft.Log
	if err := logs.GetLog(to.Index, &end); err != nil {
		return nil, fmt.Errorf("log entry %d: %w", to.Index, err)
	}
	if end.Term != to.Term {
		return nil, fmt.Errorf("log entry %d is of term %d, the committed one was of term %d", to.Index, end.Term, to.Term)
	}
	for b := range readEntries(logs, next, to.Index) {
		if n := len(f.applySteps(b.logs, b.steps)); n > 0 {
			last = b.logs[n-1]
		}
		err = b.err
	}
	return last, err
}

// batch is a run of consecutive log entries and their decoded form.
type batch struct {
	logs  []*raft.Log
	steps []state.LogEntry // a prefix of logs if err is set
	err   error            // why reading stopped
}

// readEntries reads and decodes entries in a goroutine, while the caller applies earlier ones. It stops at the first
// error.
func readEntries(logs raft.LogStore, next, last uint64) <-chan batch {
	decoded := make(chan batch, 2)
	go func() {
		defer close(decoded)
		for next <= last {
			var b batch
			size := 0
			for ; b.err == nil && next <= last && len(b.logs) < replayBatch && size < replayBytes; next++ {
				l := new(raft.Log)
				if b.err = logs.GetLog(next, l); b.err != nil {
					b.err = fmt.Errorf("log entry %d: %w", next, b.err)
				} else if reachesFSM(l) {
					b.logs = append(b.logs, l)
					size += len(l.Data)
				}
			}
			var broken error
			b.steps, broken = decode(b.logs)
			b.err = cmp.Or(broken, b.err)
			decoded <- b
			if b.err != nil {
				return
			}
		}
	}()
	return decoded
}

// trackApplied sets the onApplied callback. If now is set, it also calls it with the current position. It reports
// whether a snapshot was loaded.
func (f *fsm) trackApplied(reached func(logstore.Position), due bool) (loaded bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.onApplied = reached
	if due && f.delivered.Index > 0 {
		reached(f.delivered)
	}
	return f.hasSnapshot
}

// reachesFSM reports whether raft passes an entry to the FSM.
func reachesFSM(l *raft.Log) bool {
	return l.Type == raft.LogCommand || l.Type == raft.LogConfiguration
}

// ageInterval is how often the time at which the state was last current is saved.
const ageInterval = time.Second

// saveApplied saves the position of the last applied entry.
func (r *Replica) saveApplied(at logstore.Position) {
	r.store.SaveApplied(logstore.CommitRecord{Position: at, CurrentAt: r.currentAt()})
}

// saveAgeLoop periodically saves when the state was last current, until Close.
func (r *Replica) saveAgeLoop() {
	defer close(r.ageLoopDone)
	tick := time.NewTicker(ageInterval)
	defer tick.Stop()
	var last logstore.CommitRecord
	for over := false; !over; {
		select {
		case <-tick.C:
		case <-r.stop:
			over = true
		}
		// Read the time before the index: the state may be newer than the saved time, but never older.
		now := logstore.CommitRecord{CurrentAt: r.currentAt()}
		now.Index = r.state.Applied()
		if now.CurrentAt.After(last.CurrentAt) && r.store.SaveCurrent(now) {
			last = now
		}

		if !over {
			r.lookForMissingFiles() // here, because Close does not wait long for this goroutine
		}
	}
}

// awaitAgeLoop waits for saveAgeLoop to end, but gives up if the disk hangs.
func (r *Replica) awaitAgeLoop() {
	if r.ageLoopDone == nil {
		return
	}
	select {
	case <-r.ageLoopDone:
	case <-time.After(shutdownGrace):
	}
}
