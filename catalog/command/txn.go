package command

import (
	"encoding/json"

	"muster/catalog"
	"muster/catalog/internal/rowjson"
)

// MaxTxnOps is the most operations in a transaction, as in Consul. Before level 1 the limit is MaxTxnOpsLevel0.
const (
	MaxTxnOps       = 128
	MaxTxnOpsLevel0 = 64
)

// Txn applies operations in order, all or none. Each sees the effects of the earlier ones. The Result is OK if all
// succeeded, and [Result.Txn] returns their rows or errors.
type Txn struct {
	Ops []TxnOp
}

// TxnOp is one operation. Exactly one field is set.
type TxnOp struct {
	KV      *TxnKV      `json:",omitempty"`
	Node    *TxnNode    `json:",omitempty"`
	Service *TxnService `json:",omitempty"`
	Check   *TxnCheck   `json:",omitempty"`
}

// TxnKV is an operation on keys.
type TxnKV struct {
	Verb    string
	Key     []byte // bytes, because JSON strings cannot carry every key
	Value   []byte `json:",omitempty"`
	Flags   uint64 `json:",omitempty"`
	Index   uint64 `json:",omitempty"` // for cas, delete-cas and check-index
	Session string `json:",omitempty"` // for lock, unlock and check-session
}

// TxnNode is an operation on a node, found by name or else by ID. ModifyIndex is the index for cas.
type TxnNode struct {
	Verb string
	Node catalog.Node
}

// TxnService is an operation on an instance. ModifyIndex is the index for cas.
type TxnService struct {
	Verb     string
	Instance catalog.Instance
}

// TxnCheck is an operation on a check. ModifyIndex is the index for cas.
type TxnCheck struct {
	Verb  string
	Check catalog.Check
}

// ReadOnly reports whether no operation writes. Such a transaction needs no log entry.
func (c *Txn) ReadOnly() bool {
	for i := range c.Ops {
		if a := c.Ops[i].Action(); a == TxnInvalid || a.Writes() {
			return false
		}
	}
	return true
}

// Validate returns an error for too many operations or a malformed one.
func (c *Txn) Validate() error { return c.ValidateWithin(MaxTxnOps) }

// ValidateWithin is Validate with another limit of operations.
func (c *Txn) ValidateWithin(limit int) error {
	if len(c.Ops) > limit {
		return catalog.Errorf(catalog.TooLarge, "Transaction contains too many operations (%d > %d)", len(c.Ops), limit)
	}
	for i := range c.Ops {
		if c.Ops[i].Action() == TxnInvalid {
			return catalog.Errorf(catalog.Invalid, "operation %d: is of no kind, of several, or its verb %q is unknown", i, c.Ops[i].Verb())
		}
	}
	return nil
}

// Verb returns the verb of the operation.
func (o *TxnOp) Verb() string {
	switch {
	case o.KV != nil:
		return o.KV.Verb
	case o.Node != nil:
		return o.Node.Verb
	case o.Service != nil:
		return o.Service.Verb
	case o.Check != nil:
		return o.Check.Verb
	}
	return ""
}

// Action classifies the operation by its verb.
func (o *TxnOp) Action() TxnAction {
	fields := 0
	for _, set := range []bool{o.KV != nil, o.Node != nil, o.Service != nil, o.Check != nil} {
		if set {
			fields++
		}
	}
	if fields != 1 {
		return TxnInvalid
	}
	if o.KV == nil {
		switch o.Verb() {
		case "get":
			return TxnGetRow
		case "set", "cas", "delete", "delete-cas":
			return TxnWriteRow
		}
		return TxnInvalid
	}
	switch o.KV.Verb {
	case "set", "cas", "lock", "unlock":
		return TxnSetKey
	case "delete", "delete-cas", "delete-tree":
		return TxnDeleteKey
	case "get", "get-or-empty", "get-tree":
		return TxnGetKey
	case "check-index", "check-session", "check-not-exists":
		return TxnCheckKey
	}
	return TxnInvalid
}

// TxnAction groups the verbs that do the same kind of work.
type TxnAction int

// Writes reports whether the action may change the state.
func (a TxnAction) Writes() bool { return a == TxnSetKey || a == TxnDeleteKey || a == TxnWriteRow }

// The actions. A row is a node, an instance or a check.
const (
	TxnInvalid TxnAction = iota // an unknown verb, or not exactly one field set
	TxnSetKey
	TxnDeleteKey
	TxnGetKey
	TxnCheckKey
	TxnWriteRow
	TxnGetRow
)

// TxnRow is one row that an operation returned. Exactly one field is set. A written key is returned without its value.
type TxnRow struct {
	KV      *catalog.Pair
	Node    *catalog.Node
	Service *catalog.Instance
	Check   *catalog.Check
}

// TxnError says why an operation failed.
type TxnError struct {
	OpIndex int
	What    string
}

// TxnResult is the outcome of a transaction. It has failed if there are Errors.
type TxnResult struct {
	Rows   []TxnRow
	Errors []TxnError
	// Omitted means that ACLs filtered out rows. The state never stores it.
	Omitted bool
}

// Encode returns the outcome as a Result. A failed transaction returns no rows.
func (r TxnResult) Encode() (Result, error) {
	out, ok := txnData{Errors: r.Errors, Omitted: r.Omitted}, len(r.Errors) == 0
	if !ok {
		r.Rows = nil
	}
	for _, row := range r.Rows {
		encoded := txnRow{Node: row.Node, Service: row.Service, Check: row.Check}
		if row.KV != nil {
			encoded.KV = rowjson.EncodePair(row.KV)
		}
		out.Rows = append(out.Rows, encoded)
	}
	data, err := json.Marshal(out)
	if err != nil {
		return Result{}, err
	}
	return Result{OK: ok, Data: data}, nil
}

// Txn returns a transaction's rows or errors. ok is false for a retry whose first result was too large to remember.
func (r Result) Txn() (rows []TxnRow, errs []TxnError, ok bool) {
	var in txnData
	if json.Unmarshal(r.Data, &in) != nil {
		return nil, nil, false
	}
	rows = make([]TxnRow, len(in.Rows))
	for i, row := range in.Rows {
		rows[i] = TxnRow{Node: row.Node, Service: row.Service, Check: row.Check}
		if row.KV != nil {
			rows[i].KV = row.KV.Decode()
		}
	}
	return rows, in.Errors, true
}

// txnData is the encoded form of a TxnResult.
type txnData struct {
	Rows    []txnRow   `json:",omitempty"`
	Errors  []TxnError `json:",omitempty"`
	Omitted bool       `json:",omitempty"`
}

type txnRow struct {
	KV      *rowjson.Pair     `json:",omitempty"`
	Node    *catalog.Node     `json:",omitempty"`
	Service *catalog.Instance `json:",omitempty"`
	Check   *catalog.Check    `json:",omitempty"`
}

// Omitted reports whether a server's ACLs filtered rows from a transaction's result.
func (r Result) Omitted() bool {
	var in struct{ Omitted bool }
	return json.Unmarshal(r.Data, &in) == nil && in.Omitted
}
