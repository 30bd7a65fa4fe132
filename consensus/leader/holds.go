package leader

import (
	"context"
	"log/slog"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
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
	for retry := (retrier{}); ; {
		holds, index := c.snapshot().Holds()
		var first *catalog.Hold
		for _, h := range holds {
			if !h.Until.IsZero() && (first == nil || h.Until.Before(first.Until)) {
				first = h
			}
		}
		pause := idleInterval
		if first != nil {
			pause = c.now.until(first.Until)
		}
		if pause <= 0 {
			err := c.lift(ctx, first)
			if ctx.Err() != nil {
				return
			}
			pause, _ = retry.record(err, c.log, "cannot lift an expired hold, trying again")
		}
		if wait.SleepOrWake(ctx, max(pause, minPassInterval), index.Changed) != nil {
			return
		}
	}
}

func (c *holdClock) lift(ctx context.Context, h *catalog.Hold) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	_, err := c.applier.Apply(ctx, &command.LiftHold{Selection: h.Selection, Expired: h.ModifyIndex})
	return err
}
