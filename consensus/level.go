package consensus

import (
	"cmp"
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus/raftnet"
)

// reachMinLevel raises a state from an older release, or that of a new cluster, to [catalog.MinLevel]. It also gives
// the state a lineage if it has none.
//
// A replica does this before it acts as leader. So no write and no duty of a leader ever meets a lower level.
func (r *Replica) reachMinLevel() error {
	snap := r.state.Snapshot()
	if snap.Level() >= catalog.MinLevel {
		return nil
	}

	lineage := cmp.Or(snap.Lineage(), catalog.NewLineage())
	data, err := command.EncodeEntry(&command.Batch{Commands: []command.Command{
		&command.SetLineage{Lineage: lineage},
		&command.SetLevel{Level: catalog.MinLevel, Lineage: lineage},
	}})
	if err != nil {
		return err
	}

	err = r.call(context.Background(), func(node *raft.Raft) error { return node.Apply(data, 0).Error() })
	if err == nil && snap.Level() > 0 {
		r.log.Info("the cluster's level is raised", "from", snap.Level(), "to", catalog.MinLevel)
	}
	return err
}

// requireLevel returns an error if a command must stay out of the log at the cluster's level.
func (r *Replica) requireLevel(ctx context.Context, c command.Command) error {
	level := r.state.Snapshot().Level()
	if level >= catalog.MinLevel && command.RequireLevel(c, level) == nil {
		return nil
	}

	// Only an established leader knows the level. A follower gives the error that sends the caller to the leader.
	if err := r.awaitLeadership(ctx); err != nil {
		return notCommitted(command.ErrNothingWritten, err)
	}
	return command.RequireLevel(c, r.state.Snapshot().Level())
}

// refuseOlderCluster returns an error if a peer would keep this server in a cluster below [catalog.MinLevel].
//
// Suppose that an operator upgrades one of three such servers. As a follower, it would serve by rules that this release
// no longer has. As the leader, it would raise the level, and the other two would stop with data that they cannot read.
// Without raft traffic, its data stays as it was, and the operator can still go either way.
//
// This is no [LineageConflict], because all servers have the right data.
func refuseOlderCluster(own, peer raftnet.Handshake) error {
	level := max(own.Ancestry.Level, peer.Ancestry.Level)
	if peer.MinLevel >= catalog.MinLevel || level >= catalog.MinLevel {
		return nil
	}
	if level == 0 {
		return nil // a new cluster, which servers of the last release may found too
	}

	return fmt.Errorf("the server %s runs an older release at level %d, and the server %s needs level %d: %s",
		peer.ID, level, own.ID, catalog.MinLevel, catalog.TooOldRemedy)
}
