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
	now      CommonTime
	log      *slog.Logger
}

// run works for one term, until ctx ends.
func (c *recordClock) run(ctx context.Context) {
	for retry := (retrier{}); ; {
		snap := c.snapshot()
		queryIndex := snap.RecordsQueryIndex()
		lineage := snap.LineageChanged()
		now, agreed := c.now.read()
		over, at, ok := snap.ExpiredRecords(now)
		next := time.Now().Add(idleInterval)
		switch {
		case over != nil && !agreed:
			next = time.Now().Add(pendingInterval)
		case ok:
			next = time.Now().Add(c.now.until(at))
		}
		if over != nil && agreed {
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
	now      CommonTime
	log      *slog.Logger
}

// run works for one term, until ctx ends.
func (c *zoneKeyClock) run(ctx context.Context) {
	for retry := (retrier{}); ; {
		snap := c.snapshot()
		set, queryIndex := snap.ZoneKeys()
		now, agreed := c.now.read()
		pause := time.Hour
		if set != nil {
			if at := set.DueFirst(); !at.IsZero() {
				pause = c.now.until(at)
			}
			if moved := set.Next(now); moved != set && !agreed {
				pause = pendingInterval // until a majority of servers agrees with this clock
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
