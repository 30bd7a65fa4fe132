package agent

import (
	"context"
	"errors"
	"time"

	"muster/consensus/clock"
	"muster/consensus/leader"
)

// newClock returns the comparison of this agent's clock with those of the voters.
func (a *Agent) newClock(voters func() clock.Voters) *clock.Common {
	return clock.New(clock.Config{Voters: voters, Ask: a.readClock, Beat: a.beat, Logger: a.logs.With("component", "clock")})
}

// readClock returns the time of the server at an address.
func (a *Agent) readClock(ctx context.Context, address string) (time.Time, error) {
	status, err := a.forwarder.Status(ctx, address)
	switch {
	case err == nil && status.Clock != 0:
		return time.UnixMilli(status.Clock), nil
	case err == nil:
		return time.Time{}, errors.New("it does not report its time")
	case a.tags.Renewer == nil || ctx.Err() != nil:
		return time.Time{}, err
	}

	// A wrong clock may be why the connection has failed.
	return a.tags.Renewer.ReadClock(ctx, address)
}

// voters returns the servers whose clocks count.
func (s *serverRole) voters() (voters clock.Voters) {
	for _, server := range s.replica.Servers() {
		switch {
		case !server.Voter:
		case server.ID == s.node.ID:
			voters.Self = true
		default:
			voters.Others = append(voters.Others, server.Address)
		}
	}
	return voters
}

func (s *serverRole) resigner() leader.Resigner {
	return leader.Resigner{
		Clock: s.node.Clock, Certs: s.certs.RPC, Servers: s.replica.Servers,
		Transfer: s.replica.TransferLeadership, Disconnect: s.mux.AbortAll, Logger: s.logs.With("component", "leader"),
	}
}
