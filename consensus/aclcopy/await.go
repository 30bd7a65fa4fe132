package aclcopy

import (
	"context"
	"time"

	"muster/catalog/pkg/longlock"
	"muster/catalog/pkg/wait"
)

const (
	// awaitTimeout is the longest wait of AwaitPrimary. It is below that of the request, which then still gets its refusal.
	awaitTimeout = 1500 * time.Millisecond
	// minRoundInterval bounds the load that unknown secrets put on the primary.
	minRoundInterval = 20 * time.Millisecond
	// maxSilence is how long a primary counts as in reach without a message. It sends one every second.
	maxSilence = 3 * time.Second
)

// rounds lets all who wait share one question to the primary.
type rounds struct {
	turn  longlock.Mutex // its holder may ask, and owns began
	began time.Time      // of the last round
}

func (p *progress) lostContact() { p.heard = time.Time{} }

// AwaitPrimary waits until the copies have all changes that the primary made before the call. It returns immediately
// if nothing is copied, or if the primary is out of reach. After a wait in vain, it is out of reach until its next message.
func (c *Copier) AwaitPrimary() {
	arrived := time.Now()
	c.rounds.turn.Lock() // its holder came earlier, and so gives up earlier
	defer c.rounds.turn.Unlock()
	var p progress
	c.update(func(now *progress) { p = *now })
	if source := c.Snapshot().ACLSource(); source == nil || source.Paused || time.Since(p.heard) > maxSilence || c.rounds.began.After(arrived) {
		return
	}
	ctx, cancel := context.WithDeadline(context.Background(), arrived.Add(awaitTimeout)) // a round serves others too
	defer cancel()
	if err := c.round(ctx, p.primary, p.leader); err != nil {
		c.update((*progress).lostContact)
		c.Logger.Debug("cannot catch up with the primary datacenter; its newest tokens are refused", "primary", p.primary, "error", err)
	}
}

// round asks the primary's leader for its index, and waits for the copies to reach it.
func (c *Copier) round(ctx context.Context, primary, leader string) error {
	if err := wait.Sleep(ctx, time.Until(c.rounds.began.Add(minRoundInterval))); err != nil {
		return err
	}
	c.rounds.began = time.Now()
	index, err := c.Primary.ACLIndex(ctx, primary, leader)
	for err == nil {
		snap := c.Snapshot()
		if source := snap.ACLSource(); source == nil || source.Primary != primary || source.Index >= index {
			break
		}
		select {
		case <-snap.ACLSourceChanged():
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}
