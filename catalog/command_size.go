package catalog

import (
	"encoding/json"
	"fmt"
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
	case len(data) > MaxCommandBytes:
		return nil, Errorf(TooLarge, "command is too large: it has %d bytes, the limit is %d", len(data), MaxCommandBytes)
	case len(data) > maxRowBytes:
		for _, part := range Parts(c) {
			for _, r := range rowsIn(part) {
				if err := r.checkSize(); err != nil {
					return nil, err
				}
			}
		}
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
	node := func(n *Node) { rows = append(rows, commandRow{"node", n.Name, n, ""}) }
	instance := func(i *Instance) { rows = append(rows, commandRow{"service", i.ID, i, ""}) }
	check := func(k *Check) { rows = append(rows, commandRow{"check", k.ID, k, k.Output}) }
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
		return Errorf(TooLarge, "%s %.64q is too large: it has %d bytes as JSON, the limit is %d. Shorten its tags, meta or notes; <, > and & count as six bytes",
			r.what, r.name, len(data), maxRowBytes)
	}
	return nil
}
