package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/consensus/rpc"
)

// Leave removes this node from the cluster permanently and closes Done. A server leaves raft, every agent leaves
// gossip, and the leader removes the node from the catalog. The node's registrations stay on its disk and return if it
// rejoins. A Conflict error means that the other servers need this one for a quorum; then nothing has changed.
func (a *Agent) Leave(ctx context.Context) error {
	if a.copied || a.node.Revoked.Load() { // the node is not this agent's
		a.finish()
		return nil
	}
	if a.node.Replica != nil {
		if err := a.leaveRaft(ctx, rpc.LeaveAsk); err != nil {
			return fmt.Errorf("leave: %w", err)
		}
	}
	undrain := func() {}
	if a.config().DrainOnLeave {
		began := time.Now()
		since, err := a.registrar.DrainNode(ctx)
		if err != nil {
			return fmt.Errorf("drain: %w", err)
		}
		if !since.Before(began) {
			undrain = func() {
				if err := a.store.SetMaintenance("", false, "", 0); err != nil {
					a.logs.Error("the node stays in maintenance: end it with muster maint -disable", "error", err)
				}
			}
		}
	}
	resume := a.sync.pause() // otherwise the syncer would re-register what the leader removes
	if err := a.leaveCluster(ctx); err != nil {
		undrain()
		resume()
		return fmt.Errorf("leave: %w", err)
	}
	a.finish()
	return nil
}

// LeaveTime returns the longest time that Leave spends draining.
func (a *Agent) LeaveTime() time.Duration {
	if !a.config().DrainOnLeave {
		return 0
	}
	return a.registrar.DrainTime("")
}

func (a *Agent) leaveCluster(ctx context.Context) error {
	if a.node.Replica != nil {
		if err := a.leaveRaft(ctx, rpc.LeaveVote); err != nil {
			return err
		}
	} else if a.node.Alone() {
		// No other agent is left to deregister this node.
		_, err := agentApplier{a.node, a.enforcer}.Apply(ctx, &command.Deregister{Node: a.config().NodeName})
		return err
	}
	if err := a.leaveGossip(ctx); err != nil {
		return err
	}
	if a.node.Replica != nil {
		a.awaitRemoval(ctx)
	}
	if a.node.Alone() {
		return nil
	}
	// Keep serving until this agent's clients have moved elsewhere.
	_ = wait.Sleep(ctx, a.config().LeaveDrainTime)
	if a.node.Replica != nil && a.node.AwaitsRemoval() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		if err := a.leaveRaft(ctx, rpc.LeaveRaft); err != nil {
			a.logs.Warn("still in raft's configuration, without a vote; the leader removes this server later", "error", err)
		}
	}
	return nil
}

// leaveGossip leaves both pools concurrently. WAN gossip is slow and would use up the time that a signal allows for
// both.
func (a *Agent) leaveGossip(ctx context.Context) error {
	var wan sync.WaitGroup
	if a.node.WAN != nil {
		wan.Go(func() {
			if err := a.node.WAN.Leave(ctx); err != nil {
				a.logs.Warn("could not tell other datacenters that this server leaves", "error", err)
			}
		})
	}
	defer wan.Wait()
	return a.node.LAN.Leave(ctx)
}

// leaveRaft asks the leader to perform one step of this server's removal. A leader transfers leadership before it gives
// up its vote, unless it is the last server. leaveRaft waits for a leader for at most removalTimeout.
func (a *Agent) leaveRaft(ctx context.Context, step rpc.LeaveStep) error {
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	for {
		err := a.askLeader(ctx, step)
		switch {
		case catalog.CodeOf(err) == catalog.Denied:
			a.logs.Warn("the leader refused to remove this server from raft now, because acl.tokens.agent may not write this node; it removes the server later", "error", err)
			return nil
		case errors.Is(err, rpc.ErrOldServer):
			return nil // an older leader removes this server when gossip reports that it left
		case catalog.CodeOf(err) != catalog.Unavailable:
			return err
		}
		_ = wait.Sleep(ctx, 50*time.Millisecond)
		if ctx.Err() != nil {
			return fmt.Errorf("no leader has answered; stop the agent without leaving, or try again when there is one: %w", err)
		}
	}
}

func (a *Agent) askLeader(ctx context.Context, step rpc.LeaveStep) error {
	if !a.node.IsLeader() {
		return a.node.Forwarder.Leave(ctx, a.node.ID, step)
	}
	if step == rpc.LeaveVote && !a.node.IsLastVoter() {
		if err := a.node.Replica.TransferLeadership(ctx, ""); err != nil {
			return fmt.Errorf("hand over leadership: %w", err)
		}
		return a.node.Forwarder.Leave(ctx, a.node.ID, step)
	}
	return a.leader.Release(ctx, a.node.ID, step)
}

// removalTimeout limits how long a leaving server waits for its removal from raft.
const removalTimeout = 5 * time.Second

// awaitRemoval waits until this server has lost its vote, so that no quorum counts on it. Only a leader of an older
// release has not taken the vote yet.
func (a *Agent) awaitRemoval(ctx context.Context) {
	if a.node.IsLastVoter() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	for ctx.Err() == nil {
		votes := false
		for _, s := range a.node.Replica.Servers() {
			votes = votes || s.Voter && s.ID == a.node.ID
		}
		if !votes {
			return
		}
		_ = wait.Sleep(ctx, 50*time.Millisecond)
	}
	a.logs.Warn("still has a vote; the leader removes this server later")
}

// handOver transfers leadership before this server stops, so that writes need not wait for an election timeout.
func (a *Agent) handOver() error {
	if a.crashed.Load() || !a.node.IsLeader() || a.node.Alone() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if err := a.node.Replica.TransferLeadership(ctx, ""); err != nil {
		a.logs.Warn("leadership not handed over, the others will elect a leader", "error", err)
	}
	return nil
}

// release performs a step of another server's removal. It reads a.leader late, because Start sets it.
func (a *Agent) release(ctx context.Context, id string, step rpc.LeaveStep) error {
	return a.leader.Release(ctx, id, step)
}
