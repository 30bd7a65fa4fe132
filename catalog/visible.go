package catalog

import (
	"slices"
	"sync/atomic"

	"muster/catalog/acl"
)

// reader is the ACL identity that filters query results.
type reader struct {
	acl.Caller
	omitted atomic.Bool
}

// As returns the same snapshot filtered by a caller's ACLs. Its queries drop unreadable rows before filters, counts,
// sorting and limits. Query indexes are not filtered, so a blocking query may wake for a row that it does not show.
//
// Some queries ignore the caller: those about the whole state, whose routes check a permission, and those that only
// help to sort or execute, such as [Snapshot.Near] and [Snapshot.FindPreparedQuery].
func (s *Snapshot) As(who acl.Caller) *Snapshot {
	seen := *s
	seen.reader = &reader{Caller: who}
	return &seen
}

// Omitted reports whether ACLs have filtered anything from this snapshot's queries.
func (s *Snapshot) Omitted() bool { return s.reader != nil && s.reader.omitted.Load() }

// hidesService is hidden for a service name. It needs no permission on the instances' nodes.
func (s *Snapshot) hidesService(name string) bool {
	if s.reader == nil || s.canRead(acl.Service, name) {
		return false
	}
	s.reader.omitted.Store(true)
	return true
}

// canRead reports whether the caller may read a name. The snapshot must have a caller.
func (s *Snapshot) canRead(r acl.Resource, name string) bool {
	return s.reader.Decide(r, name).Allows(acl.Read)
}

// ifVisible returns row, or nil if ACLs hide it.
func ifVisible[P protectedRow](s *Snapshot, row P) P {
	if s.reader == nil || row == nil || !hidden(s, row) {
		return row
	}
	return nil
}

// visible removes the rows that ACLs hide. It modifies the slice.
func visible[P protectedRow](s *Snapshot, rows []P) []P {
	if s.reader == nil {
		return rows
	}
	rows = slices.DeleteFunc(rows, func(row P) bool { return hidden(s, row) })
	if len(rows) == 0 {
		return nil // the same as for no rows at all
	}
	return rows
}
