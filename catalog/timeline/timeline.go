// Package timeline records what happened in a cluster, and who did it. Every server derives the events from the commands
// that it applies, and keeps them in one bounded file. DESIGN.md explains the invariants.
package timeline

import (
	"context"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/pkg/longlock"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// Limits bound a timeline.
type Limits struct {
	MaxAge   time.Duration `key:"max_age" least:"1m"`
	MaxBytes int           `key:"max_bytes" least:"1048576"`
}

// DefaultLimits returns a week and 64 MiB.
func DefaultLimits() Limits { return Limits{MaxAge: 7 * 24 * time.Hour, MaxBytes: 64 << 20} }

// Config configures a Timeline. All fields but Dir and Now are required.
type Config struct {
	Limits
	Dir    string // empty: the events are kept in memory
	Server string // this server's node name
	// Snapshot returns the state that the timeline records, and Age how long ago that was last known to be current.
	Snapshot func() *state.Snapshot
	Age      func() time.Duration
	// AppliedThrough returns a log index up to which the state has all entries. Unlike the state's index, it counts
	// raft's own entries too. It does not block.
	AppliedThrough func() uint64
	// Leads reports whether this server is the leader, without blocking. Only the leader logs changes, so that each is
	// logged once.
	Leads func() bool
	// Now returns the time that most servers agree on. No event expires while agreed is false. If it is nil, this
	// machine's clock counts.
	Now func() (now time.Time, agreed bool)
	// RecordText formats a dynamic DNS record as in a zone file.
	RecordText func(*dynamic.Record) (rtype, data string)
	Logger     *slog.Logger
}

// Timeline implements state.Recorder. It is safe for concurrent use.
type Timeline struct {
	cfg Config

	// mu guards what the state's goroutine uses. It is never held during I/O.
	mu        sync.Mutex
	at        position
	queue     queue
	censuses  censuses
	confirmed time.Time     // see Confirm
	guessed   bool          // see enterTerm
	wake      chan struct{} // capacity 1: the queue is not empty
	missing   chan struct{} // capacity 1: there is a new span to fill

	// fileMu guards the file, and is taken before mu. Queries hold it too, so only one runs at a time.
	fileMu   longlock.Mutex
	file     *file
	expiry   expiry
	warnings throttle.Log
}

// position says how far the timeline reaches. It is stored after each group of events.
type position struct {
	Index   uint64    // the last log entry that was recorded
	Time    time.Time // the latest time of any entry
	Begins  time.Time // zero before the first entry
	Leader  string    `json:",omitempty"` // the last one that was recorded; empty: none
	Term    uint64    `json:",omitempty"` // the highest one that had a leader
	Missing []Span    `json:",omitempty"` // see Fill
}

// Open loads the timeline. A file that cannot be read never keeps a server from starting: it is set aside or left alone,
// with a warning.
func Open(cfg Config) *Timeline {
	t := &Timeline{cfg: cfg, censuses: censuses{}, wake: make(chan struct{}, 1), missing: make(chan struct{}, 1)}
	t.warnings.Interval = time.Minute
	t.file, t.at = openFile(cfg.Dir, cfg.Logger)
	t.noticeDamage()
	return t
}

// Applied implements state.Recorder.
func (t *Timeline) Applied(entry *state.LogEntry, wrote *state.Writes, now *state.Snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.survive(entry.Index)
	when := entry.Time.UTC()
	if entry.Index <= t.at.Index {
		if !when.After(t.at.Time) {
			return // a restart applies the log again
		}
		t.lose(entry.Index, when) // the raft log is another one than before
		t.at.Term = 0
	}
	if t.at.Begins.IsZero() || when.Before(t.at.Begins) && t.queue.undated {
		t.at.Begins = when.Truncate(time.Millisecond)
	}
	t.queue.date(when)
	t.reopen(entry.Index, when)
	t.enterTerm(entry.Term, when)
	t.at.Index = entry.Index
	if when.After(t.at.Time) {
		t.at.Time = when
	}
	d := deriver{queue: &t.queue, now: now, time: when, command: entry.Command, author: entry.Author, recordText: t.cfg.RecordText}
	d.holds(wrote.Holds)
	d.health(wrote, t.censuses)
	d.changes(wrote)
	t.queue.led = t.queue.led || t.cfg.Leads()
	t.notifyWriter()
}

// survive turns a panic into a gap. Otherwise one entry would stop all servers, and again at each start.
func (t *Timeline) survive(index uint64) {
	if cause := recover(); cause != nil {
		t.cfg.Logger.Error("cannot record a change in the history; please report this bug", "index", index, "error", cause, "stack", string(debug.Stack()))
		t.queue.add(lost(index, t.at.Time, t.cfg.Server+" could not record a change"))
		clear(t.censuses)
	}
}

// lose records a gap whose net changes are unknown too. It has no From, because it also hides what held before it.
func (t *Timeline) lose(index uint64, when time.Time) {
	t.queue.add(lost(index, when, t.cfg.Server+" recorded nothing since "+t.at.Time.Format(time.RFC3339)))
}

func lost(index uint64, when time.Time, why string) api.HistoryEvent {
	return api.HistoryEvent{Time: when, Index: index, Kind: api.HistoryCluster, Action: api.ActionGap, Detail: why}
}

func (t *Timeline) notifyWriter() {
	if len(t.queue.events) > 0 {
		notify.Signal(t.wake)
	}
}

const (
	// flushDelay is how long events wait in the queue, where writes of keys are folded.
	flushDelay = time.Second
	// expiryInterval is how often the file is checked for events beyond MaxAge. Queries never show those.
	expiryInterval = time.Hour
)

// Run writes and trims the file until ctx ends.
func (t *Timeline) Run(ctx context.Context) {
	for wait.SleepOrWake(ctx, expiryInterval, t.wake) == nil && wait.Sleep(ctx, flushDelay) == nil {
		t.fileMu.Lock()
		t.flush()
		t.warn(t.trim())
		t.fileMu.Unlock()
	}
}

// Sync writes all events to disk. A server calls it before it takes a snapshot, and when it stops.
func (t *Timeline) Sync() {
	t.fileMu.Lock()
	defer t.fileMu.Unlock()
	t.file.add(nil, t.flush())
	t.warn(t.file.write(true))
}

// flush moves the queue to the file, and returns the position that it reaches. The caller holds fileMu.
func (t *Timeline) flush() position {
	vanished := t.file.vanished()
	if vanished {
		t.cfg.Logger.Warn("the file of the history was deleted or cut; another server may have the missing events", "file", t.file.path)
	}
	t.mu.Lock()
	if vanished {
		t.at.Begins = time.Now().UTC().Truncate(time.Millisecond)
		t.at.Missing = nil
		t.lack(Span{Through: t.at.Index, Time: t.at.Begins})
	}
	events, dropped, led, at := t.queue.events, t.queue.dropped, t.queue.led, t.at
	at.Missing = slices.Clone(at.Missing)
	t.queue = queue{}
	t.mu.Unlock()
	if led {
		for i := range events {
			logChange(t.cfg.Logger, &events[i])
		}
	}
	if dropped {
		events = append(events, lost(at.Index, at.Time, t.cfg.Server+" could not keep up with the changes"))
	}
	if len(events) > 0 || vanished {
		t.file.add(events, at)
	}
	t.warn(t.file.write(false))
	return at
}

func (t *Timeline) warn(err error) {
	if err != nil && t.warnings.Allow() {
		t.cfg.Logger.Warn("cannot write the history", "error", err)
	}
}

// logChange logs an event that has an author. Locks are left out, because programs take them all the time.
func logChange(log *slog.Logger, e *api.HistoryEvent) {
	if e.By == nil || e.Action == api.ActionLocked || e.Action == api.ActionUnlocked {
		return
	}
	attrs := []slog.Attr{slog.String("kind", string(e.Kind)), slog.String("action", string(e.Action))}
	name, via := "name", ""
	if e.Prefix {
		name = "prefix"
	}
	if n := len(e.By.Via); n > 0 {
		via = e.By.Via[n-1]
	}
	for _, f := range [...]struct{ key, value string }{
		{"service", e.Service}, {"node", e.Node}, {name, e.Name}, {"detail", e.Detail},
		{"accessor", e.By.Accessor}, {"description", e.By.Token}, {"tsig_key", e.By.Key}, {"address", e.By.Address}, {"agent", e.By.Agent}, {"via", via},
	} {
		if f.value != "" || f.key == "prefix" {
			attrs = append(attrs, slog.String(f.key, f.value))
		}
	}
	if e.Count > 0 {
		attrs = append(attrs, slog.Int("count", e.Count))
	}
	log.LogAttrs(context.Background(), slog.LevelInfo, "change", append(attrs, slog.Uint64("index", e.Index))...)
}

// deriver turns the writes of one log entry into events.
type deriver struct {
	queue   *queue
	now     *state.Snapshot
	time    time.Time
	command command.Command // nil for a snapshot
	author  []byte
	hosts   *hosts // set by [deriver.health]

	recordText func(*dynamic.Record) (rtype, data string)
}

// add queues an event at the entry's time and index.
func (d *deriver) add(e api.HistoryEvent) {
	e.Time, e.Index = d.time, d.now.Index
	d.queue.add(e)
}

// by returns the entry's author, or nil.
func (d *deriver) by() *api.HistoryAuthor {
	if len(d.author) == 0 {
		return nil
	}
	if by := d.queue.authors[string(d.author)]; by != nil {
		return by
	}
	a := command.DecodeAuthor(string(d.author))
	if a == nil {
		return nil // a later release may use the entry's extensions differently
	}
	by := &api.HistoryAuthor{Accessor: a.Accessor, Address: a.Address, Agent: a.Agent, Via: a.Via, SentWith: a.SentWith}
	if token, known := d.now.ACL().Token(a.Accessor); known {
		by.Token = catalog.FirstLine(token.Holder())
	}
	d.queue.remember(string(d.author), by)
	return by
}
