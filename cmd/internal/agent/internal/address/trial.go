package address

import (
	"context"
	"net/netip"

	"muster/cmd/internal/hostaddr"
)

const (
	// trialLooks is how long an address must lead to the servers before it stands in. Most leases come sooner.
	trialLooks = 10
	// longTrialLooks is that time for a routed address that the agent has once passed over, and so is probably behind
	// NAT. systemd gives up on a lease after the same time.
	longTrialLooks = 120
)

// trial decides whether an address stands in for the agent's own; see [hostaddr.Trial].
type trial struct {
	addr  netip.Addr
	looks int // in a row, with that address
}

// look returns the address that has passed, or the zero Addr. t is nil if no address is on trial. atStart is the
// record with which the agent has started.
func (tr *trial) look(ctx context.Context, t *hostaddr.Trial, atStart hostaddr.Record, agent Agent) netip.Addr {
	if t == nil {
		*tr = trial{}
		return netip.Addr{}
	}
	if t.Addr != tr.addr {
		*tr = trial{addr: t.Addr}
	}

	needed := trialLooks
	if t.Routed && atStart.Had(t.Addr) && !t.Otherwise.IsValid() {
		needed = longTrialLooks
	}

	tr.looks++
	asked := tr.looks - needed // peers that were asked before this look
	switch {
	case asked < 0:
		return netip.Addr{}
	case len(t.Peers) == 0, agent.Reaches(ctx, t.Addr, t.Peers[asked%len(t.Peers)]):
		return t.Addr
	case asked+1 >= len(t.Peers):
		return t.Otherwise
	}
	return netip.Addr{}
}
