package consul

import (
	"context"
	"fmt"
	"time"

	"muster/catalog/client"
	"muster/catalog/command"
)

// copy makes the other side's keys match the owner's. held explains why deletions were withheld.
func (k *keyCopier) copy(ctx context.Context, theirs, ours map[string]value, resets int, now time.Time) (held, err error) {
	want, have := theirs, ours
	if k.Owner == OwnerMuster {
		want, have, resets = ours, theirs, 0
	}
	write, remove := planKeys(want, have)
	if held = k.holds(len(want), len(have), len(remove), resets, now); held != nil {
		remove = nil
	}
	if k.Owner == OwnerConsul {
		return held, k.writeOurs(ctx, want, write, remove)
	}
	return held, k.writeTheirs(ctx, want, write, remove)
}

// holds returns why deletions must wait, or nil. Unlike services, lost keys are not rewritten automatically. So if the
// owner has no keys at all, more than fewRows copies stay indefinitely: the owner may be new or may have lost its data.
func (k *keyCopier) holds(owned, copies, lost, resets int, now time.Time) error {
	suspect := k.lossGuard.holds(lost, copies, resets, now)
	switch {
	case owned == 0 && lost > fewRows:
		return fmt.Errorf("%s owns the keys below %q and has none: the %d copies stay. To remove them, delete them on the other side", k.Owner, k.Prefix, lost)
	case suspect && lost > 0:
		return fmt.Errorf("%d of %d keys below %q are missing at once at %s: they are kept until %s", lost, copies, k.Prefix, k.Owner, k.lossGuard.until.UTC().Format(time.DateTime+"Z"))
	}
	return nil
}

func (k *keyCopier) writeTheirs(ctx context.Context, values map[string]value, write, remove []string) error {
	err := summarize(parallel(len(write), func(i int) error {
		v := values[write[i]]
		_, err := k.api.SetKey(ctx, write[i], v.Value, v.Flags, client.Write{})
		return err
	}))
	if err != nil {
		return err
	}
	return summarize(parallel(len(remove), func(i int) error {
		_, err := k.api.DeleteKey(ctx, remove[i], client.Write{})
		return err
	}))
}

// maxKeyBatch bounds the bytes of values in one log entry.
const maxKeyBatch = 256 << 10

func (k *keyCopier) writeOurs(ctx context.Context, theirs map[string]value, write, remove []string) error {
	batch, size := &command.Batch{}, 0
	var errs []error
	flush := func() error {
		if len(batch.Commands) == 0 {
			return nil
		}
		res, err := k.raft.Apply(ctx, batch)
		for _, out := range res.Batch {
			errs = append(errs, out.Err)
		}
		batch, size = &command.Batch{}, 0
		return err
	}
	add := func(c command.Command, bytes int) error {
		if size > 0 && size+bytes > maxKeyBatch || len(batch.Commands) == batchSize {
			if err := flush(); err != nil {
				return err
			}
		}
		batch.Commands, size = append(batch.Commands, c), size+bytes
		return nil
	}
	for _, key := range write {
		v := theirs[key]
		if err := add(&command.SetKey{Key: []byte(key), Value: v.Value, Flags: v.Flags}, len(v.Value)); err != nil {
			return err
		}
	}
	for _, key := range remove {
		if err := add(&command.DeleteKey{Key: []byte(key)}, len(key)); err != nil {
			return err
		}
	}
	if err := flush(); err != nil {
		return err
	}
	return summarize(errs)
}
