package gossip

import (
	"cmp"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"muster/metrics"
)

// memberTable is what this agent knows of every member. It keeps dead members, which memberlist forgets within a
// minute. It is written under memberlist's locks, so it must never call memberlist.
type memberTable struct {
	self      string // this agent's name in the pool
	retention retention
	log       *asyncLog
	metrics   *metrics.GossipPool
	now       func() time.Time

	mu       sync.Mutex
	byName   map[string]*entry
	nameByID map[string]string // the member that was last seen with each ID
	changed  chan struct{}
	version  uint64 // counts changes
}

// retention is how long failed and departed members stay in the table.
type retention struct{ failed, left time.Duration }

func (k retention) duration(left bool) time.Duration {
	if left {
		return k.left
	}
	return k.failed
}

// entry is one member. Its status follows from two facts: whether memberlist considers it alive, and whether its run
// has ended.
type entry struct {
	Member
	meta     meta
	alive    bool   // according to memberlist; for a remembered member, at the last shutdown
	endedRun uint64 // runs up to this one ended with a leave
	pruned   bool   // hidden once it has left

	restarted bool // it restarted and may not know any member
	tries     int  // reconnect attempts since it failed
	nextTry   time.Time
}

func newMemberTable(self string, keep retention, report *asyncLog, m *metrics.GossipPool) *memberTable {
	return &memberTable{
		self: self, retention: keep, log: report, metrics: m, now: time.Now,
		byName: map[string]*entry{}, nameByID: map[string]string{}, changed: make(chan struct{}),
	}
}

func (e *entry) status() Status {
	switch over := e.endedRun >= e.meta.Run; {
	case e.alive && over:
		return Leaving
	case e.alive:
		return Alive
	case over:
		return Left
	default:
		return Failed
	}
}

// hidden reports whether the member is kept only so that other agents' tombstones do not bring it back.
func (e *entry) hidden() bool { return e.pruned && e.Status == Left }

// setMeta stores a member's address and metadata.
func (e *entry) setMeta(at netip.AddrPort, m meta) {
	e.meta = m
	e.Addr, e.Port = at.Addr(), at.Port()
	e.ID, e.Run, e.Server, e.Datacenter = m.ID, m.Run, m.Server, m.Datacenter
	e.Build, e.Protocol, e.Level, e.Expect, e.Tags = m.Build, m.Protocol, m.Level, m.Expect, m.Tags
	e.Encryption = m.Encryption
	e.RPC = netip.AddrPort{}
	if m.Server {
		e.RPC = netip.AddrPortFrom(at.Addr(), m.RPCPort)
	}
}

// updateStatus recomputes the status, logs a transition, and wakes watchers. since is the time of the transition.
func (b *memberTable) updateStatus(e *entry, since time.Time) {
	if was, is := e.Status, e.status(); was != is {
		e.Status, e.Since = is, since
		e.tries, e.nextTry, e.Mismatch = 0, time.Time{}, ""
		b.logTransition(e, was)
	}
	b.markChanged()
}

func (b *memberTable) logTransition(e *entry, was Status) {
	args := []any{"member", e.Name, "id", e.ID, "address", netip.AddrPortFrom(e.Addr, e.Port).String()}
	switch {
	case e.Name == b.self:
		return
	case e.Status == Alive && was == Leaving:
		b.log.log(slog.LevelInfo, "member is not leaving after all", args...)
	case e.Status == Alive:
		b.metrics.Joined()
		b.log.log(slog.LevelInfo, "member joined", args...)
	case e.Status == Leaving:
		b.log.log(slog.LevelInfo, "member is leaving", args...)
	case e.Status == Left:
		b.log.log(slog.LevelInfo, "member left", args...)
	case e.Status == Failed:
		b.metrics.Failed()
		b.log.log(slog.LevelWarn, "member failed", args...)
	}
}

func (b *memberTable) markChanged() {
	b.version++
	close(b.changed)
	b.changed = make(chan struct{})
}

// list returns the members sorted by name, with or without the pruned ones.
func (b *memberTable) list(pruned bool) []Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := make([]Member, 0, len(b.byName))
	for _, e := range b.byName {
		if pruned || !e.hidden() {
			list = append(list, e.Member)
		}
	}
	slices.SortFunc(list, func(x, y Member) int { return cmp.Compare(x.Name, y.Name) })
	return list
}

// count returns the number of visible members per status.
func (b *memberTable) count() map[string]int {
	b.mu.Lock()
	defer b.mu.Unlock()
	counts := map[string]int{}
	for _, e := range b.byName {
		if !e.hidden() {
			counts[string(e.Status)]++
		}
	}
	return counts
}

// changes returns a channel that is closed at the next change.
func (b *memberTable) changes() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed
}

// alivePeers returns the other members that are alive and were seen since this agent started.
func (b *memberTable) alivePeers() []Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	var list []Member
	for _, e := range b.byName {
		if e.alive && !e.Remembered && e.Name != b.self {
			list = append(list, e.Member)
		}
	}
	return list
}

// find returns a member and its run, even if it is hidden.
func (b *memberTable) find(name string) (Member, uint64, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, ok := b.byName[name]
	if !ok {
		return Member{}, 0, false
	}
	return e.Member, e.meta.Run, true
}

// findByID returns the member that was last seen with an ID.
func (b *memberTable) findByID(id string) (Member, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, ok := b.byName[b.nameByID[id]]
	if !ok || e.ID != id {
		return Member{}, false
	}
	return e.Member, true
}

// met reports whether another member was seen, and whether remembered members may still answer.
func (b *memberTable) met() (met, waiting bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range b.nameByID {
		met = met || name != b.self
	}
	for _, e := range b.byName {
		waiting = waiting || e.Remembered
	}
	return met, waiting
}

// selfMeta returns the metadata that memberlist last accepted for this agent.
func (b *memberTable) selfMeta() (meta, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, ok := b.byName[b.self]
	if !ok {
		return meta{}, false
	}
	return e.meta, true
}
