package catalog

import (
	"cmp"

	"muster/catalog/acl"
)

// TxnDeniedError lists the operations of a transaction that the caller may not run.
type TxnDeniedError struct {
	Errors []TxnError
	first  error
}

func (r *TxnDeniedError) Error() string { return r.first.Error() }

// Unwrap returns the denial of the first operation.
func (r *TxnDeniedError) Unwrap() error { return r.first }

// txn checks each operation against the rows that the earlier ones leave, because those may reassign an ID or rename a
// node. Reads are not denied; [Snapshot.TxnRows] filters their results.
func (p authorizer) txn(c *Txn) error {
	if err := c.Validate(); err != nil {
		return err
	}
	trial := p.trial()
	p.tables = trial.tables
	var refusal TxnDeniedError
	for i := range c.Ops {
		if err := p.op(&c.Ops[i]); err != nil {
			refusal.Errors = append(refusal.Errors, TxnError{i, err.Error()})
			refusal.first = cmp.Or(refusal.first, err)
		} else if c.Ops[i].Action().Writes() {
			_, _ = runTxnOp(trial, &c.Ops[i]) // a failed operation changes nothing
		}
	}
	if refusal.first == nil {
		return nil
	}
	return &refusal
}

// trial returns a batch that is never committed. Its number exceeds that of any real batch, so it copies every tree
// node that it writes.
func (p authorizer) trial() *tx {
	next, batch := *p.tables, uint64(1)<<63
	next.batch = batch
	return &tx{tables: &next, index: batch, batches: &batch}
}

func (p authorizer) op(o *TxnOp) error {
	if o.KV != nil {
		return p.kvOp(o.KV)
	}
	_, _, _, _, set, remove := lookupTxnRow(&tx{tables: p.tables}, o)
	switch o.Verb() {
	case "get":
		return nil
	case "delete", "delete-cas":
		return p.command(remove)
	}
	return p.command(set)
}

// kvOp requires read for check operations, because their result reveals something about the key.
func (p authorizer) kvOp(kv *TxnKV) error {
	switch kv.Verb {
	case "get", "get-or-empty", "get-tree":
		return nil
	case "check-index", "check-session":
		return p.Require(acl.Key, acl.Read, string(kv.Key))
	case "delete-tree":
		return p.RequireBelow(acl.Key, acl.Write, string(kv.Key))
	}
	return p.write(acl.Key, string(kv.Key))
}
