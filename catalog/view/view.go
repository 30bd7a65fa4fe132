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
	"muster/catalog/state"
	"muster/catalog/zonekeys"
	"muster/metrics"
)

// Config says whom a View follows and where it keeps its copy.
type Config struct {
	// File is the copy on disk; its directory must exist. File+".seen" stands beside it. Empty: none.
	File string
	// Datacenter the catalog belongs to; a file of another one is not used.
	Datacenter string
	// Open returns a server's feed of what follows index since, as [Serve] writes it; 0
	// asks for everything. It picks another server each time it is called after a
	// failure. If copied, the server may ask over the reader, then an io.Writer too, what of the copy differs. ctx lasts as long as the reader is in use. If the reader has a method
	// Server() string, its answer becomes Status.Server. Close must end a Read in progress.
	Open func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error)
	// MaxStale is the age beyond which the copy is not Ready. 0: no limit.
	MaxStale time.Duration
	Logger   *slog.Logger
	Metrics  *metrics.View // nil: none
}

// Status tells how good the copy is.
type Status struct {
	Index     uint64        // raft index the rows are at
	Behind    uint64        // entries that the server heard last was ahead of that; 0 without any
	Age       time.Duration // since they were last known to be current; 0 without any
	Ready     bool          // there is a copy, no older than MaxStale
	Connected bool          // a server's feed is open and not silent
	FromDisk  bool          // the rows come from the disk, and no server has confirmed or replaced them yet
	Leader    string        // host:port of the leader as the last server heard knew it; "" none
	Server    string        // whose feed it is, if Open's reader tells; "" when not connected
	Resyncs   uint64        // snapshots that replaced a copy
	Trouble   error         // why the last feed ended, while no other works

	Difference     error     // how the copy differs from its server's rows, until it is reloaded; nil: it does not
	Differences    uint64    // how often it was found to differ
	LastDifference time.Time // when that was; zero: never
}

// View follows a server. Run is called once; everything else is for all.
type View struct {
	cfg   Config
	state *state.State
	saver *saver // nil: no file
	// inexact says that the rows on disk are those of a release which could store other rows than its servers.
	inexact bool

	serial   atomic.Uint64                // of the DNS zones, with toldSerial once a server told it
	zoneKeys atomic.Pointer[zonekeys.Set] // public parts of the keys of the DNS zones, as the server heard last told them

	mu       sync.Mutex
	standing standing
}

// standing is what a View knows about its rows.
type standing struct {
	status    Status    // without Index, Behind, Age and Ready
	source    uint64    // index of the server heard last
	has       bool      // there are rows
	current   time.Time // when a server last knew them to be current; zero until one says so
	onDisk    time.Time // the same, as the file has it, on the wall clock
	began     time.Time // when the rows came
	alone     time.Time // since when no server feeds them; zero: one does
	revisions uint64    // grows with each change of rows
	answers   uint64    // the last revision that changed more than distances between nodes
	// datacenters is what the servers agree on, as the one heard last told it.
	datacenters *catalog.Datacenters
}

// New loads the copy on disk. If that is damaged, the view begins without rows.
func New(cfg Config) (*View, error) {
	if cfg.Open == nil || cfg.Logger == nil {
		return nil, errors.New("view: Open and Logger are required")
	}
	v := &View{cfg: cfg, state: state.NewFollower()}
	v.standing.alone = time.Now()
	if cfg.File == "" {
		return v, nil
	}
	v.saver = newSaver(v)
	v.load()
	return v, nil
}

// State returns the copy. It stays the same one for good, and belongs to the View: nobody else applies anything to it.
func (v *View) State() *state.State { return v.state }

// Status tells how good the copy is now.
func (v *View) Status() Status {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.standing.status
	s.Index = v.state.Applied()
	s.Behind = max(v.standing.source, s.Index) - s.Index
	s.Age = v.standing.age()
	s.Ready = v.standing.has && (v.cfg.MaxStale == 0 || s.Age <= v.cfg.MaxStale)
	return s
}

// Disconnected is for how long no server has fed the copy, 0 if one does.
func (v *View) Disconnected() time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.standing.alone.IsZero() {
		return 0
	}
	return time.Since(v.standing.alone)
}

// age is counted by the monotonic clock since the rows came, and for the time before, while
// the machine may have been off, by the wall clock. If that was set back since, so that it says less than
// the monotonic one, it is not believed.
func (s *standing) age() time.Duration {
	switch {
	case !s.has:
		return 0
	case !s.current.IsZero():
		return time.Since(s.current)
	}
	return max(time.Since(s.began), time.Now().Round(0).Sub(s.onDisk))
}

// Datacenters returns what the servers of the catalog agree on about datacenters, nil while none has told it.
func (v *View) Datacenters() *catalog.Datacenters {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.standing.datacenters
}

const toldSerial = 1 << 32

// Serial returns the serial of the DNS zones that the server heard last told.
func (v *View) Serial() (serial uint32, told bool) {
	s := v.serial.Load()
	return uint32(s), s >= toldSerial
}

// ZoneKeys returns the public parts of the keys that sign the DNS zones, nil if they are not signed or no server has told it.
func (v *View) ZoneKeys() *zonekeys.Set { return v.zoneKeys.Load() }

// Source returns the copy for others to follow: servers pass on what they hold of other datacenters.
func (v *View) Source() Source {
	return Source{
		State:  v.state,
		Age:    func() time.Duration { return v.Status().Age },
		Leader: func() string { return v.Status().Leader },
		Ready:  func() bool { return v.Status().Ready },

		Datacenters: v.Datacenters,
	}
}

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

// Discard removes the copy on disk. Run has ended.
func (v *View) Discard() error {
	if v.saver == nil {
		return nil
	}
	return errors.Join(atomicfile.Remove(v.saver.path), atomicfile.Remove(v.saver.seenPath()))
}

// connected notes that the feed of a server at an index speaks to us.
func (v *View) connected(server string, index uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.standing.status.Connected, v.standing.status.Server = true, server
	v.standing.alone = time.Time{}
	v.standing.source = index
}

func (v *View) disconnected() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.standing.status.Connected, v.standing.status.Server = false, ""
	if v.standing.alone.IsZero() {
		v.standing.alone = time.Now()
	}
}

// confirm notes that the rows were current at a time.
func (v *View) confirm(current time.Time, leader string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := &v.standing
	s.status.Leader, s.status.FromDisk = leader, false
	if current.After(s.current) {
		s.current = current
	}
}

// changed notes that rows changed. moved says that these are nothing but distances between nodes.
func (v *View) changed(moved bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.standing.revisions++
	if !moved {
		v.standing.answers = v.standing.revisions
	}
}

// replaced notes that the rows are others now, and reports whether there were any before.
func (v *View) replaced() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := &v.standing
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
	return again
}

func (v *View) holdsRows() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.standing.has
}
