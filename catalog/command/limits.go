package command

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"muster/catalog"
)

// Limits of encoded data. JSON takes up to six bytes for a character such as "<".
const (
	// MaxCommandBytes is the largest entry of the raft log.
	MaxCommandBytes = 4 << 20
	// maxRowBytes bounds each node, instance, check and check result in a command. A stored check combines parts of all
	// four, and older releases cannot read a stored row over 4 MiB.
	maxRowBytes = 1_000_000
)

// EncodeEntry is [Encode] for a new log entry. It fails with TooLarge if a reader of the log, a snapshot or a feed
// could not take the command. The state has no such limit, because it must apply every entry that older releases
// accepted.
func EncodeEntry(c Command) ([]byte, error) {
	data, err := Encode(c)
	switch {
	case err != nil:
		return nil, err
	case len(data) > maxRowBytes:
		for _, part := range Parts(c) {
			for _, r := range rowsIn(part) {
				if err := r.checkSize(); err != nil {
					return nil, err
				}
			}
		}
	}
	if len(data) > MaxCommandBytes {
		return nil, catalog.Errorf(catalog.TooLarge, "command is too large: it has %d bytes, the limit is %d", len(data), MaxCommandBytes)
	}
	return data, nil
}

// commandRow is a node, an instance, a check or a check result in a command.
type commandRow struct {
	what, name string // for errors
	value      any
	output     string // of a check
}

// rowsIn lists the rows that a command other than a Once or Batch carries.
func rowsIn(c Command) (rows []commandRow) {
	node := func(n *catalog.Node) { rows = append(rows, commandRow{"node", n.Name, n, ""}) }
	instance := func(i *catalog.Instance) { rows = append(rows, commandRow{"service", i.ID, i, ""}) }
	check := func(k *catalog.Check) { rows = append(rows, commandRow{"check", k.ID, k, k.Output}) }
	switch c := c.(type) {
	case *Register:
		node(&c.Node)
		if c.Instance != nil {
			instance(c.Instance)
		}
		for _, k := range c.Checks {
			if k != nil {
				check(k)
			}
		}
	case *SetStatus:
		return []commandRow{{"result of check", c.CheckID, c, c.Output}}
	case *Observe:
		return []commandRow{{"result of check", c.CheckID, c, c.Output}}
	case *Txn:
		for _, op := range c.Ops {
			switch {
			case op.Node != nil:
				node(&op.Node.Node)
			case op.Service != nil:
				instance(&op.Service.Instance)
			case op.Check != nil:
				check(&op.Check.Check)
			}
		}
	}
	return rows
}

// checkSize returns an error if the row exceeds maxRowBytes.
func (r commandRow) checkSize() error {
	data, err := json.Marshal(r.value)
	if err != nil {
		return fmt.Errorf("encode %s %.64q: %w", r.what, r.name, err)
	}
	if len(data) > maxRowBytes {
		return catalog.Errorf(catalog.TooLarge, "%s %.64q is too large: it has %d bytes as JSON, the limit is %d. Shorten its tags, meta or notes; <, > and & count as six bytes",
			r.what, r.name, len(data), maxRowBytes)
	}
	return nil
}

// conditionBytes returns the length of a check's condition with its cause, or 0 for other rows.
func (r commandRow) conditionBytes() int {
	switch row := r.value.(type) {
	case *catalog.Check:
		return len(row.Condition) + len(row.LateCause)
	case *SetStatus:
		return len(row.Condition) + len(row.LateCause)
	}
	return 0
}

// Limits of one request, in addition to MaxKeyBytes, MaxValueBytes and MaxTxnOps.
const (
	// maxBatchReports is how many registrations and check results one batch holds. Agents send at most 512.
	maxBatchReports = 1024
	// maxOutputBytes allows for JSON, which replaces each invalid UTF-8 byte with three bytes.
	maxOutputBytes = 3 * catalog.MaxCheckOutput
	// maxConditionBytes bounds the condition of a check together with its cause, for which no service's room pays.
	maxConditionBytes = 64
)

// WithinRequestLimits returns an error if a command exceeds what one HTTP request or one agent report can contain. A
// batch counts as one request. The state does not call it, because entries from older releases must still apply.
func WithinRequestLimits(c Command) error {
	parts := Parts(c)
	if len(parts) == 0 {
		return catalog.Errorf(catalog.Invalid, "the batch is empty")
	}
	var size requestSize
	for _, part := range parts {
		if _, is := part.(*Txn); is && len(parts) > 1 {
			return catalog.Errorf(catalog.Invalid, "a transaction cannot be part of a batch")
		}
		if _, is := part.(*SetPreparedQuery); is && len(parts) > 1 { // the quota check handles one query at a time
			return catalog.Errorf(catalog.Invalid, "a prepared query cannot be part of a batch")
		}
		if part.Spec().Feature == Holds && len(parts) > 1 { // each may write the checks of all instances
			return catalog.Errorf(catalog.Invalid, "a hold cannot be part of a batch")
		}
		if err := size.add(part); err != nil {
			return err
		}
	}
	return cmp.Or(
		atMost(size.reports, maxBatchReports, "the batch has %d registrations and check results, the limit is %d"),
		atMost(size.operations, MaxTxnOps, "the batch has %d operations, the limit is %d"),
		atMost(size.keyBytes, catalog.MaxKeyBytes+catalog.MaxValueBytes, "the keys and values of the request have %d bytes, the limit is %d"),
	)
}

// requestSize adds up the parts of a request.
type requestSize struct{ reports, operations, keyBytes int }

func (s *requestSize) key(key, value []byte) error {
	s.keyBytes += len(key) + len(value)
	return cmp.Or(
		atMost(len(key), catalog.MaxKeyBytes, "key has %d bytes, the limit is %d"),
		atMost(len(value), catalog.MaxValueBytes, "value has %d bytes, the limit is %d"),
	)
}

// atMost returns a TooLarge error if n exceeds limit. The format takes both numbers.
func atMost(n, limit int, format string) error {
	if n > limit {
		return catalog.Errorf(catalog.TooLarge, format, n, limit)
	}
	return nil
}

// add counts one part of a request, and checks the limits of that part.
func (s *requestSize) add(c Command) error {
	for _, r := range rowsIn(c) {
		if err := atMost(len(r.output), maxOutputBytes, "the output of a check has %d bytes, the limit is %d"); err != nil {
			return err
		}
		if err := atMost(r.conditionBytes(), maxConditionBytes, "the condition of a check has %d bytes, the limit is %d"); err != nil {
			return err
		}
		if i, is := r.value.(*catalog.Instance); is && len(i.TagRules) > catalog.MaxTagRules {
			return catalog.Errorf(catalog.TooLarge, "service %.64q has %d tag rules, the limit is %d", i.ID, len(i.TagRules), catalog.MaxTagRules)
		}
	}
	switch c := c.(type) {
	case *Register:
		s.reports++
		if slices.Contains(c.Checks, nil) {
			return catalog.Errorf(catalog.Invalid, "a check is null")
		}
		return nil
	case *SetStatus, *Observe, *Deregister:
		s.reports++
		return nil
	}
	s.operations++
	switch c := c.(type) {
	case *SetKey:
		return s.key(c.Key, c.Value)
	case *DeleteKey:
		return s.key(c.Key, nil)
	case *FireEvent:
		return c.ValidateFields()
	case *Txn:
		err := c.Validate()
		for _, op := range c.Ops {
			if op.KV != nil {
				err = cmp.Or(err, s.key(op.KV.Key, op.KV.Value))
			}
		}
		return err
	}
	return nil
}
