package leader

import (
	"context"
	"log/slog"
	"time"

	"muster/catalog/command"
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
	runner{log: c.log, failure: "cannot remove outdated DNS records, trying again"}.run(ctx, c.pass)
}

func (c *recordClock) pass(ctx context.Context) outcome {
	snap := c.snapshot()
	changes := []<-chan struct{}{snap.RecordsQueryIndex().Changed, snap.LineageChanged()}
	drop, pause := dueRecords(snap, c.now.read())

	out := outcome{next: time.Now().Add(pause), changes: changes, gap: minPassInterval}
	if drop != nil {
		out.err = c.drop(ctx, drop)
	}
	return out
}

// dueRecords returns the command that removes one batch of outdated records, or nil. It also returns how long to wait if
// nothing changes.
func dueRecords(snap *state.Snapshot, clock clockReading) (drop *command.DropRecords, pause time.Duration) {
	drop, nextEnd, more := snap.ExpiredRecords(clock.now)

	switch {
	case drop != nil && !clock.agreed:
		return nil, pendingInterval
	case more:
		return drop, clock.until(nextEnd)
	}
	return drop, idleInterval
}

func (c *recordClock) drop(ctx context.Context, over *command.DropRecords) error {
	_, err := applyOne(ctx, c.applier, over)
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
	runner{log: c.log, failure: "cannot continue the rollover of the DNSSEC keys, trying again"}.run(ctx, c.pass)
}

func (c *zoneKeyClock) pass(ctx context.Context) outcome {
	set, index := c.snapshot().ZoneKeys()
	step, pause := dueZoneKeys(set, c.now.read())

	out := outcome{next: time.Now().Add(pause), changes: []<-chan struct{}{index.Changed}}
	if step != nil {
		out.err = c.move(ctx, step)
	}
	return out
}

// dueZoneKeys returns the command for the next step of a rollover, or nil. It also returns how long to wait if nothing
// changes. set is nil if the zone has no keys.
func dueZoneKeys(set *zonekeys.Set, clock clockReading) (step *command.SetZoneKeys, pause time.Duration) {
	if set == nil || set.DueFirst().IsZero() {
		return nil, time.Hour
	}

	moved := set.Next(clock.now)
	if moved == set || !clock.agreed {
		return nil, clock.until(set.DueFirst())
	}
	return &command.SetZoneKeys{Keys: moved, Index: set.ModifyIndex}, minRetryDelay
}

func (c *zoneKeyClock) move(ctx context.Context, step *command.SetZoneKeys) error {
	res, err := applyOne(ctx, c.applier, step)
	if err == nil && res.OK {
		c.log.Info("DNSSEC rollover continues", "keys", step.Keys.String())
	}
	return err
}
