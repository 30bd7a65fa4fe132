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

// applier hands commands to the leader.
type applier interface {
	Apply(context.Context, command.Command) (command.Result, error)
}

// cluster is the side of muster.
type cluster struct {
	raft     applier
	snapshot func() *state.Snapshot
}

// look knows nothing until the cluster has its lineage, by which it tells its copies from those of others.
func (c *cluster) look() (view, <-chan struct{}) {
	snap := c.snapshot()
	return view{hosts: HostsOf(snap), known: snap.Lineage() != catalog.Lineage{}}, snap.RowsMark().Changed
}

// batchSize bounds how many commands go into one log entry.
const batchSize = 256

func (c *cluster) change(ctx context.Context, changes []Change) error {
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
	return first(errs)
}

// command returns a change as a command. An agent of muster may have taken the name of a copy's node a moment
// ago. So only the very row that was seen is removed, and a registration brings the node's ID, which must be the one that is there.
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

// first returns the first error of several, and how many more there are.
func first(errs []error) error {
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	switch len(errs) {
	case 0:
		return nil
	case 1:
		return errs[0]
	}
	return errors.Join(errs[0], fmt.Errorf("and %d more like it", len(errs)-1))
}
