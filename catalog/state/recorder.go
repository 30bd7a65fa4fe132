package state

import (
	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/dynamic"
	"muster/catalog/enrolment"
	"muster/catalog/zonekeys"
)

// A Recorder sees every change of a state before it is published. Its methods run in the goroutine that applies
// commands, so they must not block. Their arguments are valid only during the call, and must not be watched.
type Recorder interface {
	// Applied reports what one log entry wrote, and the rows after it.
	Applied(entry *LogEntry, wrote *Writes, now *Snapshot)
	// Replaced reports that rows were loaded that do not derive from the former ones.
	Replaced(was, now *Snapshot)
}

// Record sets the state's recorder. Call it before the first change.
func (s *State) Record(r Recorder) { s.recorder = r }

// Write is one change of a row. Old is nil for a new row, and New for a removed one.
type Write[T any] struct{ Old, New *T }

// Changed reports whether the row was written.
func (w Write[T]) Changed() bool { return w.Old != w.New }

// Row returns the new row, or the removed one.
func (w Write[T]) Row() *T {
	if w.New != nil {
		return w.New
	}
	return w.Old
}

// Writes lists changed rows in the order of their changes. A row can appear several times.
type Writes struct {
	Nodes       []Write[catalog.Node]
	Instances   []Write[catalog.Instance]
	Checks      []Write[catalog.Check]
	Brakes      []Write[catalog.Brake]
	Transitions []Write[catalog.HealthTransition]
	Holds       []Write[catalog.Hold]
	Keys        []Write[catalog.Pair]
	Sessions    []Write[catalog.Session]
	Queries     []Write[catalog.PreparedQuery]
	Records     []Write[dynamic.Record]
	TSIGKeys    []Write[dynamic.Key]
	Invitations []Write[enrolment.Invitation]
	Hosts       []Write[enrolment.Host]

	AuthMethods  []Write[acl.StoredMethod]
	BindingRules []Write[acl.BindingRule]

	Autopilot   Write[catalog.Autopilot]
	Datacenters Write[catalog.Datacenters]
	Zone        Write[catalog.Zone]
	ZoneKeys    Write[zonekeys.Set]
	Trust       Write[enrolment.Trust]
	ACL         struct{ Old, New acl.Tables }
}

// beginWrites starts the list of a log entry.
func (t *tables) beginWrites(w *Writes) {
	w.Autopilot.Old, w.Datacenters.Old, w.ZoneKeys.Old, w.Trust.Old, w.ACL.Old = t.autopilot, t.datacenters, t.zoneKeys, t.trust, t.acl
	w.Zone.Old = t.zone
}

func (t *tables) endWrites(w *Writes) {
	w.Autopilot.New, w.Datacenters.New, w.ZoneKeys.New, w.Trust.New, w.ACL.New = t.autopilot, t.datacenters, t.zoneKeys, t.trust, t.acl
	w.Zone.New = t.zone
}

// noteWrite adds a change to the list for its kind of row, if there is one. w may be nil.
func (r *rowType[T]) noteWrite(w *Writes, old, row *T) {
	if w != nil && r.writes != nil {
		list := r.writes(w)
		*list = append(*list, Write[T]{old, row})
	}
}

// DiffDiscovery returns the writes of the rows that decide health, from one snapshot to another. It returns nil
// if more than limit rows differ.
func DiffDiscovery(was, now *Snapshot, limit int) *Writes {
	room := limit
	writes := &Writes{
		Nodes: diffRows(was, now, &room, func(s *Snapshot) anyTable[catalog.Node] { return &tablesOf(s).nodes },
			func(s *Snapshot, n *catalog.Node) *catalog.Node { return tablesOf(s).node(n.Name) }, (*catalog.Node).SameAs),
		Instances: diffRows(was, now, &room, func(s *Snapshot) anyTable[catalog.Instance] { return &tablesOf(s).instances },
			func(s *Snapshot, i *catalog.Instance) *catalog.Instance { return tablesOf(s).instance(i.Node, i.ID) },
			func(a, b *catalog.Instance) bool { return a.SameAs(b) && a.SameDefinition(b) }),
		Checks: diffRows(was, now, &room, func(s *Snapshot) anyTable[catalog.Check] { return &tablesOf(s).checks },
			func(s *Snapshot, c *catalog.Check) *catalog.Check { return tablesOf(s).check(c.Node, c.ID) }, (*catalog.Check).SameAs),
		Brakes: diffRows(was, now, &room, func(s *Snapshot) anyTable[catalog.Brake] { return &tablesOf(s).brakes },
			func(s *Snapshot, b *catalog.Brake) *catalog.Brake { return tablesOf(s).brake(b.Service) }, func(a, b *catalog.Brake) bool { return *a == *b }),
		Transitions: diffRows(was, now, &room, func(s *Snapshot) anyTable[catalog.HealthTransition] { return &tablesOf(s).transitions },
			func(s *Snapshot, t *catalog.HealthTransition) *catalog.HealthTransition {
				return tablesOf(s).transition(t.Node, t.ID)
			},
			func(a, b *catalog.HealthTransition) bool { return *a == *b }),
		Zone: Write[catalog.Zone]{tablesOf(was).zone, tablesOf(now).zone},
	}
	if room < 0 {
		return nil
	}
	return writes
}

// diffRows subtracts each write from room, and gives up when room is negative.
func diffRows[T any](was, now *Snapshot, room *int, tableOf func(*Snapshot) anyTable[T], find func(*Snapshot, *T) *T, same func(a, b *T) bool) (writes []Write[T]) {
	add := func(w Write[T]) (fits bool) {
		writes = append(writes, w)
		*room--
		return *room >= 0
	}
	for old := range tableOf(was).all() {
		if find(now, old) == nil && !add(Write[T]{Old: old}) {
			return nil
		}
	}
	for row := range tableOf(now).all() {
		if old := find(was, row); (old == nil || !same(old, row)) && !add(Write[T]{old, row}) {
			return nil
		}
	}
	return writes
}
