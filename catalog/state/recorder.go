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
//
// It has no methods, because each package that reaches a [State] would compile them for every kind of row.
type Write[T any] struct{ Old, New *T }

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
