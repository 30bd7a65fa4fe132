package state

import (
	"errors"
	"slices"
	"sync/atomic"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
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

// hides is hidden for one name, without its row.
func (s *Snapshot) hides(r acl.Resource, name string) bool {
	if s.reader == nil || s.canRead(r, name) {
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

// protectedRow is a row that ACLs can hide. Each type needs a case in readable.
type protectedRow interface {
	*catalog.Node | *catalog.Instance | *catalog.Check | *catalog.Observation | *catalog.NodeCoordinate | *catalog.Pair | *catalog.LockDelay | *catalog.Session | *catalog.Event |
		*catalog.PreparedQuery | *catalog.HealthTransition | *catalog.Brake | *catalog.Hold
}

// hidden reports whether ACLs filter out a row, and records that they did. Call it after all other conditions, so that
// an unwanted row does not count as omitted.
func hidden[P protectedRow](s *Snapshot, row P) bool {
	if s.reader == nil || readable(s, row) {
		return false
	}
	s.reader.omitted.Store(true)
	return true
}

// readable reports whether the snapshot's caller may read a row. A type without a case is never readable.
func readable[P protectedRow](s *Snapshot, row P) bool {
	switch r := any(row).(type) {
	case *catalog.Node:
		return s.canRead(acl.Node, r.Name)
	case *catalog.Instance:
		return s.canRead(acl.Service, r.Name) && s.canRead(acl.Node, r.Node)
	case *catalog.Check:
		return (r.ServiceID == "" || s.canRead(acl.Service, r.ServiceName)) && s.canRead(acl.Node, r.Node)
	case *catalog.Observation:
		c := tablesOf(s).check(r.Node, r.CheckID)
		return c != nil && readable(s, c)
	case *catalog.NodeCoordinate:
		return s.canRead(acl.Node, r.Node)
	case *catalog.Pair:
		return s.canRead(acl.Key, r.Key)
	case *catalog.LockDelay:
		return s.canRead(acl.Key, r.Key)
	case *catalog.Session:
		return s.canRead(acl.Session, r.Node)
	case *catalog.Event:
		return s.canRead(acl.Event, r.Name)
	case *catalog.PreparedQuery:
		// Management tokens see all queries. The ID of one without a name is its secret, so lists show it to nobody else.
		return s.reader.Decide(acl.ACL, "").Allows(acl.Write) || hasRule(r) && s.canRead(acl.Query, r.Name)
	case *catalog.HealthTransition:
		return s.canRead(acl.Service, r.Service) && s.canRead(acl.Node, r.Node) || s.canRead(acl.Operator, "")
	case *catalog.Brake:
		return s.canRead(acl.Service, r.Service) || s.canRead(acl.Operator, "")
	case *catalog.Hold:
		return r.Selection.Require(s.reader.Caller, acl.Read) == nil || s.canRead(acl.Operator, "")
	}
	return false
}

// hasRule reports whether ACL rules can name the query. The catch-all template has the name "".
func hasRule(q *catalog.PreparedQuery) bool { return q.Name != "" || q.Template != nil }

// TxnRows removes the rows that ACLs hide from a committed transaction's result. It modifies the slice.
func (s *Snapshot) TxnRows(rows []command.TxnRow) []command.TxnRow {
	return slices.DeleteFunc(rows, s.hidesRow)
}

func (s *Snapshot) hidesRow(r command.TxnRow) bool {
	switch {
	case r.KV != nil:
		return hidden(s, r.KV)
	case r.Node != nil:
		return hidden(s, r.Node)
	case r.Service != nil:
		return hidden(s, r.Service)
	}
	return hidden(s, r.Check)
}

// deniedOps returns the operations that the caller may not run.
func (s *Snapshot) deniedOps(c *command.Txn) []command.TxnError {
	if s.reader == nil {
		return nil
	}
	if r, refused := errors.AsType[*TxnDeniedError](authorizer{tables: tablesOf(s), Caller: s.reader.Caller}.txn(c)); refused {
		return r.Errors
	}
	return nil
}

// revealsAbsence reports whether the caller may learn that an operation's row is missing. If not, the operation returns
// nothing, just as for a hidden row.
func (s *Snapshot) revealsAbsence(o *command.TxnOp) bool {
	switch {
	case s.reader == nil:
		return true
	case o.KV != nil:
		return s.canRead(acl.Key, string(o.KV.Key))
	case o.Node != nil:
		return s.canRead(acl.Node, o.Node.Node.Name)
	case o.Service != nil:
		return s.canRead(acl.Node, o.Service.Instance.Node)
	case o.Check != nil:
		return s.canRead(acl.Node, o.Check.Check.Node)
	}
	return true
}

// FilterResult returns a result without the rows that ACLs hide. Only transaction results have rows.
func (s *Snapshot) FilterResult(r command.Result) (command.Result, error) {
	if s.reader == nil {
		return r, nil
	}
	rows, errs, _ := r.Txn()
	kept := s.TxnRows(rows)
	if len(kept) == len(rows) {
		return r, nil
	}
	return command.TxnResult{Rows: kept, Errors: errs, Omitted: true}.Encode()
}
