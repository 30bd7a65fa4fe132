package run

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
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
//
// The key's flags and value say for how many holders it is. That binds other callers only while somebody holds it. A
// holder ends its command when the key no longer names it, so a caller replaces or deletes only the version that it has read.
type lock struct {
	agent   *client.Client
	prefix  string
	limit   int
	session string
	wasHeld bool // this session has had the lock
}

// lockDelayRetry is the wait between attempts while the lock is free but its lock delay has not passed.
const lockDelayRetry = time.Second

func (l *lock) key() string       { return path.Join(l.prefix, lockName) }
func (l *lock) contender() string { return path.Join(l.prefix, l.session) }

// read blocks until the lock's keys change after index, and returns them.
func (l *lock) read(ctx context.Context, index uint64) (pairs map[string]api.Pair, at uint64, err error) {
	read := client.Read{Path: "/v1/kv/", Key: l.key()}
	if l.limit > 1 {
		read.Key, _ = path.Split(l.key()) // the keys of the prefix "./jobs" are below "jobs/"
		read.Query = url.Values{"recurse": {""}}
	}
	return l.readPairs(ctx, read, index)
}

// readPairs returns the result of a blocking read, by key.
func (l *lock) readPairs(ctx context.Context, read client.Read, index uint64) (pairs map[string]api.Pair, at uint64, err error) {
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

// outcome is the result of one attempt to take the lock.
type outcome int

const (
	occupied  outcome = iota // others hold all slots
	delayed                  // the lock is free, but its lock delay has not passed
	overtaken                // another caller has changed the key since it was read
	taken
)

// acquire waits for a free slot and takes it. A timeout over 0 limits only the wait for other holders, so even the
// shortest one gets a lock that is free.
func (l *lock) acquire(ctx context.Context, timeout time.Duration) error {
	waiting := ctx
	if timeout > 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeoutCause(ctx, timeout, errNotLocked)
		defer cancel()
	}

	if l.limit > 1 {
		ok, err := l.agent.AcquireKey(ctx, l.contender(), nil, semaphoreFlags, l.session)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("key %q cannot be acquired", l.contender())
		}
	}

	for {
		pairs, index, err := l.read(ctx, 0)
		if err != nil {
			return err
		}
		result, err := l.tryAcquire(ctx, pairs)
		if err != nil {
			return err
		}

		switch result {
		case taken:
			l.wasHeld = true
			return nil
		case overtaken:
			continue
		case delayed: // the end of a lock delay does not wake a blocking query
			err = wait.Sleep(waiting, wait.Jitter(lockDelayRetry))
		case occupied:
			_, _, err = l.read(waiting, index)
		}
		if err != nil {
			return cmp.Or(context.Cause(waiting), err)
		}
	}
}

// tryAcquire makes one attempt to take a slot.
func (l *lock) tryAcquire(ctx context.Context, pairs map[string]api.Pair) (outcome, error) {
	key, exists := pairs[l.key()]
	if exists {
		if mismatch := l.checkKind(key); mismatch != nil {
			return l.takeOver(ctx, key, mismatch)
		}
	}
	if l.limit == 1 {
		return l.takeKey(ctx, key)
	}

	sem, err := l.liveHolders(pairs)
	if err != nil {
		return occupied, err
	}
	if len(sem.Holders) >= l.limit && !sem.Holders[l.session] {
		return occupied, nil
	}

	sem.Holders[l.session] = true
	return takenIf(l.write(ctx, sem, key.ModifyIndex))
}

// takenIf turns the result of a conditional write into an outcome.
func takenIf(written bool, err error) (outcome, error) {
	if written {
		return taken, err
	}
	return overtaken, err
}

// takeKey makes this session the only holder. key is the lock's key as it was read, or zero if it did not exist.
func (l *lock) takeKey(ctx context.Context, key api.Pair) (outcome, error) {
	if key.Session != "" && key.Session != l.session {
		return occupied, nil
	}

	ok, err := l.agent.AcquireKeyAt(ctx, l.key(), key.ModifyIndex, lockFlags, l.session)
	if refused, is := errors.AsType[*client.Error](err); is && refused.Status == http.StatusForbidden {
		// http_config.block_endpoints may list transactions. The plain write is as safe among callers with the same -n.
		ok, err = l.agent.AcquireKey(ctx, l.key(), nil, lockFlags, l.session)
	}

	switch {
	case errors.Is(err, client.ErrKeyChanged):
		return overtaken, nil
	case ok:
		return taken, nil
	}
	return delayed, err
}

// takeOver replaces a lock for another number of holders, such as one that a killed holder has left. It returns
// mismatch if the key is in use.
func (l *lock) takeOver(ctx context.Context, key api.Pair, mismatch error) (outcome, error) {
	unused, err := l.isUnused(ctx, key)
	if err != nil || !unused {
		return occupied, errors.Join(mismatch, err)
	}
	if l.limit == 1 {
		return l.takeKey(ctx, key)
	}

	sem := semaphore{Limit: l.limit, Holders: map[string]bool{l.session: true}}
	if key.Flags == semaphoreFlags {
		return takenIf(l.write(ctx, sem, key.ModifyIndex))
	}

	// The command of a holder that has lost its session may still be stopping. Only acquiring the key waits for the lock
	// delay, which covers that time. The release then turns the key into a semaphore.
	if result, err := l.takeKey(ctx, key); result != taken {
		return result, err
	}
	text, err := json.Marshal(sem)
	if err != nil {
		return occupied, fmt.Errorf("encode lock: %w", err)
	}
	return takenIf(l.agent.ReleaseKey(ctx, l.key(), text, semaphoreFlags, l.session))
}

// checkKind returns an error unless key is a lock for as many holders as this one.
func (l *lock) checkKind(key api.Pair) error {
	sem, isSemaphore := semaphoreIn(key)
	switch {
	case l.limit == 1 && key.Flags == lockFlags:
		return nil
	case l.limit == 1:
		return fmt.Errorf("key %q is not a lock for one holder: use the -n of its holders, or another prefix", l.key())
	case !isSemaphore:
		return fmt.Errorf("key %q is not a lock for several holders: leave out -n, or use another prefix", l.key())
	case sem.Limit != l.limit:
		return fmt.Errorf("key %q is a lock for %d, not for %d", l.key(), sem.Limit, l.limit)
	}
	return nil
}

// isUnused reports whether key is a lock of either kind that nobody holds. Any other key is somebody's data.
func (l *lock) isUnused(ctx context.Context, key api.Pair) (bool, error) {
	if key.Session != "" {
		return false, nil
	}
	sem, isSemaphore := semaphoreIn(key)
	if !isSemaphore {
		return key.Flags == lockFlags, nil
	}

	// A list leaves out what the token may not read, and those holders would seem dead. The read of one key fails instead.
	for session := range sem.Holders {
		name := path.Join(l.prefix, session)
		pairs, _, err := l.readPairs(ctx, client.Read{Path: "/v1/kv/", Key: name, Query: url.Values{"consistent": {""}}}, 0)
		if err != nil || pairs[name].Session == session {
			return false, err
		}
	}
	return true, nil
}

// semaphore is the JSON value of a semaphore's key.
type semaphore struct {
	Limit   int
	Holders map[string]bool
}

// semaphoreIn decodes the value of a key. ok is false if the key is no semaphore.
func semaphoreIn(key api.Pair) (sem semaphore, ok bool) {
	ok = key.Flags == semaphoreFlags && json.Unmarshal(key.Value, &sem) == nil
	return sem, ok
}

// liveHolders decodes the semaphore and drops the holders whose session has ended.
func (l *lock) liveHolders(pairs map[string]api.Pair) (semaphore, error) {
	out := semaphore{Limit: l.limit, Holders: map[string]bool{}}
	at, exists := pairs[l.key()]
	if !exists {
		return out, nil
	}
	if err := l.checkKind(at); err != nil {
		return out, err
	}

	was, _ := semaphoreIn(at)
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

// release gives up the slot. The last holder deletes the lock's key. A caller that never had the lock deletes nothing.
//
// It also runs after a failed attempt, because a write whose answer was lost may have taken the slot.
func (l *lock) release(ctx context.Context) error {
	var err error
	if l.limit == 1 {
		_, err = l.agent.ReleaseKey(ctx, l.key(), nil, lockFlags, l.session)
	} else {
		err = l.leaveSemaphore(ctx)
	}

	if err != nil || !l.wasHeld {
		return err
	}
	return l.deleteIfUnused(ctx)
}

// leaveSemaphore takes this session off the list of holders, and deletes its own key.
func (l *lock) leaveSemaphore(ctx context.Context) error {
	for {
		pairs, _, err := l.read(ctx, 0)
		if err != nil {
			return err
		}
		sem, mismatch := l.liveHolders(pairs)
		if mismatch != nil || !sem.Holders[l.session] {
			break
		}

		delete(sem.Holders, l.session)
		if _, err := l.write(ctx, sem, pairs[l.key()].ModifyIndex); err != nil {
			return err
		}
	}

	_, err := l.agent.DeleteKey(ctx, l.contender(), client.Write{})
	return err
}

// deleteIfUnused deletes the lock's key if it has no holder. Check-and-set protects a new holder.
func (l *lock) deleteIfUnused(ctx context.Context) error {
	pairs, _, err := l.read(ctx, 0)
	if err != nil {
		return err
	}

	key := pairs[l.key()]
	if unused, err := l.isUnused(ctx, key); !unused {
		return err
	}

	_, err = l.agent.DeleteKey(ctx, l.key(), client.Write{CAS: true, Index: key.ModifyIndex})
	return err
}
