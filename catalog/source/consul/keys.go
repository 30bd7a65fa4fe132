package consul

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/wait"
)

// Owners of keys.
const (
	OwnerConsul = "consul"
	OwnerMuster = "muster"
)

// KeyPrefix is a key prefix that is copied from its owner to the other side. Locks are not copied, because a lock on
// both sides could be held twice.
type KeyPrefix struct{ Prefix, Owner string }

// value is the copied part of a key.
type value struct {
	Value []byte
	Flags uint64
}

// planKeys returns the sorted keys to write and to delete so that have matches want.
func planKeys(want, have map[string]value) (write, remove []string) {
	for key, v := range want {
		if old, there := have[key]; !there || old.Flags != v.Flags || !bytes.Equal(old.Value, v.Value) {
			write = append(write, key)
		}
	}
	for key := range have {
		if _, there := want[key]; !there {
			remove = append(remove, key)
		}
	}
	slices.Sort(write)
	slices.Sort(remove)
	return write, remove
}

// keyCopier copies one prefix.
type keyCopier struct {
	KeyPrefix
	*musterSide
	api    *client.Client
	report func(error)

	lossGuard lossGuard // used only by run

	mu      sync.Mutex
	theirs  map[string]value // nil until Consul has answered
	resets  int              // how often Consul's index went backwards
	changed notify.Notifier
}

func (k *keyCopier) run(ctx context.Context) {
	var work sync.WaitGroup
	work.Go(func() { k.follow(ctx) })
	defer work.Wait()
	retry := wait.Backoff{Min: firstRetry, Max: lastRetry}
	for ctx.Err() == nil {
		k.mu.Lock()
		theirs, resets, changed := k.theirs, k.resets, k.changed.Changed()
		k.mu.Unlock()
		pairs, queryIndex := k.snapshot().Pairs(k.Prefix)
		if theirs != nil {
			held, err := k.copy(ctx, theirs, ourKeys(pairs), resets, time.Now())
			if ctx.Err() != nil {
				return
			}
			k.report(errors.Join(held, err))
			if err != nil {
				if wait.SleepOrWake(ctx, retry.Next(), changed) != nil {
					return
				}
				continue
			}
			retry.Reset()
		}
		pause := idleInterval
		if held := time.Until(k.lossGuard.until); held > 0 {
			pause = min(held, idleInterval)
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
		case <-queryIndex.Changed:
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

func ourKeys(pairs []*catalog.Pair) map[string]value {
	out := make(map[string]value, len(pairs))
	for _, p := range pairs {
		out[p.Key] = value{p.Value, p.Flags}
	}
	return out
}

// follow reads Consul's keys whenever they change.
func (k *keyCopier) follow(ctx context.Context) {
	index, past := uint64(0), uint64(0)
	retry := wait.Backoff{Min: firstRetry, Max: lastRetry}
	for ctx.Err() == nil {
		keys, at, err := readKeys(ctx, k.api, k.Prefix, past)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			past = 0 // do not block on the retry: the next change may be far off
			k.report(err)
			if wait.Sleep(ctx, retry.Next()) != nil {
				return
			}
			continue
		}
		k.mu.Lock()
		if at < index {
			k.resets++
		}
		k.theirs = keys
		k.changed.Notify()
		k.mu.Unlock()
		index, past = at, at
		retry.Reset()
	}
}

// readKeys blocks until the keys under prefix are newer than index, and returns them.
func readKeys(ctx context.Context, api *client.Client, prefix string, index uint64) (map[string]value, uint64, error) {
	body, at, err := api.Blocking(ctx, client.Read{Path: "/v1/kv/", Key: prefix, Query: map[string][]string{"recurse": {""}}, Whole: true}, index)
	if err != nil {
		return nil, 0, fmt.Errorf("keys below %q: %w", prefix, err)
	}
	var rows []struct {
		Key   string
		Value []byte
		Flags uint64
	}
	if body != nil {
		if err := json.Unmarshal(body, &rows); err != nil {
			return nil, 0, fmt.Errorf("keys below %q: %w", prefix, err)
		}
	}
	out := make(map[string]value, len(rows))
	for _, r := range rows {
		out[r.Key] = value{r.Value, r.Flags}
	}
	return out, at, nil
}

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

// Writes returns the first of prefixes that a command writes to, if any.
func Writes(c command.Command, prefixes []string) (prefix string, is bool) {
	if len(prefixes) == 0 {
		return "", false
	}
	in := func(key []byte, tree bool) {
		i := slices.IndexFunc(prefixes, func(p string) bool {
			return strings.HasPrefix(string(key), p) || tree && strings.HasPrefix(p, string(key))
		})
		if i >= 0 && !is {
			prefix, is = prefixes[i], true
		}
	}
	switch c := c.(type) {
	case *command.Once:
		return Writes(c.Command, prefixes)
	case *command.Batch:
		for _, sub := range c.Commands {
			if prefix, is := Writes(sub, prefixes); is {
				return prefix, true
			}
		}
	case *command.SetKey:
		in(c.Key, false)
	case *command.DeleteKey:
		in(c.Key, c.Tree)
	case *command.Txn:
		for _, op := range c.Ops {
			if op.KV != nil && (op.KV.Verb == "lock" || op.KV.Verb == "unlock" || op.KV.Verb == "set" || op.KV.Verb == "cas" || strings.HasPrefix(op.KV.Verb, "delete")) {
				in(op.KV.Key, op.KV.Verb == "delete-tree")
			}
		}
	}
	return prefix, is
}
