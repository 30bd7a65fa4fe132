package leader

import (
	"context"
	"log/slog"
	"time"

	"muster/catalog/command"
	"muster/catalog/state"
	"muster/catalog/zonekeys"
)

// zoneKeyClock moves the keys of the DNS zones on while this server leads. When is said by [zonekeys.Set.Next].
type zoneKeyClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	now      func() (now time.Time, known bool) // see [checkups.commonTime]
	log      *slog.Logger
}

// run keeps the time during one term, until ctx ends.
func (c *zoneKeyClock) run(ctx context.Context) {
	for failing := false; ; {
		snap := c.snapshot()
		set, mark := snap.ZoneKeys()
		now, known := c.now()
		pause := time.Hour
		if set != nil {
			if at := set.DueFirst(); !at.IsZero() {
				pause = min(pause, at.Sub(now))
			}
			if moved := set.Next(now); moved != set && !known {
				pause = waitPause // until the other servers have told what time it is
			} else if moved != set {
				err := c.move(ctx, set, moved)
				if ctx.Err() != nil {
					return
				}
				if err != nil && !failing {
					c.log.Warn("cannot continue the rollover of the DNSSEC keys, trying again", "error", err)
				}
				failing = err != nil
				pause = retryPause
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-mark.Changed:
		case <-time.After(pause):
		}
	}
}

func (c *zoneKeyClock) move(ctx context.Context, from, to *zonekeys.Set) error {
	ctx, cancel := context.WithTimeout(ctx, deedTime)
	defer cancel()
	res, err := c.applier.Apply(ctx, &command.SetZoneKeys{Keys: to, Index: from.ModifyIndex})
	if err == nil && res.OK {
		c.log.Info("DNSSEC rollover continues", "keys", to.String())
	}
	return err
}
