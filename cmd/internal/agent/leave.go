package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
)

// Leave removes this node from the cluster permanently and closes Done. A server leaves raft, every agent leaves
// gossip, and the leader removes the node from the catalog. The node's registrations stay on its disk and return if it
// rejoins. A Conflict error means that the other servers need this one for a quorum; then nothing has changed.
func (a *Agent) Leave(ctx context.Context) error {
	if a.replica != nil {
		if err := a.leaveRaft(ctx, rpc.LeaveAsk); err != nil {
			return fmt.Errorf("leave: %w", err)
		}
	}
	undrain := func() {}
	if a.config().DrainOnLeave {
		began := time.Now()
		since, err := a.drain(ctx)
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

func (a *Agent) leaveCluster(ctx context.Context) error {
	if a.replica != nil {
		if err := a.leaveRaft(ctx, rpc.LeaveVote); err != nil {
			return err
		}
	} else if a.alone() {
		// No other agent is left to deregister this node.
		_, err := ownApplier{a}.Apply(ctx, &catalog.Deregister{Node: a.config().NodeName})
		return err
	}
	if err := a.leaveGossip(ctx); err != nil {
		return err
	}
	if a.replica != nil {
		a.awaitRemoval(ctx)
	}
	if a.alone() {
		return nil
	}
	// Keep serving until this agent's clients have moved elsewhere.
	rest(ctx, a.config().LeaveDrainTime)
	if a.replica != nil && a.remains() {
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
	var abroad sync.WaitGroup
	if a.wan != nil {
		abroad.Go(func() {
			if err := a.wan.Leave(ctx); err != nil {
				a.logs.Warn("could not tell other datacenters that this server leaves", "error", err)
			}
		})
	}
	defer abroad.Wait()
	return a.lan.Leave(ctx)
}

// leaveRaft asks the leader to perform one step of this server's removal. A leader transfers leadership before it gives
// up its vote, unless it is the last server. leaveRaft waits for a leader for at most removalTimeout.
func (a *Agent) leaveRaft(ctx context.Context, step rpc.LeaveStep) error {
	ctx, cancel := context.WithTimeout(ctx, removalTime)
	defer cancel()
	for {
		err := a.askLeader(ctx, step)
		switch {
		case catalog.CodeOf(err) == catalog.Denied:
			a.logs.Warn("the leader does not take this server out of raft at its request: the token acl.tokens.agent may not write this node. It does so later", "error", err)
			return nil
		case errors.Is(err, rpc.ErrOldServer):
			return nil // an older leader removes this server when gossip reports that it left
		case catalog.CodeOf(err) != catalog.Unavailable:
			return err
		}
		rest(ctx, 50*time.Millisecond)
		if ctx.Err() != nil {
			return fmt.Errorf("no leader has answered; stop the agent without leaving, or try again when there is one: %w", err)
		}
	}
}

func (a *Agent) askLeader(ctx context.Context, step rpc.LeaveStep) error {
	if !a.isLeader() {
		return a.forwarder.Leave(ctx, a.id, step)
	}
	if step == rpc.LeaveVote && !a.lastServer() {
		if err := a.replica.TransferLeadership(ctx, ""); err != nil {
			return fmt.Errorf("hand over leadership: %w", err)
		}
		return a.forwarder.Leave(ctx, a.id, step)
	}
	return a.leader.Release(ctx, a.id, step)
}

// IsLastVoter reports whether no other server has a vote.
func (a *Agent) lastServer() bool {
	return !slices.ContainsFunc(a.replica.Servers(), func(s consensus.Server) bool { return s.Voter && s.ID != a.id })
}

// AwaitsRemoval reports whether this server is still in the raft configuration while other voters exist.
func (a *Agent) remains() bool {
	return !a.lastServer() && slices.ContainsFunc(a.replica.Servers(), func(s consensus.Server) bool { return s.ID == a.id })
}

// Expel marks a failed local server as left, in both gossip pools.
func (a *Agent) expel(name string) error {
	err := a.lan.ForceLeave(name, false)
	if a.wan == nil {
		return err
	}
	abroad := a.wan.ForceLeave(name+"."+a.config().Datacenter, false)
	if errors.Is(abroad, gossip.ErrUnknownMember) {
		abroad = nil // it was not in the WAN pool
	}
	return errors.Join(err, abroad)
}

// removalTimeout limits how long a leaving server waits for its removal from raft.
const removalTime = 5 * time.Second

// awaitRemoval waits until this server has lost its vote, so that no quorum counts on it. Only a leader of an older
// release has not taken the vote yet.
func (a *Agent) awaitRemoval(ctx context.Context) {
	if a.lastServer() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, removalTime)
	defer cancel()
	for ctx.Err() == nil {
		in := false
		for _, s := range a.replica.Servers() {
			in = in || s.Voter && s.ID == a.id
		}
		if !in {
			return
		}
		rest(ctx, 50*time.Millisecond)
	}
	a.logs.Warn("still has a vote; the leader removes this server later")
}

// Alone reports whether no other agent of this datacenter is alive.
func (a *Agent) alone() bool {
	for _, m := range a.lan.Members() {
		if m.Status == gossip.Alive && m.ID != a.id {
			return false
		}
	}
	return true
}

// abandon stops the agent as a crash would, without telling other agents. It is for tests.
func (a *Agent) abandon() {
	a.crashed.Store(true)
	_ = a.Close() // errors do not matter after a crash
}

// handOver transfers leadership before this server stops, so that writes need not wait for an election timeout.
func (a *Agent) handOver() error {
	if a.crashed.Load() || !a.isLeader() || a.alone() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if err := a.replica.TransferLeadership(ctx, ""); err != nil {
		a.logs.Warn("leadership not handed over, the others will elect a leader", "error", err)
	}
	return nil
}

// rest waits for a time, or for the end of ctx.
func rest(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// release is that of the leader's duties, for other servers.
func (a *Agent) release(ctx context.Context, id string, step rpc.LeaveStep) error {
	return a.leader.Release(ctx, id, step)
}
