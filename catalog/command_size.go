package catalog

import (
	"cmp"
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
		if err := each(Parts(c), checkRowSizes); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// checkRowSizes returns an error for the first row of a command that is over maxRowBytes.
func checkRowSizes(c Command) error {
	switch c := c.(type) {
	case *Register:
		return cmp.Or(checkNodeSize(&c.Node), checkInstanceSize(c.Instance), each(c.Checks, checkCheckSize))
	case *SetStatus:
		return checkRowSize("result of check", c.CheckID, c)
	case *Observe:
		return checkRowSize("result of check", c.CheckID, c)
	case *Txn:
		return each(c.Ops, func(op TxnOp) error {
			switch {
			case op.Node != nil:
				return checkNodeSize(&op.Node.Node)
			case op.Service != nil:
				return checkInstanceSize(&op.Service.Instance)
			case op.Check != nil:
				return checkCheckSize(&op.Check.Check)
			}
			return nil
		})
	}
	return nil
}

func checkNodeSize(n *Node) error { return checkRowSize("node", n.Name, n) }

func checkInstanceSize(i *Instance) error {
	if i == nil {
		return nil
	}
	return checkRowSize("service", i.ID, i)
}

func checkCheckSize(c *Check) error {
	if c == nil {
		return nil
	}
	return checkRowSize("check", c.ID, c)
}

func checkRowSize[Row Node | Instance | Check | SetStatus | Observe](what, name string, row *Row) error {
	data, err := json.Marshal(row)
	if err != nil {
		return fmt.Errorf("encode %s %.64q: %w", what, name, err)
	}
	if len(data) > maxRowBytes {
		return Errorf(TooLarge, "%s %.64q is too large: it has %d bytes as JSON, the limit is %d. Shorten its tags, meta or notes; <, > and & count as six bytes",
			what, name, len(data), maxRowBytes)
	}
	return nil
}
