package catalog

import (
	"cmp"
	"slices"
)

// Limits of one request, in addition to MaxKeyBytes, MaxValueBytes and MaxTxnOps.
const (
	// maxBatchReports is how many registrations and check results one batch holds. Agents send at most 512.
	maxBatchReports = 1024
	// maxOutputBytes allows for JSON, which replaces each invalid UTF-8 byte with three bytes.
	maxOutputBytes = 3 * MaxCheckOutput
)

// Parts returns the commands inside a Once or Batch, or else c itself.
func Parts(c Command) []Command {
	switch c := c.(type) {
	case *Once:
		return Parts(c.Command)
	case *Batch:
		return c.Commands
	}
	return []Command{c}
}

// LeaderOnly reports whether only the leader has a reason to commit a command.
func LeaderOnly(c Command) bool {
	switch c.(type) {
	case *SetLevel, *SetLineage, *SetDatacenters, *SetZone, *RaiseSerial, *EndDelays, *AdvanceTransitions:
		return true
	}
	return false
}

// WithinRequestLimits returns an error if a command exceeds what one HTTP request or one agent report can contain. A
// batch counts as one request. The state does not call it, because entries from older releases must still apply.
func WithinRequestLimits(c Command) error {
	parts := Parts(c)
	if len(parts) == 0 {
		return Errorf(Invalid, "the batch is empty")
	}
	var size requestSize
	for _, part := range parts {
		if _, is := part.(*Txn); is && len(parts) > 1 {
			return Errorf(Invalid, "a transaction cannot be part of a batch")
		}
		if _, is := part.(*SetPreparedQuery); is && len(parts) > 1 { // the quota check handles one query at a time
			return Errorf(Invalid, "a prepared query cannot be part of a batch")
		}
		if err := size.add(part); err != nil {
			return err
		}
	}
	return cmp.Or(
		atMost(size.reports, maxBatchReports, "the batch has %d registrations and check results, the limit is %d"),
		atMost(size.operations, MaxTxnOps, "the batch has %d operations, the limit is %d"),
		atMost(size.keyBytes, MaxKeyBytes+MaxValueBytes, "the keys and values of the request have %d bytes, the limit is %d"),
	)
}

// requestSize adds up the parts of a request.
type requestSize struct{ reports, operations, keyBytes int }

func (s *requestSize) key(key, value []byte) error {
	s.keyBytes += len(key) + len(value)
	return cmp.Or(
		atMost(len(key), MaxKeyBytes, "key has %d bytes, the limit is %d"),
		atMost(len(value), MaxValueBytes, "value has %d bytes, the limit is %d"),
	)
}

// atMost returns a TooLarge error if n exceeds limit. The format takes both numbers.
func atMost(n, limit int, format string) error {
	if n > limit {
		return Errorf(TooLarge, format, n, limit)
	}
	return nil
}

// add counts one part of a request, and checks the limits of that part.
func (s *requestSize) add(c Command) error {
	for _, r := range rowsIn(c) {
		if err := atMost(len(r.output), maxOutputBytes, "the output of a check has %d bytes, the limit is %d"); err != nil {
			return err
		}
	}
	switch c := c.(type) {
	case *Register:
		s.reports++
		if slices.Contains(c.Checks, nil) {
			return Errorf(Invalid, "a check is null")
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
