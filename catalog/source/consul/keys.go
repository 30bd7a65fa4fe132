package consul

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/client"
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
		pairs, mark := k.snapshot().Pairs(k.Prefix)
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
		case <-mark.Changed:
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
