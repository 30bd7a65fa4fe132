package consul

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/parallel"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// keyCopier copies one prefix.
type keyCopier struct {
	keyPlanner
	*musterSide
	api    *client.Client
	own    ownServers
	log    *slog.Logger
	report func(error)

	witnessDenied time.Time // when Consul last refused the witness
}

func (k *keyCopier) run(ctx context.Context) {
	var theirs notify.Notifier
	var work sync.WaitGroup
	work.Go(func() { k.watch(ctx, &theirs) })
	defer work.Wait()
	retry := wait.Backoff{Min: firstRetry, Max: lastRetry}
	for ctx.Err() == nil {
		snap, changed := k.snapshot(), theirs.Changed()
		_, ours := snap.Pairs(k.Prefix)
		_, record := snap.Pair(recordKey(k.Prefix))
		held, err := k.round(ctx, time.Now())
		if ctx.Err() != nil {
			return
		}
		if problem := errors.Join(held, err); problem != nil {
			k.report(fmt.Errorf("keys below %q: %w", k.Prefix, problem))
		} else {
			k.report(nil)
		}
		if err != nil {
			if wait.Sleep(ctx, retry.Next()) != nil {
				return
			}
			continue
		}
		retry.Reset()
		pause := idleInterval
		if held := time.Until(k.lossGuard.until); held > 0 {
			pause = min(held, idleInterval)
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
		case <-ours.Changed:
		case <-record.Changed:
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// watch notifies when Consul's keys change, or cannot be read. Each round reads them itself, so that it sees the writes
// of the round before.
func (k *keyCopier) watch(ctx context.Context, changed *notify.Notifier) {
	read := client.Read{Path: kvRoute, Key: k.Prefix, Query: url.Values{"keys": {""}, "separator": {"/"}}}
	retry := wait.Backoff{Min: firstRetry, Max: lastRetry}
	for index := uint64(0); ctx.Err() == nil; {
		_, at, err := k.api.Blocking(ctx, read, index)
		if at != index {
			changed.Notify()
		}
		if index = at; err == nil { // after a failure it is 0, so the retry does not block
			retry.Reset()
		} else if wait.Sleep(ctx, retry.Next()) != nil {
			return
		}
	}
}

const kvRoute = "/v1/kv/"

// listedKey is a key as an agent lists it.
type listedKey struct {
	Key         keyName
	CreateIndex uint64
	value
}

// readKeys returns the keys under prefix.
func readKeys(ctx context.Context, api *client.Client, prefix string) (keySet, error) {
	var rows []listedKey
	at, err := readJSON(ctx, api, client.Read{Path: kvRoute, Key: prefix, Query: url.Values{"recurse": {""}}}, 0, &rows)
	if err != nil {
		return keySet{}, err
	}

	out := keySet{keys: make(map[string]value, len(rows)), index: at}
	for _, row := range rows {
		row.Key.garbled, err = isGarbled(ctx, api, row)
		if err != nil {
			return keySet{}, err
		}

		out.add(row.Key, row.value)
	}

	return out, nil
}

// replacement is what JSON has in place of a byte that is not UTF-8. A name may also really have this character.
const replacement = "\ufffd"

// isGarbled reports whether a key's real name differs from the listed one, because it is not UTF-8.
//
// An agent that was built with Go 1.26 escapes only the characters that replace a byte. With Go 1.27 it escapes none, so
// the list does not tell. A copy would then rename the key, or overwrite another one. But the listed name finds the same
// key again only if it is the real name.
func isGarbled(ctx context.Context, api *client.Client, row listedKey) (bool, error) {
	name := row.Key.text
	if row.Key.garbled || !strings.Contains(name, replacement) || redirected(name) {
		return row.Key.garbled, nil
	}

	var found []listedKey
	if _, err := readJSON(ctx, api, client.Read{Path: kvRoute, Key: name}, 0, &found); err != nil {
		return false, err
	}

	return len(found) == 0 || found[0].CreateIndex != row.CreateIndex, nil
}

// keyName is the name of a key in a list.
type keyName struct {
	text    string
	garbled bool // the real name is not UTF-8
}

// UnmarshalJSON takes an escaped U+FFFD for a replaced byte. No agent escapes a real one.
func (n *keyName) UnmarshalJSON(raw []byte) error {
	err := json.Unmarshal(raw, &n.text)
	n.garbled = strings.Count(n.text, replacement) > bytes.Count(raw, []byte(replacement))
	return err
}

func (s *keySet) add(name keyName, v value) {
	switch {
	case IsRecord(name.text):
	case name.garbled:
		s.garbled = append(s.garbled, namedValue{name.text, v})
	default:
		s.keys[name.text] = v
	}
}

// readJSON waits until a result is newer than index, decodes it and returns its index. A 404 leaves into unchanged. A
// result that ACLs have filtered is an error.
func readJSON[T any](ctx context.Context, api *client.Client, read client.Read, index uint64, into *T) (uint64, error) {
	read.Whole = true
	body, at, err := api.Blocking(ctx, read, index)
	if err != nil || len(body) == 0 {
		return at, err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return 0, fmt.Errorf("the answer of %s to %s cannot be read: %w", api.Addr(), read.Path, err)
	}
	return at, nil
}

// noSuchKey ends the name of a key that never exists.
const noSuchKey = "muster-no-such-key"

func ourKeys(snap *state.Snapshot, prefix string) keySet {
	pairs, _ := snap.Pairs(prefix)
	out := keySet{keys: make(map[string]value, len(pairs)), deleted: func(key string) bool {
		_, gone := snap.Pair(key) // a deleted key keeps the index of its deletion
		_, never := snap.Pair(noSuchKey)
		return gone.Index > never.Index
	}}
	for _, p := range pairs {
		if !IsRecord(p.Key) {
			out.add(keyName{p.Key, !utf8.ValidString(p.Key)}, value{p.Value, p.Flags, p.Session, p.ModifyIndex})
			out.index = max(out.index, p.ModifyIndex)
		}
	}
	return out
}

// round compares the sides and copies once. held explains what was left as it is.
func (k *keyCopier) round(ctx context.Context, now time.Time) (held, err error) {
	theirs, err := readKeys(ctx, k.api, k.Prefix)
	if err != nil {
		return nil, err
	}
	snap := k.snapshot()
	stored, index := loadRecord(snap, k.KeyPrefix)
	r := stored
	witness, err := k.readWitness(ctx, r.Lineage) // after the keys, so that it shows each restore that they show
	if err != nil {
		return nil, err
	}
	lost, err := k.consulLostData(ctx, theirs.index, r.consulIndex())
	if err != nil {
		return nil, err
	}

	if err := k.own.checkOtherSide(ctx, k.api); err != nil {
		return nil, err
	}

	if lost || witness != nil && witness.time < r.Witness {
		r = record{Owner: r.Owner, Lineage: r.Lineage, Phase: waiting}
	}
	owner, receiver, write := theirs, ourKeys(snap, k.Prefix), k.writeOurs
	if k.Owner == OwnerMuster {
		owner, receiver, write = receiver, owner, k.writeTheirs
	}
	p := k.plan(r, owner, receiver, now)
	adds := slices.ContainsFunc(p.write, func(key string) bool { return receiver.keys[key].ModifyIndex == 0 })
	if witness != nil && p.record.Phase == copying && (adds || p.record.Witness == 0) {
		if p.record.Witness, err = k.advanceWitness(ctx, witness, now); err != nil {
			return nil, err
		}
	}
	if p.record != stored {
		if res, err := k.raft.Apply(ctx, p.record.store(k.Prefix, index)); err != nil {
			return nil, fmt.Errorf("write %s: %w", recordKey(k.Prefix), err)
		} else if !res.OK {
			return k.round(ctx, now) // the operator has just confirmed
		}
	}
	if p.record.Phase == copying && r.Phase != copying || r.Confirmed {
		k.log.Info("copying keys", "prefix", k.Prefix, "from", k.Owner, "confirmed", r.Confirmed, "writes", len(p.write), "deletes", len(p.remove))
	} else if len(p.remove) > 0 {
		k.log.Info("deleting copies of deleted keys", "in", k.receiver(), "keys", len(p.remove), "first", p.remove[0])
	}
	if q := p.record.Question; q != "" {
		held = fmt.Errorf("%s. Make both sides equal, or let %s win: muster consul confirm -owner %[2]s %q", q, k.Owner, k.Prefix)
	}
	if len(p.locked) > 0 {
		held = errors.Join(held, fmt.Errorf("sessions in %s hold %s, which the sync leaves alone. Move their programs to %s", k.receiver(), someOf(p.locked), k.Owner))
	}
	if n := len(owner.garbled); n > 0 {
		held = errors.Join(held, fmt.Errorf("names that are not UTF-8 are not copied, and %s has %d, such as %q. Rename these keys", k.Owner, n, owner.garbled[0].name))
	}
	return held, write(ctx, &p, owner, receiver)
}

// consulLostData reports whether Consul was restored or rebuilt since its keys reached an index. The index of a prefix
// also drops when Consul forgets deleted keys. That of a missing key covers all keys, and does not.
func (k *keyCopier) consulLostData(ctx context.Context, now, reached uint64) (bool, error) {
	if now >= reached {
		return false, nil
	}
	_, all, err := k.api.Blocking(ctx, client.Read{Path: kvRoute, Key: k.Prefix + noSuchKey}, 0)
	return all < reached, err
}

// Every write names the index that the receiver's key had in the plan. Locking a key changes that index.

func errChanged(key string) error {
	return fmt.Errorf("key %q was changed by somebody else during the copy, or the token may not read it", key)
}

func (k *keyCopier) writeTheirs(ctx context.Context, p *keyPlan, owner, receiver keySet) error {
	each := func(keys []string, do func(string, client.Write) (bool, error)) error {
		return summarize(parallel.Map(len(keys), writers, func(i int) error {
			done, err := do(keys[i], client.Write{CAS: true, Index: receiver.keys[keys[i]].ModifyIndex})
			if err == nil && !done {
				return errChanged(keys[i])
			}
			return err
		}))
	}
	err := each(p.write, func(key string, w client.Write) (bool, error) {
		if redirected(key) {
			return k.transact(ctx, txnKey{"cas", key, owner.keys[key].Value, owner.keys[key].Flags, w.Index})
		}
		return k.api.SetKey(ctx, key, owner.keys[key].Value, owner.keys[key].Flags, w)
	})
	if err != nil {
		return err
	}
	return each(p.remove, func(key string, w client.Write) (bool, error) {
		if redirected(key) {
			return k.transact(ctx, txnKey{Verb: "delete-cas", Key: key, Index: w.Index})
		}
		return k.api.DeleteKey(ctx, key, w)
	})
}

// redirected reports whether Consul answers a key's URL with a redirect to another key, as for a//b and a/../b. Only a
// transaction reaches such a key. Other keys do not use one, because it holds smaller values.
func redirected(key string) bool {
	return path.Clean(kvRoute+key) != strings.TrimSuffix(kvRoute+key, "/")
}

// txnKey is an operation on a key in /v1/txn.
type txnKey struct {
	Verb, Key    string
	Value        []byte
	Flags, Index uint64
}

// transact runs one operation in Consul. A condition that does not hold is an error.
func (k *keyCopier) transact(ctx context.Context, op txnKey) (bool, error) {
	if err := k.api.Submit(ctx, "/v1/txn", []struct{ KV txnKey }{{op}}); err != nil {
		return false, fmt.Errorf("key %q: %w", op.Key, err)
	}
	return true, nil
}

// maxKeyBatch bounds the bytes of keys and values in one log entry.
const maxKeyBatch = 256 << 10

func (k *keyCopier) writeOurs(ctx context.Context, p *keyPlan, owner, receiver keySet) error {
	var errs []error
	for keys := slices.Concat(p.write, p.remove); len(keys) > 0; {
		batch, size := &command.Batch{}, 0
		for _, key := range keys[:min(len(keys), batchSize)] {
			v, write := owner.keys[key]
			if size += len(key) + len(v.Value); size > maxKeyBatch && len(batch.Commands) > 0 {
				break
			}
			if index := receiver.keys[key].ModifyIndex; write {
				batch.Commands = append(batch.Commands, &command.SetKey{Key: []byte(key), Value: v.Value, Flags: v.Flags, CAS: true, Index: index})
			} else {
				batch.Commands = append(batch.Commands, &command.DeleteKey{Key: []byte(key), CAS: true, Index: index})
			}
		}
		res, err := k.raft.Apply(ctx, batch)
		if err != nil {
			return err
		}
		for i, out := range res.Batch {
			if errs = append(errs, out.Err); out.Err == nil && !out.OK {
				errs = append(errs, errChanged(keys[i]))
			}
		}
		keys = keys[len(batch.Commands):]
	}
	return summarize(errs)
}

// writesBelow returns the first of prefixes that a command writes to, if any.
func writesBelow(c command.Command, prefixes []string) (prefix string, is bool) {
	if len(prefixes) == 0 {
		return "", false
	}
	in := func(key []byte, tree bool) {
		if IsRecord(string(key)) {
			return
		}
		i := slices.IndexFunc(prefixes, func(p string) bool {
			return strings.HasPrefix(string(key), p) || tree && strings.HasPrefix(p, string(key))
		})
		if i >= 0 && !is {
			prefix, is = prefixes[i], true
		}
	}
	switch c := c.(type) {
	case *command.Once:
		return writesBelow(c.Command, prefixes)
	case *command.Batch:
		for _, sub := range c.Commands {
			if prefix, is := writesBelow(sub, prefixes); is {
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
