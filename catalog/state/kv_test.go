package state

import (
	"fmt"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// script applies commands at rising indexes.
type script struct {
	t     *testing.T
	state *State
	index uint64
}

func newScript(t *testing.T, commands ...command.Command) *script {
	s := &script{t: t, state: New()}
	for _, c := range commands {
		if !s.do(c) {
			t.Fatalf("%T %+v: not ok", c, c)
		}
	}
	return s
}

func (s *script) try(c command.Command) (bool, error) {
	s.index++
	res, err := s.state.Apply(s.index, c)
	return res.OK, err
}

func (s *script) do(c command.Command) bool {
	s.t.Helper()
	ok, err := s.try(c)
	if err != nil {
		s.t.Fatalf("%T %+v: %v", c, c, err)
	}
	return ok
}

func (s *script) pair(key string) catalog.Pair {
	s.t.Helper()
	p, _ := s.state.Snapshot().Pair(key)
	if p == nil {
		s.t.Fatalf("there is no key %q", key)
	}
	return *p
}

func nodeWithChecks(name string) *command.Register {
	return &command.Register{
		Node:     catalog.Node{Name: name, Address: "10.0.0.1"},
		Instance: &catalog.Instance{ID: "web1", Name: "web"},
		Checks: []*catalog.Check{
			{ID: catalog.SerfHealth, Status: catalog.Passing},
			{ID: "web", ServiceID: "web1", Status: catalog.Warning},
			{ID: "sick", Status: catalog.Critical},
		},
	}
}

func session(id string, adjust func(*catalog.Session)) *command.CreateSession {
	s := catalog.Session{ID: id, Node: "n1", NodeChecks: []string{catalog.SerfHealth}, Behavior: catalog.ReleaseKeys}
	if adjust != nil {
		adjust(&s)
	}
	return &command.CreateSession{Session: s}
}

func lock(key, session string) *command.SetKey {
	return &command.SetKey{Key: []byte(key), Acquire: session}
}

func unlock(key, session string) *command.SetKey {
	return &command.SetKey{Key: []byte(key), Release: session}
}

func TestLockIndexRisesWithEachHolder(t *testing.T) {
	s := newScript(t, nodeWithChecks("n1"), session("a", nil), session("b", nil))
	for i, step := range []struct {
		c      command.Command
		ok     bool
		holder string
		locks  uint64
	}{
		{lock("k", "a"), true, "a", 1},
		{lock("k", "a"), true, "a", 1},
		{lock("k", "b"), false, "a", 1},
		{unlock("k", "b"), false, "a", 1},
		{&command.SetKey{Key: []byte("k"), Value: []byte("by anybody")}, true, "a", 1},
		{unlock("k", "a"), true, "", 1},
		{unlock("k", "a"), false, "", 1},
		{lock("k", "b"), true, "b", 2},
		{&command.DestroySession{ID: "b"}, true, "", 2},
		{lock("k", "a"), true, "a", 3},
	} {
		if ok := s.do(step.c); ok != step.ok {
			t.Fatalf("step %d: %v, want %v", i, ok, step.ok)
		}
		if p := s.pair("k"); p.Session != step.holder || p.LockIndex != step.locks {
			t.Fatalf("step %d: held by %q, lock index %d; want %q, %d", i, p.Session, p.LockIndex, step.holder, step.locks)
		}
	}
}

func TestCheckAndSetDeleteNeedsTheExactIndex(t *testing.T) {
	key := []byte("k")
	s := newScript(t,
		&command.SetKey{Key: key, Value: []byte("first")},
		&command.SetKey{Key: key, Value: []byte("second")},
	)
	current := s.pair("k").ModifyIndex

	for _, c := range []struct {
		name    string
		index   uint64
		deletes bool
	}{
		{"the index 0", 0, false},
		{"a lower index", current - 1, false},
		{"a higher index", current + 1, false},
		{"the key's own index", current, true},
	} {
		ok := s.do(&command.DeleteKey{Key: key, CAS: true, Index: c.index})
		left, _ := s.state.Snapshot().Pair("k")
		gone := left == nil

		if ok != c.deletes || gone != c.deletes {
			t.Fatalf("%s: the delete answers %t, and the key is gone: %t; want %t for both", c.name, ok, gone, c.deletes)
		}
	}
}

func TestRefusedSessions(t *testing.T) {
	s := newScript(t, nodeWithChecks("n1"), session("old", nil))
	before := persistedBytes(t, s.state)
	for name, c := range map[string]struct {
		command command.Command
		code    catalog.Code
		text    string
	}{
		"no id":         {session("", nil), catalog.Invalid, `session id "" is missing or has a control character`},
		"known id":      {session("old", nil), catalog.Conflict, `there is a session with id "old" already`},
		"no node":       {session("a", func(s *catalog.Session) { s.Node = "n2" }), catalog.NotFound, "Missing node registration"},
		"no check":      {session("a", func(s *catalog.Session) { s.NodeChecks = []string{"c"} }), catalog.NotFound, "Missing check 'c' registration"},
		"sick":          {session("a", func(s *catalog.Session) { s.ServiceChecks = []string{"sick"} }), catalog.Conflict, "Check 'sick' is in critical state"},
		"behavior":      {session("a", func(s *catalog.Session) { s.Behavior = "keep" }), catalog.Invalid, `session: behavior "keep" is neither release nor delete`},
		"delay":         {session("a", func(s *catalog.Session) { s.LockDelay = time.Hour }), catalog.Invalid, "session: lock delay 1h0m0s is outside 0s..1m0s"},
		"ttl":           {session("a", func(s *catalog.Session) { s.TTL = time.Second }), catalog.Invalid, "session: TTL 1s is neither 0 nor in 10s..24h0m0s"},
		"lock of none":  {lock("k", "nobody"), catalog.NotFound, `invalid session "nobody"`},
		"lock with cas": {&command.SetKey{Key: []byte("k"), Acquire: "old", CAS: true}, catalog.Invalid, `key "k": cas, acquire and release cannot be combined`},
	} {
		if _, err := s.try(c.command); catalog.CodeOf(err) != c.code || err.Error() != c.text {
			t.Errorf("%s: %v (%s), want %s (%s)", name, err, catalog.CodeOf(err), c.text, c.code)
		}
	}
	// Only the raft index has changed.
	if after := persistedBytes(t, s.state); string(after[len(persistMagic)+8:len(after)-32]) != string(before[len(persistMagic)+8:len(before)-32]) {
		t.Error("a refused command changed the state")
	}
}

// A session ends within the Apply of its cause.
func TestWhatEndsASession(t *testing.T) {
	for name, cause := range map[string]command.Command{
		"destroyed":        &command.DestroySession{ID: "a"},
		"node gone":        &command.Deregister{Node: "N1"},
		"instance gone":    &command.Deregister{Node: "n1", ServiceID: "web1"},
		"check gone":       &command.Deregister{Node: "n1", CheckID: "web"},
		"check critical":   &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Critical},
		"agent dead":       &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: catalog.Critical}}},
		"within a batch":   &command.Batch{Commands: []command.Command{&command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Critical}}},
		"node of new name": &command.Register{Node: catalog.Node{ID: "11111111-1111-1111-1111-111111111111", Name: "n2", Address: "10.0.0.1"}},
	} {
		node := nodeWithChecks("n1")
		node.Node.ID = "11111111-1111-1111-1111-111111111111"
		s := newScript(t, node,
			session("a", func(s *catalog.Session) { s.ServiceChecks, s.LockDelay = []string{"web"}, time.Second }),
			lock("k", "a"))
		_, key := s.state.Snapshot().Pair("k")
		_, of := s.state.Snapshot().Session("a")
		_, on := s.state.Snapshot().SessionsOn("n1")
		s.do(cause)
		if left, _ := s.state.Snapshot().Session("a"); left != nil {
			t.Errorf("%s: the session lives", name)
		}
		if p := s.pair("k"); p.Session != "" || p.ModifyIndex != s.index {
			t.Errorf("%s: the key is %+v", name, p)
		}
		if !fired(key.Changed) || !fired(of.Changed) || !fired(on.Changed) {
			t.Errorf("%s: a watch did not fire", name)
		}
		if d, _ := s.state.Snapshot().Delays(); len(d) != 1 || d[0].Index != s.index || d[0].Delay != time.Second {
			t.Errorf("%s: delays %v", name, d)
		}
	}
}

// From level 1 on, the leader ends a dead agent's sessions after a grace period. Every other cause ends them
// immediately.
func TestSessionsOutliveDeadAgents(t *testing.T) {
	died := &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: catalog.Critical}}}
	for name, tc := range map[string]struct {
		then  command.Command
		lives bool
	}{
		"agent dead":      {died, true},
		"agent left":      {&command.Deregister{Node: "n1"}, false},
		"check gone":      {&command.Deregister{Node: "n1", CheckID: catalog.SerfHealth}, false},
		"other check bad": {&command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Critical}, false},
		"destroyed":       {&command.DestroySession{ID: "a"}, false},
	} {
		s := newScript(t, &command.SetLevel{Level: 1}, nodeWithChecks("n1"),
			session("a", func(s *catalog.Session) { s.ServiceChecks = []string{"web"} }), lock("k", "a"), died, tc.then)
		if left, _ := s.state.Snapshot().Session("a"); (left != nil) != tc.lives || (s.pair("k").Session == "a") != tc.lives {
			t.Errorf("%s: the session lives: %v, want %v", name, left != nil, tc.lives)
		}
		if _, err := s.try(session("b", nil)); err == nil && tc.lives {
			t.Errorf("%s: a new session on a dead node", name)
		}
	}
}

func TestWhatLeavesASession(t *testing.T) {
	s := newScript(t, nodeWithChecks("n1"), session("a", func(s *catalog.Session) { s.ServiceChecks = []string{"web"} }), lock("k", "a"),
		&command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Passing},
		&command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Warning},
		&command.SetStatus{Node: "n1", CheckID: "sick", Status: catalog.Critical, Output: "still"},
		&command.Deregister{Node: "n1", CheckID: "sick"},
		&command.Deregister{Node: "n2"})
	if p := s.pair("k"); p.Session != "a" {
		t.Errorf("the key is %+v", p)
	}
}

func TestDelayedKeys(t *testing.T) {
	with := func(s *catalog.Session) { s.LockDelay = 15 * time.Second }
	s := newScript(t, nodeWithChecks("n1"), session("a", with), session("b", nil), lock("k", "a"), lock("free", "b"))
	s.do(&command.DestroySession{ID: "a"})
	died := s.index
	if s.do(lock("k", "b")) {
		t.Error("acquired within the delay")
	}
	if !s.do(&command.SetKey{Key: []byte("k")}) || !s.do(&command.DeleteKey{Key: []byte("k")}) || s.do(lock("k", "b")) {
		t.Error("a lock delay must block only acquisitions, also after the key was deleted")
	}
	// A restored state keeps the delay.
	s.state = restoredFrom(t, s.state)
	s.do(&command.EndDelays{Delays: []command.DelayRef{{Key: []byte("k"), Index: died - 1}}})
	if s.do(lock("k", "b")) {
		t.Error("acquired after the end of an earlier delay")
	}
	s.do(&command.EndDelays{Delays: []command.DelayRef{{Key: []byte("k"), Index: died}}})
	if !s.do(lock("k", "b")) {
		t.Error("not acquired after the delay")
	}
	s.do(unlock("free", "b"))
	if d, _ := s.state.Snapshot().Delays(); len(d) != 0 {
		t.Errorf("a release left delays %v", d)
	}
}

func TestDeletingSession(t *testing.T) {
	s := newScript(t, nodeWithChecks("n1"), session("a", func(s *catalog.Session) { s.Behavior = catalog.DeleteKeys }), lock("k", "a"), lock("l", "a"), unlock("l", "a"))
	s.do(&command.DestroySession{ID: "a"})
	p, queryIndex := s.state.Snapshot().Pair("k")
	if p != nil || queryIndex.Index != s.index {
		t.Errorf("key %+v at %d", p, queryIndex.Index)
	}
	s.pair("l")
}

// Followers get neither changes nor rows of sessions.
func TestSessionsAreNotInTheFeed(t *testing.T) {
	s := newScript(t, nodeWithChecks("n1"))
	plain, at := discovery(t, s.state.Snapshot()), s.index
	for _, c := range []command.Command{session("a", nil), lock("k", "a"), &command.DestroySession{ID: "a"}, &command.EndDelays{}} {
		s.do(c)
	}
	if steps, _, ok := s.state.Changes().Since(at); !ok || len(steps) != 0 {
		t.Errorf("%d steps, ok %v", len(steps), ok)
	}
	const head = len(persistMagic) + 8
	if rows := discovery(t, s.state.Snapshot()); string(rows[head:len(rows)-32]) != string(plain[head:len(plain)-32]) {
		t.Errorf("rows\n%q, want\n%q", rows, plain)
	}
}

// Writing a key's current value succeeds, wakes no watcher and keeps the ModifyIndex.
func TestWritingTheSameIsNoChange(t *testing.T) {
	set := func(adjust func(*command.SetKey)) *command.SetKey {
		c := &command.SetKey{Key: []byte("k"), Value: []byte("v"), Flags: 7}
		adjust(c)
		return c
	}
	txn := func(kv command.TxnKV) *command.Txn {
		kv.Key, kv.Value, kv.Flags = []byte("k"), []byte("v"), 7
		return &command.Txn{Ops: []command.TxnOp{{KV: &kv}}}
	}
	for level, changes := range []bool{true, false} { // before level 1, every write is a change
		for name, tc := range map[string]struct {
			write   func(index uint64) command.Command
			changes bool
		}{
			"put":           {func(uint64) command.Command { return set(func(*command.SetKey) {}) }, changes},
			"cas":           {func(i uint64) command.Command { return set(func(c *command.SetKey) { c.CAS, c.Index = true, i }) }, changes},
			"acquire":       {func(uint64) command.Command { return set(func(c *command.SetKey) { c.Acquire = "a" }) }, changes},
			"set in a txn":  {func(uint64) command.Command { return txn(command.TxnKV{Verb: "set"}) }, changes},
			"cas in a txn":  {func(i uint64) command.Command { return txn(command.TxnKV{Verb: "cas", Index: i}) }, changes},
			"lock in a txn": {func(uint64) command.Command { return txn(command.TxnKV{Verb: "lock", Session: "a"}) }, changes},
			"other value":   {func(uint64) command.Command { return set(func(c *command.SetKey) { c.Value = []byte("w") }) }, true},
			"other flags":   {func(uint64) command.Command { return set(func(c *command.SetKey) { c.Flags = 8 }) }, true},
			"release":       {func(uint64) command.Command { return set(func(c *command.SetKey) { c.Release = "a" }) }, true},
		} {
			t.Run(fmt.Sprintf("level %d, %s", level, name), func(t *testing.T) {
				s := newScript(t, nodeWithChecks("n1"), session("a", nil), set(func(c *command.SetKey) { c.Acquire = "a" }))
				if level > 0 {
					s.do(&command.SetLevel{Level: level})
				}
				was, queryIndex := s.state.Snapshot().Pair("k")
				_, all := s.state.Snapshot().Pairs("")
				if !s.do(tc.write(was.ModifyIndex)) {
					t.Error("refused")
				}
				if is := s.pair("k"); (is.ModifyIndex != was.ModifyIndex) != tc.changes || is.LockIndex != 1 {
					t.Errorf("was %+v, is %+v", *was, is)
				}
				if fired(queryIndex.Changed) != tc.changes || fired(all.Changed) != tc.changes {
					t.Errorf("woken: %v, %v, want %v", fired(queryIndex.Changed), fired(all.Changed), tc.changes)
				}
				if _, now := s.state.Snapshot().Pairs(""); (now.Index != all.Index) != tc.changes {
					t.Errorf("the index went from %d to %d", all.Index, now.Index)
				}
			})
		}
	}
}
