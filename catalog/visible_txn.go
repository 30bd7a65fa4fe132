package catalog

import (
	"encoding/json"
	"errors"
	"slices"

	"muster/catalog/acl"
)

// TxnRows removes the rows that ACLs hide from a committed transaction's result. It modifies the slice.
func (s *Snapshot) TxnRows(rows []TxnRow) []TxnRow {
	return slices.DeleteFunc(rows, s.hidesRow)
}

func (s *Snapshot) hidesRow(r TxnRow) bool {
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

// Omitted reports whether a server's ACLs filtered rows from a transaction's result.
func (r Result) Omitted() bool {
	var in struct{ Omitted bool }
	return json.Unmarshal(r.Data, &in) == nil && in.Omitted
}

// deniedOps returns the operations that the caller may not run.
func (s *Snapshot) deniedOps(c *Txn) []TxnError {
	if s.reader == nil {
		return nil
	}
	if r, refused := errors.AsType[*TxnDeniedError](authorizer{tables: s.tables, Caller: s.reader.Caller}.txn(c)); refused {
		return r.Errors
	}
	return nil
}

// revealsAbsence reports whether the caller may learn that an operation's row is missing. If not, the operation returns
// nothing, just as for a hidden row.
func (s *Snapshot) revealsAbsence(o *TxnOp) bool {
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
func (s *Snapshot) FilterResult(r Result) (Result, error) {
	if s.reader == nil {
		return r, nil
	}
	rows, errs, _ := r.Txn()
	kept := s.TxnRows(rows)
	if len(kept) == len(rows) {
		return r, nil
	}
	return TxnResult{Rows: kept, Errors: errs, Omitted: true}.Encode()
}
