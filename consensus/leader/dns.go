package leader

import (
	"context"
	"log/slog"
	"time"

	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/catalog/zonekeys"
)

// recordClock removes dynamic DNS records that were not refreshed within their lifetime.
type recordClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger
}

// run works for one term, until ctx ends.
func (c *recordClock) run(ctx context.Context) {
	for retry := (retrier{}); ; {
		snap := c.snapshot()
		queryIndex := snap.RecordsQueryIndex()
		lineage := snap.LineageChanged()
		over, at, ok := snap.ExpiredRecords(time.Now())
		next := time.Now().Add(idleInterval)
		if ok {
			next = earlier(next, at)
		}
		if over != nil {
			err := c.drop(ctx, over)
			if ctx.Err() != nil {
				return
			}
			if delay, failed := retry.record(err, c.log, "cannot remove outdated DNS records, trying again"); failed {
				next = time.Now().Add(delay)
			}
		}
		if wait.Sleep(ctx, minPassInterval) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-queryIndex.Changed:
		case <-lineage:
		case <-time.After(time.Until(next)):
		}
	}
}

func (c *recordClock) drop(ctx context.Context, over *command.DropRecords) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	_, err := c.applier.Apply(ctx, over)
	if err == nil {
		c.log.Debug("removed DNS records that were not written again in time", "records", len(over.Records))
	}
	return err
}

// zoneKeyClock advances the DNSSEC key rollover while this server leads. [zonekeys.Set.Next] decides when.
type zoneKeyClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	now      func() (now time.Time, known bool) // see [healthMonitor.commonTime]
	log      *slog.Logger
}

// run works for one term, until ctx ends.
func (c *zoneKeyClock) run(ctx context.Context) {
	for retry := (retrier{}); ; {
		snap := c.snapshot()
		set, queryIndex := snap.ZoneKeys()
		now, known := c.now()
		pause := time.Hour
		if set != nil {
			if at := set.DueFirst(); !at.IsZero() {
				pause = min(pause, at.Sub(now))
			}
			if moved := set.Next(now); moved != set && !known {
				pause = pendingInterval // until a majority of servers has reported its time
			} else if moved != set {
				err := c.move(ctx, set, moved)
				if ctx.Err() != nil {
					return
				}
				delay, _ := retry.record(err, c.log, "cannot continue the rollover of the DNSSEC keys, trying again")
				pause = max(delay, minRetryDelay)
			}
		}
		if wait.SleepOrWake(ctx, pause, queryIndex.Changed) != nil {
			return
		}
	}
}

func (c *zoneKeyClock) move(ctx context.Context, from, to *zonekeys.Set) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	res, err := c.applier.Apply(ctx, &command.SetZoneKeys{Keys: to, Index: from.ModifyIndex})
	if err == nil && res.OK {
		c.log.Info("DNSSEC rollover continues", "keys", to.String())
	}
	return err
}
