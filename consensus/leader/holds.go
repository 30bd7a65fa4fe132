package leader

import (
	"context"
	"log/slog"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// holdClock lifts the holds whose time has passed.
type holdClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	now      CommonTime
	log      *slog.Logger
}

// run works for one term, until ctx ends.
func (c *holdClock) run(ctx context.Context) {
	runner{log: c.log, failure: "cannot lift an expired hold, trying again"}.run(ctx, c.pass)
}

func (c *holdClock) pass(ctx context.Context) outcome {
	holds, index := c.snapshot().Holds()
	lift, pause := dueHold(holds, c.now.read())

	out := outcome{next: time.Now().Add(max(pause, minPassInterval)), changes: []<-chan struct{}{index.Changed}}
	if lift != nil {
		_, out.err = applyOne(ctx, c.applier, lift)
	}
	return out
}

// dueHold returns the command that lifts the hold which has ended first, or nil. It also returns how long to wait if
// nothing changes.
func dueHold(holds []*catalog.Hold, clock clockReading) (lift *command.LiftHold, pause time.Duration) {
	var first *catalog.Hold
	for _, h := range holds {
		if !h.Until.IsZero() && (first == nil || h.Until.Before(first.Until)) {
			first = h
		}
	}
	if first == nil {
		return nil, idleInterval
	}

	pause = clock.until(first.Until)
	if pause > 0 {
		return nil, pause
	}
	return &command.LiftHold{Selection: first.Selection, Expired: first.ModifyIndex}, 0
}
