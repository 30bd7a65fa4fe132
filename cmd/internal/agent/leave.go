package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
)

// Leave withdraws this node from the cluster for good and asks the agent's owner to
// close it: a server leaves raft, all leave gossip, and the leader removes the node
// from the catalog. What the node registered is kept on its disk and comes back with it. A Conflict says
// that the other servers need this one; then nothing has changed.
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
	resume := a.sync.pause() // or the syncer would register again what the leader removes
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
		// Nobody will remove this node when it is gone.
		_, err := ownApplier{a}.Apply(ctx, &command.Deregister{Node: a.config().NodeName})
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
	// Whoever asks this agent until its clients have turned elsewhere is answered.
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

// leaveGossip leaves both pools at once: news of other datacenters travels slowly, and would use up the time
// that a signal leaves for both.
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

// leaveRaft has the leader do a step for this server. A leader hands over before it gives up its vote, unless it is
// the last server. leaveRaft waits for a leader until ctx ends, and for removalTime at most.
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
			return nil // it removes this server when gossip tells that it left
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

// lastServer reports whether no other server has a vote.
func (a *Agent) lastServer() bool {
	return !slices.ContainsFunc(a.replica.Servers(), func(s consensus.Server) bool { return s.Voter && s.ID != a.id })
}

// remains reports whether raft's configuration still has this server beside others that vote.
func (a *Agent) remains() bool {
	return !a.lastServer() && slices.ContainsFunc(a.replica.Servers(), func(s consensus.Server) bool { return s.ID == a.id })
}

// expel has the others take a server of this datacenter that failed for one that left.
func (a *Agent) expel(name string) error {
	err := a.lan.ForceLeave(name, false)
	if a.wan == nil {
		return err
	}
	abroad := a.wan.ForceLeave(name+"."+a.config().Datacenter, false)
	if errors.Is(abroad, gossip.ErrUnknownMember) {
		abroad = nil // it took no part there
	}
	return errors.Join(err, abroad)
}

// removalTime bounds how long a server that leaves waits to be removed from raft.
const removalTime = 5 * time.Second

// awaitRemoval waits until this server has no vote, so that it is not counted in a quorum that
// it will never answer. Only a leader of an older version has yet to remove it.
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

// alone reports whether no other agent of this datacenter is alive.
func (a *Agent) alone() bool {
	for _, m := range a.lan.Members() {
		if m.Status == gossip.Alive && m.ID != a.id {
			return false
		}
	}
	return true
}

// abandon ends an agent as a crash would: the others are told nothing.
func (a *Agent) abandon() {
	a.crashed.Store(true)
	_ = a.Close() // what is wrong with the dead is of no interest
}

// handOver gives leadership away before this server stops, so that writes need not
// wait for the others to notice.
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
