package catalog

import (
	"sync/atomic"

	"muster/catalog/pkg/notify"
)

// State is the replicated state machine that turns commands into rows. Only one goroutine at a time may call its Apply
// and Restore methods. All other methods are safe for concurrent use.
type State struct {
	current atomic.Pointer[Snapshot]
	applied atomic.Uint64
	changes atomic.Pointer[Changes]
	batch   uint64 // number of the last batch started
	keeps   int    // see KeepChanges
	watches watches
	zones   ZoneJournal
	recent  recentRows
	copy    bool // see NewFollower
	hasher  hasher
	digests digestLog

	advance notify.Notifier // fires when applied changes
}

// New returns an empty state at index 0.
func New() *State {
	s := &State{keeps: maxChangeBytes}
	s.current.Store(&Snapshot{tables: newTables(), moment: Moment{state: s}})
	s.changes.Store(newChanges(s.current.Load(), s.keeps))
	return s
}

// NewFollower returns an empty state that follows another state's [ChangeLog]. The source has already validated the
// commands at its level and sends only what it stored. So a follower needs no level and stores every field.
func NewCopy() *State {
	s := New()
	s.copy = true
	return s
}

// KeepChanges sets the approximate size of the [ChangeLog] in bytes. Call it before anyone reads the log.
func (s *State) KeepChanges(bytes int) {
	s.keeps = bytes
	s.changes.Store(newChanges(s.current.Load(), bytes))
}

// Applied returns the raft index of the last command applied, 0 before the first.
func (s *State) Applied() uint64 { return s.applied.Load() }

// Advance moves the applied index past a log entry without a command.
func (s *State) Advance(index uint64) {
	s.noteDigest(s.current.Load().tables, index, false)
	s.advanceTo(index, nil)
}

// replace publishes rows that do not derive from the current ones, at a raft index.
func (s *State) commit(next *tables, index uint64, tell func()) {
	s.recent.forget(next.batch)
	s.noteDigest(next, index, true)
	s.publish(next, index, tell)
	s.changes.Swap(newChanges(s.begun(index), s.keeps)).end()
	s.zones.forget()
	s.advance.Notify()
}

// publish starts a commit. The order of a commit gives three guarantees:
//   - A reader that a watch wakes finds the new rows.
//   - A reader that sees the new generation finds all affected watches fired.
//   - A reader that sees the new index finds both.
//
// An index that falls is published together with the rows.
func (s *State) publish(next *tables, index uint64, tell func()) {
	was := s.current.Load()
	s.current.Store(&Snapshot{tables: next, Index: min(was.Index, index), moment: was.moment})
	tell()
}

// advanceTo finishes a commit at a raft index, and logs the changes that led there.
func (s *State) advanceTo(index uint64, changes []*Change) {
	s.changes.Load().add(changes, s.begun(index))
	s.advance.Notify()
}

// nextGeneration publishes the current rows under a new generation and index.
func (s *State) begun(index uint64) *Snapshot {
	was := s.current.Load()
	now := &Snapshot{tables: was.tables, Index: index, moment: was.moment.next()}
	s.current.Store(now)
	s.applied.Store(index)
	return now
}

// Reached returns a channel that closes when the applied index may have reached index. Callers check Applied again,
// because any advance closes it.
func (s *State) Reached(index uint64) <-chan struct{} {
	advanced := s.advance.Changed()
	if s.applied.Load() >= index {
		return closed
	}
	return advanced
}

var closed = func() chan struct{} { c := make(chan struct{}); close(c); return c }()
