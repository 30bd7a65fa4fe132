package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

func applySetKey(t *tx, c *command.SetKey) (command.Result, error) {
	key := string(c.Key)
	switch {
	case key == "":
		return command.Result{}, catalog.Errorf(catalog.Invalid, "key is missing")
	case len(key) > catalog.MaxKeyBytes:
		return command.Result{}, catalog.Errorf(catalog.TooLarge, "key has %d bytes, the limit is %d", len(key), catalog.MaxKeyBytes)
	case len(c.Value) > catalog.MaxValueBytes:
		return command.Result{}, catalog.Errorf(catalog.TooLarge, "value of key %q has %d bytes, the limit is %d", key, len(c.Value), catalog.MaxValueBytes)
	}
	modes := 0
	for _, on := range []bool{c.CAS, c.Acquire != "", c.Release != ""} {
		if on {
			modes++
		}
	}
	switch {
	case modes > 1:
		return command.Result{}, catalog.Errorf(catalog.Invalid, "key %q: cas, acquire and release cannot be combined", key)
	case c.Acquire != "" && t.session(c.Acquire) == nil:
		return command.Result{}, catalog.Errorf(catalog.NotFound, "invalid session %q", c.Acquire)
	}
	p := &catalog.Pair{Key: key, Value: c.Value, Flags: c.Flags, CreateIndex: t.index, ModifyIndex: t.index}
	old := t.pair(key)
	if c.CAS && (old == nil) != (c.Index == 0) {
		return command.Result{}, nil
	}
	if old != nil {
		if c.CAS && old.ModifyIndex != c.Index {
			return command.Result{}, nil
		}
		p.CreateIndex, p.LockIndex, p.Session = old.CreateIndex, old.LockIndex, old.Session
	}
	if c.Acquire != "" && !t.acquireLock(p, c.Acquire) || c.Release != "" && !releaseLock(p, c.Release) {
		return command.Result{}, nil
	}
	if old == nil || !t.sameKey(old, p) {
		put(t, &t.keys, p)
		t.noteLock(cmp.Or(c.Acquire, c.Release))
	}
	return command.Result{OK: true}, nil
}

// sameKey reports whether a write changes nothing. Otherwise a watch whose handler writes the watched key would wake
// itself forever. Before level 1, every write is a change.
func (t *tx) sameKey(old, p *catalog.Pair) bool {
	return t.level >= 1 && bytes.Equal(old.Value, p.Value) && old.Flags == p.Flags && old.Session == p.Session
}

// acquireLock locks the pending row, unless another session holds the key or a lock delay is running.
func (t *tx) acquireLock(p *catalog.Pair, session string) bool {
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
func releaseLock(p *catalog.Pair, session string) bool {
	if p.Session != session {
		return false
	}
	p.Session = ""
	return true
}

func applyDeleteKey(t *tx, c *command.DeleteKey) (command.Result, error) {
	key := string(c.Key)
	if c.Tree {
		for _, p := range slices.Collect(t.keys.rows(byID, pairsBelow(key))) {
			t.removeKey(p)
		}
		return command.Result{OK: true}, nil
	}
	p := t.pair(key)
	if p == nil {
		return command.Result{OK: true}, nil // the key is already gone, so the CAS index does not matter
	}
	if c.CAS && p.ModifyIndex != c.Index {
		return command.Result{}, nil
	}
	t.removeKey(p)
	return command.Result{OK: true}, nil
}

// removeKey deletes a key and leaves a tombstone with the index of the deletion.
func (t *tx) removeKey(p *catalog.Pair) {
	remove(t, &t.keys, p)
	t.noteLock(p.Session)
	put(t, &t.tombstones, &tombstone{Key: p.Key, Index: t.index})
	t.trimTombstones()
}

// Pair returns a key's pair, or nil. A deleted key keeps the index of its deletion.
func (s *Snapshot) Pair(key string) (*catalog.Pair, QueryIndex) {
	m := QueryIndex{Index: 1, Changed: s.watch(watchPair(key))}
	p := tablesOf(s).pair(key)
	if p != nil {
		m.Index = max(p.ModifyIndex, s.versionIndex(resRestored))
		return ifVisible(s, p), m
	}
	if g := tablesOf(s).tombstone(key); g != nil {
		m.Index = g.Index
	}
	m.Index = max(m.Index, s.floorOfKey(key))
	return nil, m
}

// Pairs returns every pair whose key starts with prefix, sorted by key.
func (s *Snapshot) Pairs(prefix string) ([]*catalog.Pair, QueryIndex) {
	m := QueryIndex{Index: max(1, s.floorOfPrefix(prefix)), Changed: s.watch(watchPairs(prefix))}
	var out []*catalog.Pair
	for p := range tablesOf(s).keys.rows(byID, pairsBelow(prefix)) {
		m.Index = max(m.Index, p.ModifyIndex)
		if !hidden(s, p) {
			out = append(out, p)
		}
	}
	for g := range tablesOf(s).tombstones.rows(byID, tombstonesBelow(prefix)) {
		m.Index = max(m.Index, g.Index)
	}
	return out, m
}

// Keys returns the sorted keys that start with prefix. With a separator, each key is cut after its first separator past
// the prefix, and duplicates are dropped.
func (s *Snapshot) Keys(prefix, separator string) ([]string, QueryIndex) {
	pairs, m := s.Pairs(prefix)
	var out []string
	for _, p := range pairs {
		key := p.Key
		if separator != "" {
			if i := strings.Index(key[len(prefix):], separator); i >= 0 {
				key = key[:len(prefix)+i+len(separator)]
			}
		}
		if len(out) == 0 || out[len(out)-1] != key {
			out = append(out, key)
		}
	}
	return out, m
}

func applyCreateSession(t *tx, c *command.CreateSession) (command.Result, error) {
	s := c.Session
	if err := s.Validate(); err != nil {
		return command.Result{}, err
	}
	node := t.node(s.Node)
	switch {
	case node == nil:
		return command.Result{}, catalog.Errorf(catalog.NotFound, "Missing node registration")
	case t.session(s.ID) != nil:
		return command.Result{}, catalog.Errorf(catalog.Conflict, "there is a session with id %q already", s.ID)
	}
	for _, id := range checksNeededBy(&s) {
		switch k := t.check(s.Node, id); {
		case k == nil:
			return command.Result{}, catalog.Errorf(catalog.NotFound, "Missing check '%s' registration", id)
		case health.Confirmed(k):
			return command.Result{}, catalog.Errorf(catalog.Conflict, "Check '%s' is in critical state", id)
		}
	}
	s.Node = strings.Clone(node.Name)
	s.CreateIndex = t.index
	s.ModifyIndex = t.index
	put(t, &t.sessions, &s)
	t.touch(resSessions, resSession(s.ID), resSessionsOn(s.Node))
	return command.Result{OK: true}, nil
}

func applyDestroySession(t *tx, c *command.DestroySession) (command.Result, error) {
	if s := t.session(c.ID); s != nil {
		t.endSession(s)
	}
	return command.Result{OK: true}, nil
}

func applyEndDelays(t *tx, c *command.EndDelays) (command.Result, error) {
	for _, of := range c.Delays {
		if d := t.delay(string(of.Key)); d != nil && d.Index == of.Index {
			remove(t, &t.delays, d)
		}
	}
	return command.Result{OK: true}, nil
}

// endSession removes a session and releases or deletes its keys.
func (t *tx) endSession(s *catalog.Session) {
	for _, p := range slices.Collect(t.keys.rows(pairsBySession, pairsHeldBy(s.ID))) {
		if s.LockDelay > 0 {
			put(t, &t.delays, &catalog.LockDelay{Key: p.Key, Delay: s.LockDelay, Index: t.index})
		}
		if s.Behavior == catalog.DeleteKeys {
			t.removeKey(p)
			continue
		}
		free := *p
		free.Session, free.ModifyIndex = "", t.index
		put(t, &t.keys, &free)
	}
	t.noteTagRulesOn(s.Node)
	t.removeQueriesOf(s.ID)
	remove(t, &t.sessions, s)
	t.touch(resSessions)
	t.dropResource(resSession(s.ID), resSessionGone)
	if t.sessions.first(sessionsByNode, sessionsOn(s.Node)) == nil {
		t.dropResource(resSessionsOn(s.Node), resSessionGone)
	} else {
		t.touch(resSessionsOn(s.Node))
	}
}

// endSessionsOn ends the sessions of a node that is being removed.
func (t *tx) endSessionsOn(node string) {
	for _, s := range slices.Collect(t.sessions.rows(sessionsByNode, sessionsOn(node))) {
		t.endSession(s)
	}
}

// endSessionsOfFailed ends the sessions that depend on a check whose failure is confirmed. From level 1 on, serfHealth
// is exempt, so that an agent can restart without losing its locks. The leader ends those sessions by command after a
// grace period.
func (t *tx) endSessionsOfFailed(c *catalog.Check) {
	if health.Confirmed(c) && (c.ID != catalog.SerfHealth || t.level < 1) {
		t.endSessionsWith(c)
	}
}

// endSessionsWith ends the sessions that depend on a check.
func (t *tx) endSessionsWith(c *catalog.Check) {
	for _, need := range slices.Collect(t.sessionNeeds.rows(byID, needsOfCheck(c.Node, c.ID))) {
		t.endSession(t.session(need.session))
	}
}

// removeCheck deletes a check. The caller touches the affected resources.
func (t *tx) removeCheck(c *catalog.Check) {
	remove(t, &t.checks, c)
	t.noteHealth(c)
	t.removeObservationsOf(c)
	t.endSessionsWith(c)
}

// LockedPairs returns the pairs below a prefix that a session holds, sorted by key. Other keys cost it nothing. The price
// is that its index is that of the whole state, so a blocking query may return although no lock has changed.
func (s *Snapshot) LockedPairs(prefix string) ([]*catalog.Pair, QueryIndex) {
	index := QueryIndex{Index: max(1, s.Index), Changed: s.watch(watchPairs(prefix))}
	if s.committing {
		index.Index++ // the rows are ahead of s.Index, and a watcher that they have woken must not wait again
	}

	var locked []*catalog.Pair
	for p := range tablesOf(s).keys.rows(pairsBySession, nil) {
		if strings.HasPrefix(p.Key, prefix) {
			locked = append(locked, p)
		}
	}

	slices.SortFunc(locked, func(a, b *catalog.Pair) int { return strings.Compare(a.Key, b.Key) })
	return visible(s, locked), index
}

// LocksOn returns the keys that the sessions of a node hold.
func (s *Snapshot) LocksOn(node string) (keys []string) {
	for session := range tablesOf(s).sessions.rows(sessionsByNode, sessionsOn(node)) {
		for _, p := range visible(s, slices.Collect(tablesOf(s).keys.rows(pairsBySession, pairsHeldBy(session.ID)))) {
			keys = append(keys, p.Key)
		}
	}
	return keys
}

// Session returns a session, or nil.
func (s *Snapshot) Session(id string) (*catalog.Session, QueryIndex) {
	return ifVisible(s, tablesOf(s).session(id)), s.queryIndex(resSession(id), resSessionGone)
}

// Sessions returns all sessions, sorted by ID.
func (s *Snapshot) Sessions() ([]*catalog.Session, QueryIndex) {
	return visible(s, slices.Collect(tablesOf(s).sessions.rows(byID, nil))), s.queryIndex(resSessions)
}

// SessionsOn returns a node's sessions, sorted by ID.
func (s *Snapshot) SessionsOn(node string) ([]*catalog.Session, QueryIndex) {
	return visible(s, slices.Collect(tablesOf(s).sessions.rows(sessionsByNode, sessionsOn(node)))), s.queryIndex(resSessionsOn(node), resSessionGone)
}

// Delays returns the running lock delays. The channel closes when they change.
func (s *Snapshot) Delays() ([]*catalog.LockDelay, <-chan struct{}) {
	return visible(s, slices.Collect(tablesOf(s).delays.rows(byID, nil))), s.watch(watchDelays())
}

// ChecksIndex returns the query index of all checks.
func (s *Snapshot) ChecksIndex() QueryIndex { return s.queryIndex(resChecks) }
