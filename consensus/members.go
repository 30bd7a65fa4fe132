package consensus

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"muster/catalog"

	"github.com/hashicorp/raft"
)

// Server is a member of the raft configuration.
type Server struct {
	ID      string // node UUID
	Address string // host:port
	Voter   bool   // counts toward the quorum and can become leader
	Leader  bool   // is the leader, as far as this replica knows; ignored on input
}

// Leader returns the host:port of the leader as this replica knows it, or "".
func (r *Replica) Leader() string {
	addr, _ := r.leaderWithID()
	return string(addr)
}

func (r *Replica) leaderWithID() (raft.ServerAddress, raft.ServerID) {
	node := r.raft.Load()
	if node == nil || r.Err() != nil {
		return "", ""
	}
	if p := r.paused(); p != nil {
		return p.leaderWithID(3 * r.cfg.HeartbeatTimeout)
	}
	if r.watchdog.Stalled() && node.State() == raft.Leader {
		return "", "" // disconnected, so it cannot know who took over
	}
	return node.LeaderWithID()
}

// Peers returns the host:port of every server in the raft configuration, including non-voters and this one.
func (r *Replica) Peers() []string {
	node := r.raft.Load()
	if node == nil {
		return nil
	}
	servers := node.GetConfiguration().Configuration().Servers
	peers := make([]string, len(servers)) // called for every write
	for i, s := range servers {
		peers[i] = string(s.Address)
	}
	return peers
}

// Servers returns the newest raft configuration that this replica knows, which may be uncommitted. It is empty before
// Start and before the replica joins a cluster.
func (r *Replica) Servers() []Server {
	node := r.raft.Load()
	if node == nil {
		return nil
	}
	_, leader := r.leaderWithID()
	var servers []Server
	for _, s := range node.GetConfiguration().Configuration().Servers {
		servers = append(servers, Server{
			ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter, Leader: s.ID == leader,
		})
	}
	return servers
}

// AddServer adds a server, updates a known server's address, or promotes a non-voter. It never demotes a voter, and it
// does nothing if nothing would change.
//
// A new server cannot acknowledge writes until it has the whole log. So add it to a live cluster as a non-voter, and
// promote it once it has caught up.
//
// A server that lost its disk has forgotten its votes and acknowledgements, and must rejoin as a new member. Call
// RemoveServer for its old ID first, even if the ID is unchanged. Otherwise a new ID at the old address fails with
// Conflict.
//
// The error is Unavailable if this replica is not the leader or loses leadership. The change may then still take
// effect.
func (r *Replica) AddServer(ctx context.Context, s Server) error {
	if err := s.validate(); err != nil {
		return err
	}
	if err := r.requireLeader(ctx); err != nil {
		return err
	}
	for _, known := range r.Servers() {
		switch {
		case known.ID == s.ID && known.Address == s.Address && (known.Voter || !s.Voter):
			return nil
		case known.ID != s.ID && known.Address == s.Address:
			return catalog.Errorf(catalog.Conflict, "address %s belongs to server %s: remove that one first", s.Address, known.ID)
		}
	}
	return r.reconfigure(ctx, func(node *raft.Raft, wait time.Duration) raft.IndexFuture {
		if s.Voter {
			return node.AddVoter(raft.ServerID(s.ID), raft.ServerAddress(s.Address), 0, wait)
		}
		return node.AddNonvoter(raft.ServerID(s.ID), raft.ServerAddress(s.Address), 0, wait)
	})
}

// RemoveServer removes a server from the configuration. A leader that removes itself steps down. It fails with NotFound
// for an unknown ID, with Conflict for the last voter, and with Unavailable if this replica is not the leader.
func (r *Replica) RemoveServer(ctx context.Context, id string) error {
	if err := r.requireLeader(ctx); err != nil {
		return err
	}
	found, others := false, 0
	for _, s := range r.Servers() {
		if s.ID == id {
			found = true
		} else if s.Voter {
			others++
		}
	}
	switch {
	case !found:
		return catalog.Errorf(catalog.NotFound, "no server %s in the raft configuration", id)
	case others == 0:
		return catalog.Errorf(catalog.Conflict, "server %s is the last one that has a vote", id)
	}
	return r.reconfigure(ctx, func(node *raft.Raft, wait time.Duration) raft.IndexFuture {
		return node.RemoveServer(raft.ServerID(id), 0, wait)
	})
}

// DemoteServer makes a voter a non-voter. It does nothing for an unknown ID or a non-voter. Its other errors are those
// of RemoveServer and ConfirmQuorumWithout.
func (r *Replica) DemoteServer(ctx context.Context, id string) error {
	if err := r.requireLeader(ctx); err != nil {
		return err
	}
	votes, others := false, 0
	for _, s := range r.Servers() {
		switch {
		case !s.Voter:
		case s.ID == id:
			votes = true
		default:
			others++
		}
	}
	switch {
	case !votes:
		return nil
	case others == 0:
		return catalog.Errorf(catalog.Conflict, "server %s is the last one that has a vote", id)
	}
	if err := r.ConfirmQuorumWithout(ctx, id); err != nil {
		return err
	}
	return r.reconfigure(ctx, func(node *raft.Raft, wait time.Duration) raft.IndexFuture {
		return node.DemoteVoter(raft.ServerID(id), 0, wait)
	})
}

// ConfirmQuorumWithout waits until a majority of the other voters has answered a new message of this leader. It fails
// with Unavailable if that takes more than two heartbeat timeouts.
//
// Gossip needs seconds to notice a crash. Say s3 crashes, and an operator removes s1 meanwhile. Raft uses the new
// configuration at once, in which s2 needs s3. So the cluster has no leader until s3 returns.
func (r *Replica) ConfirmQuorumWithout(ctx context.Context, id string) error {
	if err := r.requireLeader(ctx); err != nil {
		return err
	}
	voters := slices.DeleteFunc(r.Servers(), func(s Server) bool { return !s.Voter || s.ID == id })
	node := r.raft.Load()
	if node == nil || len(voters) == 0 {
		return nil // the change itself fails, and says why
	}

	term, start := node.CurrentTerm(), time.Now()
	var silent []string
	majorityAnswers := func() bool {
		silent = nil
		for _, s := range voters {
			if s.ID != r.cfg.ID && !r.transport.Contacts().RespondedSince(raft.ServerID(s.ID), term, start) {
				silent = append(silent, s.Address)
			}
		}
		return len(voters)-len(silent) > len(voters)/2
	}

	ctx, cancel := context.WithTimeout(ctx, 2*r.cfg.HeartbeatTimeout)
	defer cancel()
	if poll(ctx, majorityAnswers) != nil {
		return catalog.Errorf(catalog.Unavailable, "the other servers could not elect a leader without this one: "+
			"there is no answer from %s. Try again when they run", strings.Join(silent, " and "))
	}
	return nil
}

// reconfigure makes one configuration change and waits until it is committed.
func (r *Replica) reconfigure(ctx context.Context, change func(*raft.Raft, time.Duration) raft.IndexFuture) error {
	wait := enqueueTimeout(ctx)
	if err := r.write(ctx, func(node *raft.Raft) error { return change(node, wait).Error() }); err != nil {
		return catalog.Errorf(catalog.Unavailable, "change of the raft configuration: %w", err)
	}
	return nil
}

// requireLeader fails with Unavailable unless this replica is the leader.
func (r *Replica) requireLeader(ctx context.Context) error {
	if err := r.awaitLeadership(ctx); err != nil {
		return catalog.Errorf(catalog.Unavailable, "%w", err)
	}
	return nil
}

func (s Server) validate() error {
	if s.ID == "" {
		return catalog.Errorf(catalog.Invalid, "server: id is missing")
	}
	if host, port, err := net.SplitHostPort(s.Address); err != nil || host == "" || port == "" {
		return catalog.Errorf(catalog.Invalid, "server %s: address %q is not host:port", s.ID, s.Address)
	}
	return nil
}
