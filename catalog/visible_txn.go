package catalog

import (
	"encoding/json"
	"errors"
	"slices"

	"muster/catalog/acl"
)

// TxnRows leaves out of what a transaction gave back what the caller may not read. Whoever has committed one calls it with
// the rows of [Result.Txn]. It writes to rows.
func (s *Snapshot) TxnRows(rows []TxnRow) []TxnRow {
	return slices.DeleteFunc(rows, s.hidesRow)
}

func (s *Snapshot) hidesRow(r TxnRow) bool {
	switch {
	case r.KV != nil:
		return s.hides(r.KV)
	case r.Node != nil:
		return s.hides(r.Node)
	case r.Service != nil:
		return s.hides(r.Service)
	}
	return s.hides(r.Check)
}

// VisibleIn returns a result without the rows that the caller of a snapshot may not read. Only results of transactions have rows.
func (r Result) VisibleIn(s *Snapshot) (Result, error) {
	if s.reader == nil {
		return r, nil
	}
	rows, errs, _ := r.Txn()
	kept := txnData{Errors: errs, Omitted: true}
	for _, row := range s.TxnRows(rows) {
		kept.add(row)
	}
	if len(kept.Rows) == len(rows) {
		return r, nil
	}
	return kept.result()
}

// Omitted reports whether a server left rows out of the result of a transaction.
func (r Result) Omitted() bool {
	var in struct{ Omitted bool }
	return json.Unmarshal(r.Data, &in) == nil && in.Omitted
}

// refuses returns the operations that the caller may not run.
func (s *Snapshot) refuses(c *Txn) []TxnError {
	if s.reader == nil {
		return nil
	}
	if r, refused := errors.AsType[*TxnRefusal](permit{tables: s.tables, Caller: s.reader.Caller}.txn(c)); refused {
		return r.Errors
	}
	return nil
}

// tells reports whether the caller may know that what an operation reads is not there. Otherwise the operation gives nothing, as
// where it is there.
func (s *Snapshot) tells(o *TxnOp) bool {
	switch {
	case s.reader == nil:
		return true
	case o.KV != nil:
		return s.reads(acl.Key, string(o.KV.Key))
	case o.Node != nil:
		return s.reads(acl.Node, o.Node.Node.Name)
	case o.Service != nil:
		return s.reads(acl.Node, o.Service.Instance.Node)
	case o.Check != nil:
		return s.reads(acl.Node, o.Check.Check.Node)
	}
	return true
}
