package catalog

import (
	"encoding/json"
	"fmt"
	"slices"
)

// MaxTxnOps is how many operations a transaction holds at most, as in Consul. Before level 1 it was oldTxnOps.
const (
	MaxTxnOps = 128
	oldTxnOps = 64
)

// maxTxnRead bounds the keys in the [Result] of a transaction, in bytes, because it travels in one reply.
// rowBytes is what each key counts beside its name and value.
const (
	maxTxnRead = 2 << 20
	rowBytes   = 256
)

// Txn applies operations in order, all or none. Each sees what those before it did. The
// Result is OK when all succeeded; [Result.Txn] has what they gave back, or why they failed.
type Txn struct {
	Ops []TxnOp
}

// TxnOp is one operation: one of its fields is set.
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
	Index   uint64 `json:",omitempty"` // of cas, delete-cas and check-index
	Session string `json:",omitempty"` // of lock, unlock and check-session
}

// TxnNode is an operation on a node. It names the node, by id where the name is empty; its ModifyIndex is that of cas.
type TxnNode struct {
	Verb string
	Node Node
}

// TxnService is an operation on an instance, on the node that it names. Its ModifyIndex is that of cas.
type TxnService struct {
	Verb     string
	Instance Instance
}

// TxnCheck is an operation on a check, on the node that it names. Its ModifyIndex is that of cas.
type TxnCheck struct {
	Verb  string
	Check Check
}

// TxnRow is what an operation gave back: one of its fields is set. Of a key that was
// written the value is left out.
type TxnRow struct {
	KV      *Pair
	Node    *Node
	Service *Instance
	Check   *Check
}

// TxnError is why an operation failed.
type TxnError struct {
	OpIndex int
	What    string
}

// txnData is how rows and errors travel in a Result.
type txnData struct {
	Rows   []txnRow   `json:",omitempty"`
	Errors []TxnError `json:",omitempty"`
	// Omitted says that rows are missing which the caller may not read. It is never set in the state.
	Omitted bool `json:",omitempty"`
}

type txnRow struct {
	KV      *pairRecord `json:",omitempty"`
	Node    *Node       `json:",omitempty"`
	Service *Instance   `json:",omitempty"`
	Check   *Check      `json:",omitempty"`
}

func (*Txn) kind() kind { return kindTxn }

// ReadOnly reports whether no operation writes; such a transaction needs no log.
func (c *Txn) ReadOnly() bool {
	for i := range c.Ops {
		if verb, known := c.Ops[i].verb(); !known || verb.writes {
			return false
		}
	}
	return true
}

// Validate reports, as an Invalid error, an operation that is none.
func (c *Txn) Validate() error { return c.validate(MaxTxnOps) }

func (c *Txn) validate(most int) error {
	if len(c.Ops) > most {
		return Errorf(TooLarge, "Transaction contains too many operations (%d > %d)", len(c.Ops), most)
	}
	for i := range c.Ops {
		if _, known := c.Ops[i].verb(); !known {
			return Errorf(Invalid, "operation %d: is of no kind, of several, or its verb %q is unknown", i, c.Ops[i].verbName())
		}
	}
	return nil
}

func (c *Txn) apply(t *tx) (Result, error) {
	most := MaxTxnOps
	if t.level < 1 {
		most = oldTxnOps
	}
	if err := c.validate(most); err != nil {
		return Result{}, err
	}
	var out txnData
	t.attempt(func() bool {
		read := 0
		out = c.run(t, func(r TxnRow) bool {
			read += r.keyBytes()
			return read <= maxTxnRead
		})
		if read > maxTxnRead {
			out.Errors = append(out.Errors, TxnError{len(c.Ops) - 1, fmt.Sprintf("what is read has %d bytes, the limit beside writes is %d", read, maxTxnRead)})
		}
		return len(out.Errors) == 0
	})
	return out.result()
}

// result is the outcome as it travels. A transaction that failed returns no rows.
func (d txnData) result() (Result, error) {
	ok := len(d.Errors) == 0
	if !ok {
		d.Rows = nil
	}
	data, err := json.Marshal(d)
	if err != nil {
		return Result{}, err
	}
	return Result{OK: ok, Data: data}, nil
}

// keyBytes is what a row counts towards maxTxnRead.
func (r TxnRow) keyBytes() int {
	if r.KV == nil {
		return 0
	}
	return rowBytes + len(r.KV.Key) + len(r.KV.Value)
}

// run carries the operations out, also behind one that failed, so that all errors are told. It returns the rows that keep accepts.
func (c *Txn) run(t *tx, keep func(TxnRow) bool) txnData {
	var out txnData
	for i := range c.Ops {
		rows, err := c.Ops[i].run(t)
		if err != nil {
			out.Errors = append(out.Errors, TxnError{i, err.Error()})
		}
		for _, r := range rows {
			if keep(r) {
				out.add(r)
			}
		}
	}
	return out
}

func (d *txnData) add(r TxnRow) {
	w := txnRow{Node: r.Node, Service: r.Service, Check: r.Check}
	if r.KV != nil {
		w.KV = &pairRecord{Pair: *r.KV, Key: []byte(r.KV.Key)}
	}
	d.Rows = append(d.Rows, w)
}

// Txn runs a transaction that only reads. Each key is free once, as in a recursive read. Repetitions count towards maxTxnRead.
func (s *Snapshot) Txn(c *Txn) ([]TxnRow, []TxnError) {
	seen := map[string]bool{}
	out := c.read(s, "keys that are read more than once", func(r TxnRow) int {
		if r.KV != nil && !seen[r.KV.Key] {
			seen[r.KV.Key] = true
			return 0
		}
		return r.keyBytes()
	})
	return out.rows(), out.Errors
}

// Read runs a transaction that only reads, and returns what committing it would. All keys count towards maxTxnRead.
func (c *Txn) Read(s *Snapshot) (Result, error) {
	return c.read(s, "the keys that a client agent reads in one transaction", TxnRow.keyBytes).result()
}

// read runs a transaction for the caller of a snapshot. It fails if the visible rows cost more than maxTxnRead; what names them in the error.
func (c *Txn) read(s *Snapshot, what string, cost func(TxnRow) int) txnData {
	if errs := s.refuses(c); errs != nil {
		return txnData{Errors: errs}
	}
	total := 0
	out := c.run(&tx{tables: s.tables}, func(r TxnRow) bool {
		if s.hidesRow(r) {
			return false
		}
		total += cost(r)
		return total <= maxTxnRead
	})
	out.Errors = slices.DeleteFunc(out.Errors, func(e TxnError) bool { return !s.tells(&c.Ops[e.OpIndex]) })
	if total > maxTxnRead {
		out.Rows = nil
		out.Errors = append(out.Errors, TxnError{len(c.Ops) - 1, fmt.Sprintf("%s have %d bytes, the limit is %d", what, total, maxTxnRead)})
	}
	out.Omitted = s.Omitted()
	return out
}

// Txn returns what a transaction gave back, or why it failed. It is not ok where that
// was too much to be kept for a sender who lost the first reply.
func (r Result) Txn() (rows []TxnRow, errs []TxnError, ok bool) {
	var in txnData
	if json.Unmarshal(r.Data, &in) != nil {
		return nil, nil, false
	}
	return in.rows(), in.Errors, true
}

func (d txnData) rows() []TxnRow {
	out := make([]TxnRow, len(d.Rows))
	for i, r := range d.Rows {
		out[i] = TxnRow{Node: r.Node, Service: r.Service, Check: r.Check}
		if r.KV != nil {
			p := r.KV.Pair
			p.Key = string(r.KV.Key)
			out[i].KV = &p
		}
	}
	return out
}

// attempt runs a part of a batch that may be taken back. What it wrote stays if it
// returns true and is gone if not. It has a batch number of its own, so that it writes to no tree node from before.
func (t *tx) attempt(part func() bool) bool {
	saved, touched, done := *t.tables, len(t.touched), len(t.done)
	*t.batches++
	t.batch = *t.batches
	if part() {
		return true
	}
	*t.tables, t.touched, t.done = saved, t.touched[:touched], t.done[:done]
	return false
}
