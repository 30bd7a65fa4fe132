package consensus

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog/beat"
	"muster/catalog/state"
)

// recall applies the entries behind the snapshot that this server knew to be committed
// before it was stopped. Without it, a server that finds no majority has no state to answer from.
//
// Raft's own way to do this, RestoreCommittedLogs, cannot be used in version 1.8.0: the
// server then starts without the raft configuration of these entries, and hangs when there
// are more than 8192 of them. Raft delivers the entries again once a leader has
// confirmed them, and the fsm skips those.
func (r *Replica) recall(machine *fsm) {
	began, known, current := time.Now(), r.committed.read(), r.snapshotTime()
	last, err := machine.replay(r.stores.Load().logs, known.position)
	if last != nil {
		current = last.AppendedAt
	}
	if err != nil {
		r.log.Warn("raft log is not applied as far as it was committed: until there is a leader, this server answers from an older state",
			"committed", known.index, "error", err)
	} else if !known.current.IsZero() {
		current = known.current
	}
	r.currency.begin(current)
	r.keepHistory()
	if machine.keep(r.keepApplied, known.index == 0 || err != nil) || last != nil {
		r.recalled.Store(true)
		r.log.Info("state loaded from disk", "index", r.state.Applied(), "age", r.Age().Round(time.Millisecond), "took", time.Since(began).Round(time.Millisecond))
	}
}

// snapshotTime is when the newest snapshot was written; zero: there is none.
func (r *Replica) snapshotTime() time.Time {
	all, err := r.stores.Load().snapshots.List()
	if err != nil || len(all) == 0 {
		return time.Time{}
	}
	return snapshotTime(all[0].ID)
}

// replayBatch is how many entries are applied together. A batch copies what it changes once, so many small ones take several times as long.
const (
	replayBatch = 1024
	replayBytes = 4 << 20 // from where on a batch takes no further entry
)

// replay applies the entries of a log that follow the state, up to a committed one, and returns
// the last that it applied. It applies nothing if the log has another entry in the place of the committed one.
func (f *fsm) replay(logs raft.LogStore, to position) (last *raft.Log, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := max(f.given.index, f.state.Applied()) + 1
	if to.index < next {
		return nil, nil
	}
	var end raft.Log
	if err := logs.GetLog(to.index, &end); err != nil {
		return nil, fmt.Errorf("log entry %d: %w", to.index, err)
	}
	if end.Term != to.term {
		return nil, fmt.Errorf("log entry %d is of term %d, the committed one was of term %d", to.index, end.Term, to.term)
	}
	for b := range readEntries(logs, next, to.index) {
		if n := len(f.take(b.logs, b.steps)); n > 0 {
			last = b.logs[n-1]
		}
		err = b.err
	}
	return last, err
}

// batch is some entries of a log.
type batch struct {
	logs  []*raft.Log
	steps []state.LogEntry // of the first of them, all if there is no error
	err   error            // why there are no more
}

// readEntries reads and decodes entries of a log while those before are applied. It ends with the first error.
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
				} else if seenByState(l) {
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

// keep has each position that the state reaches written down from now on, and the present one at once if
// due. It reports whether a snapshot was loaded.
func (f *fsm) keep(reached func(position), due bool) (loaded bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reached = reached
	if due && f.given.index > 0 {
		reached(f.given)
	}
	return f.loaded
}

// seenByState reports whether raft passes an entry to the fsm. It keeps others to itself.
func seenByState(l *raft.Log) bool {
	return l.Type == raft.LogCommand || l.Type == raft.LogConfiguration
}

// ageInterval is how often the time at which the state was last current is written down.
const ageInterval = time.Second

// keepApplied writes down the last entry that the state holds.
func (r *Replica) keepApplied(at position) {
	_ = r.watchdog.guard(func() error { // complained of already
		return r.committed.save(appliedSlot, committed{at, r.currentAt()})
	})
}

// keepAge writes down when the state was last current, until Close.
func (r *Replica) keepAge() {
	defer close(r.aged)
	tick := beat.NewTicker(ageInterval)
	defer tick.Stop()
	var last committed
	for over := false; !over; {
		select {
		case <-tick.C:
			tick.Again()
		case <-r.stop:
			over = true
		}
		// The time is read first: the state may be newer than it, but not older.
		now := committed{current: r.currentAt()}
		now.index = r.state.Applied()
		if now.current.After(last.current) && r.committed.begun.Load() && r.committed.save(seenSlot, now) == nil {
			last = now
		}
	}
}

// awaitAge waits for the end of keepAge, but not for a disk that hangs.
func (r *Replica) awaitAge() {
	if r.aged == nil {
		return
	}
	select {
	case <-r.aged:
	case <-time.After(partingTime):
	}
}
