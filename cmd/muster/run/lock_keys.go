package run

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

// Consul's clients mark the keys of their locks with these flags.
const (
	lockFlags      = 0x2ddccbc058a50c18
	semaphoreFlags = 0xe0f69a2baa414de0
	lockName       = ".lock"
)

// lock is a lock or a semaphore under a prefix, stored as Consul's clients store it.
//
// With a limit of 1, the holder acquires the key PREFIX/.lock. Otherwise that key lists the sessions that hold a slot,
// and each contender acquires PREFIX/SESSION to show that it is alive.
type lock struct {
	agent   *client.Client
	prefix  string
	limit   int
	session string
}

// lockDelayRetry is the wait between attempts while the lock is free but its lock delay has not passed.
const lockDelayRetry = time.Second

func (l *lock) key() string       { return path.Join(l.prefix, lockName) }
func (l *lock) contender() string { return path.Join(l.prefix, l.session) }

// read blocks until the lock's keys change after index, and returns them.
func (l *lock) read(ctx context.Context, index uint64) (pairs map[string]api.Pair, at uint64, err error) {
	read := client.Read{Path: "/v1/kv/", Key: l.key()}
	if l.limit > 1 {
		read.Key, read.Query = l.prefix+"/", url.Values{"recurse": {""}}
	}
	body, at, err := l.agent.Blocking(ctx, read, index)
	if err != nil || body == nil {
		return nil, at, err
	}
	var list []api.Pair
	if err := json.Unmarshal(body, &list); err != nil {
		return nil, 0, fmt.Errorf("read lock: %w", err)
	}
	pairs = make(map[string]api.Pair, len(list))
	for _, p := range list {
		pairs[p.Key] = p
	}
	return pairs, at, nil
}

// acquire waits for a free slot and takes it.
func (l *lock) acquire(ctx context.Context) error {
	if l.limit > 1 {
		ok, err := l.agent.AcquireKey(ctx, l.contender(), nil, semaphoreFlags, l.session)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("key %q cannot be acquired", l.contender())
		}
	}
	for index := uint64(0); ; {
		pairs, at, err := l.read(ctx, index)
		if err != nil {
			return err
		}
		taken, free, err := l.tryAcquire(ctx, pairs)
		if err != nil || taken {
			return err
		}
		if index = at; free { // the end of a lock delay does not wake a blocking query
			index = 0
			if err := console.Pause(ctx, lockDelayRetry); err != nil {
				return err
			}
		}
	}
}

// tryAcquire makes one attempt to take a slot. If it fails with free set, the lock delay is in the way.
func (l *lock) tryAcquire(ctx context.Context, pairs map[string]api.Pair) (taken, free bool, err error) {
	at, exists := pairs[l.key()]
	if l.limit == 1 {
		switch {
		case exists && at.Flags != lockFlags:
			return false, false, fmt.Errorf("key %q is not a lock for one holder", l.key())
		case at.Session == l.session:
			return true, true, nil
		case at.Session != "":
			return false, false, nil
		}
		taken, err = l.agent.AcquireKey(ctx, l.key(), nil, lockFlags, l.session)
		return taken, true, err
	}
	sem, err := l.liveHolders(pairs)
	if err != nil {
		return false, false, err
	}
	if len(sem.Holders) >= l.limit && !sem.Holders[l.session] {
		return false, false, nil
	}
	sem.Holders[l.session] = true
	taken, err = l.write(ctx, sem, at.ModifyIndex)
	return taken, false, err // a failed write lost a race, so the index has moved
}

// semaphore is the JSON value of a semaphore's key.
type semaphore struct {
	Limit   int
	Holders map[string]bool
}

// liveHolders decodes the semaphore and drops the holders whose session has ended.
func (l *lock) liveHolders(pairs map[string]api.Pair) (semaphore, error) {
	out := semaphore{Limit: l.limit, Holders: map[string]bool{}}
	at, exists := pairs[l.key()]
	if !exists {
		return out, nil
	}
	var was semaphore
	if at.Flags != semaphoreFlags || json.Unmarshal(at.Value, &was) != nil {
		return out, fmt.Errorf("key %q is not a lock for several holders", l.key())
	}
	if was.Limit != l.limit {
		return out, fmt.Errorf("key %q is a lock for %d, not for %d", l.key(), was.Limit, l.limit)
	}
	for session, holds := range was.Holders {
		if holds && pairs[path.Join(l.prefix, session)].Session == session {
			out.Holders[session] = true
		}
	}
	return out, nil
}

func (l *lock) write(ctx context.Context, p semaphore, index uint64) (bool, error) {
	text, err := json.Marshal(p)
	if err != nil {
		return false, fmt.Errorf("encode lock: %w", err)
	}
	return l.agent.SetKey(ctx, l.key(), text, semaphoreFlags, client.Write{CAS: true, Index: index})
}

// held reports whether this session still holds the lock.
func (l *lock) held(pairs map[string]api.Pair) bool {
	if l.limit == 1 {
		return pairs[l.key()].Session == l.session
	}
	p, err := l.liveHolders(pairs)
	return err == nil && p.Holders[l.session]
}

// release gives up the slot and deletes the keys that are no longer used.
func (l *lock) release(ctx context.Context) error {
	if l.limit == 1 {
		if _, err := l.agent.ReleaseKey(ctx, l.key(), nil, lockFlags, l.session); err != nil {
			return err
		}
		return l.deleteIfUnused(ctx)
	}
	for taken := true; taken; {
		pairs, _, err := l.read(ctx, 0)
		if err != nil {
			return err
		}
		p, err := l.liveHolders(pairs)
		if err != nil {
			return err
		}
		if taken = p.Holders[l.session]; taken {
			delete(p.Holders, l.session)
			if _, err := l.write(ctx, p, pairs[l.key()].ModifyIndex); err != nil {
				return err
			}
		}
	}
	if _, err := l.agent.DeleteKey(ctx, l.contender(), client.Write{}); err != nil {
		return err
	}
	return l.deleteIfUnused(ctx)
}

// deleteIfUnused deletes the lock's key if it has no holder and no contender. Check-and-set protects a new holder.
func (l *lock) deleteIfUnused(ctx context.Context) error {
	pairs, _, err := l.read(ctx, 0)
	if err != nil {
		return err
	}
	at, exists := pairs[l.key()]
	if !exists || at.Session != "" || l.limit > 1 && len(pairs) > 1 {
		return nil
	}
	_, err = l.agent.DeleteKey(ctx, l.key(), client.Write{CAS: true, Index: at.ModifyIndex})
	return err
}
