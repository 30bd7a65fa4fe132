package enroll

import (
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
)

// A recovery revokes the servers of its snapshot. If those still run, the recovery is a rehearsal, and they must never
// hear of it: they would stop serving, and every linked datacenter would refuse them from then on. So the recovered
// cluster has to be a separate copy, with a gossip key of its own.

// stepDownTime is enough for a server that has lost its quorum to stop naming a leader.
const stepDownTime = 5 * time.Second

// Original is what is left of the cluster that a snapshot comes from.
type Original struct {
	Servers []string // the host:port of the snapshot's servers that answer
	Runs    bool     // the cluster is not lost
}

// FindOriginal asks the snapshot's servers whether their cluster still runs.
//
// It does if most of them answer. It also does if one of them has a leader, because the others may have been replaced since
// the snapshot. A survivor without a quorum is not enough.
func (r *Recovery) FindOriginal(ctx context.Context, dial Dial) (Original, error) {
	cas := FingerprintsOf(certsOf(r.state.Snapshot().Trust().Trusted()))
	servers := r.serverAddrs()

	answering, led := callRoll(ctx, dial, cas, servers)
	if 2*len(answering) > len(servers) {
		return Original{Servers: answering, Runs: true}, nil
	}

	if led { // the others may have died only a moment ago
		if err := wait.Sleep(ctx, stepDownTime); err != nil {
			return Original{}, err
		}
		answering, led = callRoll(ctx, dial, cas, answering)
	}
	return Original{Servers: answering, Runs: led}, ctx.Err()
}

// serverAddrs returns the host:port of the snapshot's servers.
func (r *Recovery) serverAddrs() (addrs []string) {
	snap := r.state.Snapshot()
	for _, n := range serverNodes(snap) {
		port := snap.Instance(n.Name, catalog.ServersService).Port
		addrs = append(addrs, net.JoinHostPort(n.Address, strconv.Itoa(port)))
	}
	return addrs
}

// callRoll returns the servers that prove to have one of the CAs, and whether any of them has a leader.
func callRoll(ctx context.Context, dial Dial, cas, servers []string) (answering []string, led bool) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	replies := make([]reply, len(servers))
	var work sync.WaitGroup
	for i, addr := range servers {
		work.Go(func() {
			replies[i], _ = greet(ctx, dial, cas, addr) // the reply is empty if the server is lost, or is a stranger
		})
	}
	work.Wait()

	for i, r := range replies {
		hasLeader := r.Description != nil
		if hasLeader || r.Error != "" {
			answering = append(answering, servers[i])
		}
		led = led || hasLeader
	}
	return answering, led
}

// ForgetLinkedServers keeps a copy from calling the datacenters that are linked to the original. They would refuse its
// gossip key, but raise an alert about it.
func (r *Recovery) ForgetLinkedServers() error {
	var changes []command.Command
	for _, link := range r.state.Snapshot().Trust().Links {
		if link.Active() {
			link.Gossip = nil
			link.Version = link.NextVersion()
			changes = append(changes, &command.ChangeEnrolment{SetLink: &link})
		}
	}
	return r.apply(changes...)
}
