package catalog

import (
	"bytes"
	"slices"
)

// maxTombstones bounds how many deleted keys are remembered. Older tombstones are dropped, and the newest dropped one
// becomes a floor for the index of every prefix.
const maxTombstones = 8192

func applySetKey(t *tx, c *SetKey) (Result, error) {
	key := string(c.Key)
	switch {
	case key == "":
		return Result{}, Errorf(Invalid, "key is missing")
	case len(key) > MaxKeyBytes:
		return Result{}, Errorf(TooLarge, "key has %d bytes, the limit is %d", len(key), MaxKeyBytes)
	case len(c.Value) > MaxValueBytes:
		return Result{}, Errorf(TooLarge, "value of key %q has %d bytes, the limit is %d", key, len(c.Value), MaxValueBytes)
	}
	modes := 0
	for _, on := range []bool{c.CAS, c.Acquire != "", c.Release != ""} {
		if on {
			modes++
		}
	}
	switch {
	case modes > 1:
		return Result{}, Errorf(Invalid, "key %q: cas, acquire and release cannot be combined", key)
	case c.Acquire != "" && t.session(c.Acquire) == nil:
		return Result{}, Errorf(NotFound, "invalid session %q", c.Acquire)
	}
	p := &Pair{Key: key, Value: c.Value, Flags: c.Flags, CreateIndex: t.index, ModifyIndex: t.index}
	old := t.pair(key)
	if c.CAS && (old == nil) != (c.Index == 0) {
		return Result{}, nil
	}
	if old != nil {
		if c.CAS && old.ModifyIndex != c.Index {
			return Result{}, nil
		}
		p.CreateIndex, p.LockIndex, p.Session = old.CreateIndex, old.LockIndex, old.Session
	}
	if c.Acquire != "" && !t.acquireLock(p, c.Acquire) || c.Release != "" && !releaseLock(p, c.Release) {
		return Result{}, nil
	}
	if old == nil || !t.sameKey(old, p) {
		put(t, &t.keys, p)
	}
	return Result{OK: true}, nil
}

// sameKey reports whether a write changes nothing. Otherwise a watch whose handler writes the watched key would wake
// itself forever. Before level 1, every write is a change.
func (t *tx) sameKey(old, p *Pair) bool {
	return t.level >= 1 && bytes.Equal(old.Value, p.Value) && old.Flags == p.Flags && old.Session == p.Session
}

// acquireLock locks the pending row, unless another session holds the key or a lock delay is running.
func (t *tx) acquireLock(p *Pair, session string) bool {
	switch {
	case p.Session == session:
		return true
	case p.Session != "" || t.delay(p.Key) != nil:
		return false
	}
	p.Session = session
	p.LockIndex++
	return true
}

// releaseLock unlocks the pending row if the session holds it.
func releaseLock(p *Pair, session string) bool {
	if p.Session != session {
		return false
	}
	p.Session = ""
	return true
}

func applyDeleteKey(t *tx, c *DeleteKey) (Result, error) {
	key := string(c.Key)
	if c.Tree {
		for _, p := range slices.Collect(t.keys.rows(byID, pairsBelow(key))) {
			t.removeKey(p)
		}
		return Result{OK: true}, nil
	}
	p := t.pair(key)
	if p == nil {
		return Result{OK: true}, nil // the key is already gone, so the CAS index does not matter
	}
	if c.CAS && p.ModifyIndex != c.Index {
		return Result{}, nil
	}
	t.removeKey(p)
	return Result{OK: true}, nil
}

// removeKey deletes a key and leaves a tombstone with the index of the deletion.
func (t *tx) removeKey(p *Pair) {
	remove(t, &t.keys, p)
	put(t, &t.tombstones, &tombstone{Key: p.Key, Index: t.index})
	for t.tombstones.len() > maxTombstones {
		for oldest := range t.tombstones.rows(tombstonesByAge, nil) {
			remove(t, &t.tombstones, oldest)
			put(t, &t.versions, &version{Resource: resTombstoneFloor, Index: oldest.Index})
			break
		}
	}
}
