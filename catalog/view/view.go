// Package view keeps a copy of another agent's discovery catalog: nodes, instances and checks, but no keys. A [Feeder]
// serves followers, and a [View] follows. DESIGN.md describes the protocol.
package view

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/catalog/zonekeys"
	"muster/metrics"
)

// Config says which servers a View follows and where it saves its copy.
type Config struct {
	// File is the saved copy, in an existing directory. File+".seen" is written beside it. Empty disables saving.
	File string
	// Datacenter is the catalog's datacenter. A file from another one is not used.
	Datacenter string
	// Local means that this agent belongs to the datacenter. It then follows only servers that know [catalog.MinLevel].
	Local bool
	// Open returns a server's feed after index since, as [Feeder.Serve] writes it. 0 asks for a snapshot. After a failure it
	// picks another server.
	//
	// If copied is set, the reader may also be an io.Writer, for replies with checksums. ctx lasts as long as the
	// reader is used. If the reader has a method Server() string, its result becomes Status.Server. Close must
	// interrupt a Read.
	Open func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error)
	// MaxStale is the age beyond which the copy is not Ready. 0 means no limit.
	MaxStale time.Duration
	Beat     *wait.Beat // times the saves; it may be nil
	Logger   *slog.Logger
	Metrics  *metrics.View // nil: none
}

// Status describes how current the copy is.
type Status struct {
	Index     uint64        // raft index of the rows
	Behind    uint64        // entries that the last server was ahead
	Age       time.Duration // time since the rows were last known to be current; 0 without rows
	Ready     bool          // there is a copy no older than MaxStale
	Connected bool          // a feed is open and not silent
	FromDisk  bool          // the rows are from disk, and no server has confirmed or replaced them yet
	Leader    string        // host:port of the leader according to the last server; "" if none
	Server    string        // the current feed's server, if known; "" when not connected
	Resyncs   uint64        // snapshots that replaced a copy
	Trouble   error         // why the last feed ended; nil while one works

	Difference     error     // how the copy differs from its server's rows, until it is reloaded
	Differences    uint64    // how often a difference was found
	LastDifference time.Time // when the last one was found
}

// View follows a server. Call Run once. All other methods are safe for concurrent use.
type View struct {
	cfg   Config
	state *state.State
	saver *saver // nil: no file

	serial   atomic.Uint64                // the DNS zones' serial, with serialKnown set once a server has sent it
	zoneKeys atomic.Pointer[zonekeys.Set] // public DNSSEC keys from the last server

	mu   sync.Mutex
	sync syncState
}

// syncState is what a View knows about its rows.
type syncState struct {
	status         Status    // without Index, Behind, Age and Ready
	source         uint64    // index of the last server
	has            bool      // there are rows
	current        time.Time // when a server last confirmed them as current; zero until one does
	onDisk         time.Time // the same from the saved copy, by the wall clock
	began          time.Time // when the rows arrived
	disconnectedAt time.Time // since when there is no feed; zero while there is one
	revisions      uint64    // grows with each change of rows
	answers        uint64    // the last revision that changed more than coordinates
	access         uint64    // the last revision that may have changed who has access to what
	fieldLevel     int       // see fields.go
	// datacenters is the list from the last server.
	datacenters *catalog.Datacenters
}

// New loads the saved copy. If that is damaged, the view starts without rows.
func New(cfg Config) (*View, error) {
	if cfg.Open == nil || cfg.Logger == nil {
		return nil, errors.New("view: Open and Logger are required")
	}
	v := &View{cfg: cfg, state: state.NewFollower()}
	v.sync.disconnectedAt = time.Now()
	if cfg.File == "" {
		return v, nil
	}
	v.saver = newSaver(v)
	v.load()
	return v, nil
}

// State returns the copy. The pointer never changes, and only the View applies commands to it.
func (v *View) State() *state.State { return v.state }

// Status returns how current the copy is.
func (v *View) Status() Status {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.sync.status
	s.Index = v.state.Applied()
	s.Behind = max(v.sync.source, s.Index) - s.Index
	s.Age = v.sync.age()
	s.Ready = v.sync.has && (v.cfg.MaxStale == 0 || s.Age <= v.cfg.MaxStale)
	return s
}

// Disconnected returns how long there has been no feed, or 0.
func (v *View) Disconnected() time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.sync.disconnectedAt.IsZero() {
		return 0
	}
	return time.Since(v.sync.disconnectedAt)
}

// age uses the monotonic clock since the rows arrived. For saved rows it also uses the wall clock, because the machine
// may have been off. It takes the larger value, in case the wall clock was set back.
func (s *syncState) age() time.Duration {
	switch {
	case !s.has:
		return 0
	case !s.current.IsZero():
		return time.Since(s.current)
	}
	return max(time.Since(s.began), time.Now().Round(0).Sub(s.onDisk))
}

// Datacenters returns the replicated list of datacenters, or nil. Until a server sends it, it has only the saved names.
func (v *View) Datacenters() *catalog.Datacenters {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.sync.datacenters
}

const serialKnown = 1 << 32

// Serial returns the DNS zones' serial from the last server.
func (v *View) Serial() (serial uint32, known bool) {
	s := v.serial.Load()
	return uint32(s), s >= serialKnown
}

// ZoneKeys returns the public DNSSEC keys. It is nil if signing is off or no server has sent them.
func (v *View) ZoneKeys() *zonekeys.Set { return v.zoneKeys.Load() }

// Age returns Status.Age. A View is a [Source], so that servers can relay remote datacenters.
func (v *View) Age() time.Duration { return v.Status().Age }

// Leader returns Status.Leader.
func (v *View) Leader() string { return v.Status().Leader }

// Ready returns Status.Ready.
func (v *View) Ready() bool { return v.Status().Ready }

// Run follows servers until ctx ends, and then saves the copy.
func (v *View) Run(ctx context.Context) {
	defer v.cfg.Metrics.Watch(func() metrics.ViewReading {
		s := v.Status()
		return metrics.ViewReading{Index: s.Index, Age: s.Age, Connected: s.Connected}
	})()
	var saving sync.WaitGroup
	if v.saver != nil {
		saving.Go(func() { v.saver.run(ctx) })
	}
	v.follow(ctx)
	saving.Wait()
	if v.saver != nil {
		v.saver.save(true)
	}
}

// Discard removes the saved copy. Run must have returned.
func (v *View) Discard() error {
	if v.saver == nil {
		return nil
	}
	return errors.Join(atomicfile.Remove(v.saver.path), atomicfile.Remove(v.saver.seenPath()))
}

// connected records a status from a server at an index.
func (v *View) connected(server string, index uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sync.status.Connected, v.sync.status.Server = true, server
	v.sync.disconnectedAt = time.Time{}
	v.sync.source = index
}

func (v *View) disconnected() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sync.status.Connected, v.sync.status.Server = false, ""
	if v.sync.disconnectedAt.IsZero() {
		v.sync.disconnectedAt = time.Now()
	}
}

// setLeader records the leader that a server has named.
func (v *View) setLeader(leader string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sync.status.Leader = leader
}

// confirm records that the rows were current at a time.
func (v *View) confirm(current time.Time, leader string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := &v.sync
	s.status.Leader, s.status.FromDisk = leader, false
	if current.After(s.current) {
		s.current = current
	}
}

// changed records a change of rows. onlyCoordinates means that nothing else changed.
func (v *View) changed(onlyCoordinates, access bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sync.revisions++
	if !onlyCoordinates {
		v.sync.answers = v.sync.revisions
	}
	if access {
		v.sync.access = v.sync.revisions
	}
}

// replaced records that a snapshot replaced the rows, and reports whether there were any before.
func (v *View) replaced(fieldLevel int) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := &v.sync
	again := s.has
	if again {
		s.status.Resyncs++
		v.cfg.Metrics.Resynced()
	}
	if !again {
		s.began = time.Now()
		s.onDisk = s.began.Round(0)
	}
	s.has, s.revisions = true, s.revisions+1
	s.answers = s.revisions
	s.access = s.revisions
	s.fieldLevel = fieldLevel
	return again
}

func (v *View) holdsRows() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.sync.has
}
