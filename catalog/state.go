package catalog

import (
	"sync/atomic"

	"muster/catalog/pkg/notify"
)

// State is the replicated state machine that turns commands into rows. Only one goroutine at a time may call its Apply
// and Restore methods. All other methods are safe for concurrent use.
type State struct {
	current        atomic.Pointer[Snapshot]
	applied        atomic.Uint64
	changes        atomic.Pointer[ChangeLog]
	batch          uint64 // number of the last batch started
	maxChangeBytes int    // see KeepChanges
	watches        watches
	zones          ZoneJournal
	recent         recentRows
	follower       bool // see NewFollower
	hasher         hasher
	digests        digestLog

	advance notify.Notifier // fires when applied changes
}

// New returns an empty state at index 0.
func New() *State {
	s := &State{maxChangeBytes: maxChangeBytes}
	s.current.Store(&Snapshot{tables: newTables(), generation: Generation{state: s}})
	s.changes.Store(newChangeLog(s.current.Load(), s.maxChangeBytes))
	return s
}

// NewFollower returns an empty state that follows another state's [ChangeLog]. The source has already validated the
// commands at its level and sends only what it stored. So a follower needs no level and stores every field.
func NewFollower() *State {
	s := New()
	s.follower = true
	return s
}

// KeepChanges sets the approximate size of the [ChangeLog] in bytes. Call it before anyone reads the log.
func (s *State) KeepChanges(bytes int) {
	s.maxChangeBytes = bytes
	s.changes.Store(newChangeLog(s.current.Load(), bytes))
}

// Applied returns the raft index of the last command applied, 0 before the first.
func (s *State) Applied() uint64 { return s.applied.Load() }

// Advance moves the applied index past a log entry without a command.
func (s *State) Advance(index uint64) {
	s.recordDigest(s.current.Load().tables, index, false)
	s.advanceTo(index, nil)
}

// replace publishes rows that do not derive from the current ones, at a raft index.
func (s *State) replace(next *tables, index uint64, notify func()) {
	s.recent.reset(next.batch)
	s.recordDigest(next, index, true)
	s.publish(next, index, notify)
	s.changes.Swap(newChangeLog(s.nextGeneration(index), s.maxChangeBytes)).end()
	s.zones.reset()
	s.advance.Notify()
}

// publish starts a commit. The order of a commit gives three guarantees:
//   - A reader that a watch wakes finds the new rows.
//   - A reader that sees the new generation finds all affected watches fired.
//   - A reader that sees the new index finds both.
//
// An index that falls is published together with the rows.
func (s *State) publish(next *tables, index uint64, notify func()) {
	was := s.current.Load()
	s.current.Store(&Snapshot{tables: next, Index: min(was.Index, index), generation: was.generation})
	notify()
}

// advanceTo finishes a commit at a raft index, and logs the changes that led there.
func (s *State) advanceTo(index uint64, changes []*Change) {
	s.changes.Load().add(changes, s.nextGeneration(index))
	s.advance.Notify()
}

// nextGeneration publishes the current rows under a new generation and index.
func (s *State) nextGeneration(index uint64) *Snapshot {
	was := s.current.Load()
	now := &Snapshot{tables: was.tables, Index: index, generation: was.generation.next()}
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
