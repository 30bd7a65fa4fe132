package catalog

import (
	"encoding/json"
	"fmt"
	"slices"
)

// MaxTxnOps is the most operations in a transaction, as in Consul. Before level 1 the limit is MaxTxnOpsLevel0.
const (
	MaxTxnOps       = 128
	MaxTxnOpsLevel0 = 64
)

// maxTxnRead bounds the KV bytes in a transaction's result, which travels in one reply. txnRowOverhead is what each key
// counts besides its name and value.
const (
	maxTxnRead     = 2 << 20
	txnRowOverhead = 256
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
	Node Node
}

// TxnService is an operation on an instance. ModifyIndex is the index for cas.
type TxnService struct {
	Verb     string
	Instance Instance
}

// TxnCheck is an operation on a check. ModifyIndex is the index for cas.
type TxnCheck struct {
	Verb  string
	Check Check
}

// TxnRow is one row that an operation returned. Exactly one field is set. A written key is returned without its value.
type TxnRow struct {
	KV      *Pair
	Node    *Node
	Service *Instance
	Check   *Check
}

// TxnError says why an operation failed.
type TxnError struct {
	OpIndex int
	What    string
}

// txnData is the encoded form of a TxnResult.
type txnData struct {
	Rows    []txnRow   `json:",omitempty"`
	Errors  []TxnError `json:",omitempty"`
	Omitted bool       `json:",omitempty"`
}

type txnRow struct {
	KV      *pairRecord `json:",omitempty"`
	Node    *Node       `json:",omitempty"`
	Service *Instance   `json:",omitempty"`
	Check   *Check      `json:",omitempty"`
}

func (*Txn) kind() kind { return kindTxn }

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
		return Errorf(TooLarge, "Transaction contains too many operations (%d > %d)", len(c.Ops), limit)
	}
	for i := range c.Ops {
		if c.Ops[i].Action() == TxnInvalid {
			return Errorf(Invalid, "operation %d: is of no kind, of several, or its verb %q is unknown", i, c.Ops[i].Verb())
		}
	}
	return nil
}

func applyTxn(t *tx, c *Txn) (Result, error) {
	limit := MaxTxnOps
	if t.level < 1 {
		limit = MaxTxnOpsLevel0
	}
	if err := c.ValidateWithin(limit); err != nil {
		return Result{}, err
	}
	var out TxnResult
	t.attempt(func() bool {
		read := 0
		out = runTxn(t, c, func(r TxnRow) bool {
			read += keyBytes(r)
			return read <= maxTxnRead
		})
		if read > maxTxnRead {
			out.Errors = append(out.Errors, TxnError{len(c.Ops) - 1, fmt.Sprintf("what is read has %d bytes, the limit beside writes is %d", read, maxTxnRead)})
		}
		return len(out.Errors) == 0
	})
	return out.Encode()
}

// keyBytes is what a row counts towards maxTxnRead.
func keyBytes(r TxnRow) int {
	if r.KV == nil {
		return 0
	}
	return txnRowOverhead + len(r.KV.Key) + len(r.KV.Value)
}

// Txn runs a read-only transaction. The first read of each key is free, as in a recursive read. Repeated reads count
// toward maxTxnRead.
func (s *Snapshot) Txn(c *Txn) ([]TxnRow, []TxnError) {
	seen := map[string]bool{}
	out := s.readTxn(c, "keys that are read more than once", func(r TxnRow) int {
		if r.KV != nil && !seen[r.KV.Key] {
			seen[r.KV.Key] = true
			return 0
		}
		return keyBytes(r)
	})
	return append([]TxnRow{}, out.Rows...), out.Errors
}

// ReadTxn runs a read-only transaction and returns the result that committing it would. All keys count toward
// maxTxnRead.
func (s *Snapshot) ReadTxn(c *Txn) (Result, error) {
	return s.readTxn(c, "the keys that a client agent reads in one transaction", keyBytes).Encode()
}

// readTxn runs a transaction with the snapshot's ACL filter. It fails if the visible rows cost more than maxTxnRead.
// what names those rows in the error.
func (s *Snapshot) readTxn(c *Txn, what string, cost func(TxnRow) int) TxnResult {
	if errs := s.deniedOps(c); errs != nil {
		return TxnResult{Errors: errs}
	}
	total := 0
	out := runTxn(&tx{tables: s.tables}, c, func(r TxnRow) bool {
		if s.hidesRow(r) {
			return false
		}
		total += cost(r)
		return total <= maxTxnRead
	})
	out.Errors = slices.DeleteFunc(out.Errors, func(e TxnError) bool { return !s.revealsAbsence(&c.Ops[e.OpIndex]) })
	if total > maxTxnRead {
		out.Rows = nil
		out.Errors = append(out.Errors, TxnError{len(c.Ops) - 1, fmt.Sprintf("%s have %d bytes, the limit is %d", what, total, maxTxnRead)})
	}
	out.Omitted = s.Omitted()
	return out
}

// attempt runs part of a batch, and undoes its writes if it returns false. The part gets its own batch number, so it
// modifies no earlier tree node.
func (t *tx) attempt(part func() bool) bool {
	saved, touched, done := *t.tables, len(t.touched), len(t.feed)
	*t.batches++
	t.batch = *t.batches
	if part() {
		return true
	}
	*t.tables, t.touched, t.feed = saved, t.touched[:touched], t.feed[:done]
	return false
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
			encoded.KV = EncodePair(row.KV)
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

// runTxn runs all operations, even after one has failed, so that every error is reported. It returns the rows that keep
// accepts.
func runTxn(t *tx, c *Txn, keep func(TxnRow) bool) TxnResult {
	var out TxnResult
	for i := range c.Ops {
		rows, err := runTxnOp(t, &c.Ops[i])
		if err != nil {
			out.Errors = append(out.Errors, TxnError{i, err.Error()})
		}
		for _, r := range rows {
			if keep(r) {
				out.Rows = append(out.Rows, r)
			}
		}
	}
	return out
}
