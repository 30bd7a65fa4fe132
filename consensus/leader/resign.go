package leader

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
	"muster/consensus"
	"muster/consensus/certs"
	"muster/consensus/clock"
)

// Resigner is the [Duty] that gives up leading if this server's clock is wrong, or the others refuse the dates of its
// certificate.
//
// The leader dates log entries, tokens, holds, invitations and backups, so a server with a right clock should do that.
// And raft keeps its open connections, so a leader could go on for weeks while no other agent can connect to it.
type Resigner struct {
	Clock   *clock.Common
	Certs   *certs.Store // of the server port; nil without TLS
	Servers func() []consensus.Server
	// Transfer makes the voter with an ID the leader.
	Transfer func(ctx context.Context, id string) error
	// Disconnect aborts all connections of the server port.
	Disconnect func()
	Logger     *slog.Logger
}

const (
	// resignAfter is how long a leader is unfit before it resigns. All clocks may be set at nearly the same moment, and
	// a certificate may be about to be renewed.
	resignAfter = 3 * time.Second
	// resignRetry separates two attempts.
	resignRetry = 10 * time.Second
)

// Lead implements [Duty].
func (r Resigner) Lead(ctx context.Context) {
	disconnects := throttle.Log{Interval: time.Minute}

	for lastFit := time.Now(); wait.Sleep(ctx, pendingInterval) == nil; {
		why := r.unfit()
		successor := r.successor()
		if why == nil || successor == "" {
			lastFit = time.Now()
			continue
		}
		if time.Since(lastFit) < resignAfter {
			continue
		}

		r.Logger.Warn("this server gives up leading", "reason", why, "successor", successor)
		err := r.Transfer(ctx, successor)
		if err != nil && ctx.Err() == nil && disconnects.Allow() {
			// The transfer may need a new connection, which the dates of the certificates forbid. Without the old
			// connections, the others elect a leader.
			r.Logger.Warn("leadership not handed over, closing all connections instead", "error", err)
			r.Disconnect()
		}
		_ = wait.Sleep(ctx, resignRetry) // the loop checks ctx
	}
}

// unfit returns why this server should not lead, or nil.
func (r Resigner) unfit() error {
	if err := r.Clock.Err(); err != nil {
		return err
	}

	now, agreed := r.Clock.Now()
	if !agreed || r.Certs == nil || r.Certs.Own() == nil || !r.Certs.VerifyOutgoing() {
		return nil
	}
	if now.Before(r.Certs.Start()) || now.After(r.Certs.Expiry()) {
		return fmt.Errorf("the other agents refuse its certificate: %s", r.Certs.Dates())
	}
	return nil
}

// successor returns the ID of the other voter whose clock is closest to the common time, or "" if none agrees with it.
func (r Resigner) successor() (id string) {
	own, _ := r.Clock.Offset()
	others := r.Clock.Others()

	closest := clock.Tolerance
	for _, s := range r.Servers() {
		ahead, answered := others[s.Address]
		if offset := (own + ahead).Abs(); s.Voter && answered && offset <= closest {
			id = s.ID
			closest = offset
		}
	}
	return id
}
