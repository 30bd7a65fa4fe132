package timeline

import (
	"math"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/health"
	"muster/catalog/pkg/notify"
	"muster/catalog/state"
)

// bytesPerNetChange is how much of MaxBytes allows a snapshot one event of an instance. A line takes about a third of
// that. Without a limit, a large restore pushes the events that led to it out of the file.
const bytesPerNetChange = 1 << 10

// Replaced implements state.Recorder.
func (t *Timeline) Replaced(was, now *state.Snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.survive(now.Index)
	clear(t.censuses)
	current := was.Index >= t.at.Index
	if !current && now.Index <= t.at.Index {
		return // a restart loads a snapshot
	}
	when, missed, queued := time.Now().UTC(), Span{After: t.at.Index, Through: now.Index}, len(t.queue.events)
	d := deriver{queue: &t.queue, now: now, time: when}
	switch {
	case t.at.Begins.IsZero():
		t.at.Begins, missed.After = when.Truncate(time.Millisecond), 0
	case !current:
		t.lose(now.Index, when)
	default:
		branch, restored := now.Ancestry().From(was.Lineage())
		if restored && branch == now.Index && t.witnessed(branch, when) {
			missed = Span{}
		} else {
			d.add(api.HistoryEvent{Kind: api.HistoryCluster, Action: api.ActionGap, From: t.at.Time,
				Detail: t.cfg.Server + " caught up from a snapshot. The next events show only the net changes"})
		}
		if restored {
			d.add(api.HistoryEvent{Kind: api.HistoryCluster, Action: api.ActionRestored, Detail: "a snapshot replaced all data"})
		}
		d.netChanges(was, t.cfg.MaxBytes/bytesPerNetChange)
	}
	t.at.Index, t.at.Time = now.Index, when
	if missed != (Span{}) {
		missed.Time = when
		t.lack(missed)
	}
	t.queue.leaveUndated(queued)
	notify.Signal(t.wake)
}

// maxRestoreDelay is how long after its last sign of the leader a follower may still date a restore by its own clock.
const maxRestoreDelay = 5 * time.Second

// witnessed reports whether this server has all entries before the restore at an index, and knows its time.
func (t *Timeline) witnessed(index uint64, loaded time.Time) bool {
	if t.cfg.Leads() {
		return true
	}
	delay := loaded.Sub(t.lastSign())
	return index == t.cfg.AppliedThrough()+1 && delay <= maxRestoreDelay
}

// netChanges derives the events of holds, nodes, instances, services and brakes since an earlier state. room is the most
// events of instances. The services of the earlier state come first, because users ask about their past.
func (d *deriver) netChanges(was *state.Snapshot, room int) {
	// The gap precedes the changes, because At explains nothing by the events before a gap. It goes if all changes fit.
	gap := len(d.queue.events)
	if !d.queue.add(lost(d.now.Index, d.time, "a snapshot changed more instances than history.max_bytes has room for")) {
		return
	}
	d.holds(compareHolds(was, d.now))
	for _, name := range inEither(was, d.now, nodeNames) {
		d.node(nodeIn(was, refTo(name, "")), nodeIn(d.now, refTo(name, "")))
	}
	if was.OnlyPassing() != d.now.OnlyPassing() {
		d.onlyPassing()
	}

	before, after := newHosts(was), newHosts(d.now)
	complete := true
	for _, name := range inEither(was, d.now, serviceNames) {
		c := compareService(before, after, name)
		if used, fit := d.instancesWithin(c, room); fit {
			room -= used
		} else {
			complete = false
		}
		d.outage(c)
		d.brake(c.brake)
	}
	if complete {
		d.queue.events = slices.Delete(d.queue.events, gap, gap+1)
	}
}

// instancesWithin derives the events of all instances of a service, or none if they exceed room.
func (d *deriver) instancesWithin(c *serviceChange, room int) (used int, fit bool) {
	first := len(d.queue.events)
	for _, s := range c.steps {
		d.instance(s, c)
		if used = len(d.queue.events) - first; used > room {
			d.queue.events = d.queue.events[:first]
			return 0, false
		}
	}
	return used, true
}

// compareService returns how a service differs between two states. It has a step for each instance of either.
func compareService(wasHosts, nowHosts *hosts, name string) *serviceChange {
	was, now := wasHosts.rows, nowHosts.rows
	c := &serviceChange{name: name}
	positions := map[ref]int{}
	for n, i := range was.InstancesOf(name) {
		positions[refTo(i.Node, i.ID)] = n
		c.steps = append(c.steps, step{was: wasHosts.subjectOf(i)})
	}
	for _, i := range now.InstancesOf(name) {
		if n, existed := positions[refTo(i.Node, i.ID)]; existed {
			c.steps[n].now = nowHosts.subjectOf(i)
		} else {
			c.steps = append(c.steps, step{now: nowHosts.subjectOf(i)})
		}
	}

	before, after := newTally(nil), newTally(nil)
	for _, s := range c.steps {
		before.add(s.was, 1)
		after.add(s.now, 1)
	}
	c.wasCounts = before.census()
	c.isCounts = after.census()
	c.brake.Old, _ = was.WatchBrake(name)
	c.brake.New, _ = now.WatchBrake(name)
	c.was = health.Survey(c.wasCounts, c.brake.Old.Holds(), health.Settings{OnlyPassing: was.OnlyPassing()})
	c.is = health.Survey(c.isCounts, c.brake.New.Holds(), health.Settings{OnlyPassing: now.OnlyPassing()})
	return c
}

// inEither returns the names of two states. Names that differ only in case appear once.
func inEither(was, now *state.Snapshot, names func(*state.Snapshot) []string) (all []string) {
	listed := map[string]bool{}
	for _, name := range slices.Concat(names(was), names(now)) {
		if key := catalog.Fold(name); !listed[key] {
			listed[key] = true
			all = append(all, name)
		}
	}
	return all
}

func nodeNames(s *state.Snapshot) (names []string) {
	nodes, _ := s.Nodes()
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names
}

// serviceNames includes the services of which only a brake is left.
func serviceNames(s *state.Snapshot) []string {
	names, _ := s.ServiceNames(math.MaxInt)
	brakes, _ := s.Brakes()
	for _, b := range brakes {
		names = append(names, b.Service)
	}
	return names
}
