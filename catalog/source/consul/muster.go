package consul

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// applier submits commands to the raft log.
type applier interface {
	Apply(context.Context, command.Command) (command.Result, error)
}

// musterSide is muster's own catalog.
type musterSide struct {
	raft     applier
	snapshot func() *state.Snapshot
}

// current returns an unknown view until the cluster has a lineage, which distinguishes its copies from other clusters'.
func (c *musterSide) current() (view, <-chan struct{}) {
	snap := c.snapshot()
	return view{hosts: HostsOf(snap), known: snap.Lineage() != catalog.Lineage{}}, snap.RowsMark().Changed
}

// batchSize bounds the commands in one log entry.
const batchSize = 256

func (c *musterSide) apply(ctx context.Context, changes []Change) error {
	var errs []error
	for part := range slices.Chunk(changes, batchSize) {
		batch := &command.Batch{}
		for i := range part {
			batch.Commands = append(batch.Commands, part[i].command())
		}
		res, err := c.raft.Apply(ctx, batch)
		if err != nil {
			return fmt.Errorf("write copies: %w", err)
		}
		for _, out := range res.Batch {
			errs = append(errs, out.Err)
		}
	}
	return summarize(errs)
}

// command converts a change to a raft command. A muster agent may just have taken the name of a copied node. So
// removals compare the row's index, and registrations carry the node ID, which must match.
func (c *Change) command() command.Command {
	r := c.Remove
	switch {
	case r == nil:
		return c.Register
	case r.ServiceID != "":
		i := catalog.Instance{Node: r.Node, ID: r.ServiceID, ModifyIndex: r.Index}
		return &command.Txn{Ops: []command.TxnOp{{Service: &command.TxnService{Verb: "delete-cas", Instance: i}}}}
	case r.CheckID != "":
		k := catalog.Check{Node: r.Node, ID: r.CheckID, ModifyIndex: r.Index}
		return &command.Txn{Ops: []command.TxnOp{{Check: &command.TxnCheck{Verb: "delete-cas", Check: k}}}}
	}
	n := catalog.Node{Name: r.Node, ModifyIndex: r.Index}
	return &command.Txn{Ops: []command.TxnOp{{Node: &command.TxnNode{Verb: "delete-cas", Node: n}}}}
}

// summarize returns the first non-nil error, with a count of the others.
func summarize(errs []error) error {
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	switch len(errs) {
	case 0:
		return nil
	case 1:
		return errs[0]
	}
	return errors.Join(errs[0], fmt.Errorf("and %d more like it", len(errs)-1))
}
