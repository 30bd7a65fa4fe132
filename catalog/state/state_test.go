package state

import (
	"bytes"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
)

func apply(t testing.TB, s *State, commands ...command.Command) {
	t.Helper()
	for _, c := range commands {
		if _, err := s.Apply(s.Applied()+1, c); err != nil {
			t.Fatalf("%T: %v", c, err)
		}
	}
}

func instance(node, address, id, service string, checks ...*catalog.Check) *command.Register {
	return &command.Register{Node: catalog.Node{Name: node, Address: address}, Instance: &catalog.Instance{ID: id, Name: service, Weights: catalog.DefaultWeights}, Checks: checks}
}

// Each case lists the only resources that its change may wake.
func TestWatchesAreExact(t *testing.T) {
	tests := []struct {
		name   string
		change command.Command
		wakes  string
	}{
		{"a verdict", &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Critical, Output: ""}, "node n1, service web"},
		{"a verdict without news", &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Passing, Output: ""}, ""},
		{"a node check", &command.SetStatus{Node: "n1", CheckID: catalog.SerfHealth, Status: catalog.Critical, Output: ""}, "node n1, service web, service db"},
		{"an instance more", instance("n2", "10.0.0.2", "web2", "web"), "node n2, service web"},
		{"the same instance again", instance("n1", "10.0.0.1", "web1", "web"), ""},
		{"a node moved", &command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.9"}}, "node n1, service web, service db"},
		{"an instance gone", &command.Deregister{Node: "n1", ServiceID: "db1"}, "node n1, service db"},
		{"a node gone", &command.Deregister{Node: "n2"}, "node n2, service cache"},
		{"an unknown node gone", &command.Deregister{Node: "n3"}, ""},
		{"a key", &command.SetKey{Key: []byte("k")}, ""},
		{"an instance renamed", instance("n1", "10.0.0.1", "db1", "web"), "node n1, service web, service db"},
	}
	watched := []string{"node n1", "node n2", "service web", "service db", "service cache"}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := New()
			apply(t, s,
				instance("n1", "10.0.0.1", "web1", "web", &catalog.Check{ID: catalog.SerfHealth, Status: catalog.Passing}, &catalog.Check{ID: "web", ServiceID: "web1", Status: catalog.Passing}),
				instance("n1", "10.0.0.1", "db1", "db"),
				instance("n2", "10.0.0.2", "cache1", "cache"))
			before := map[string]QueryIndex{}
			for _, w := range watched {
				before[w] = queryIndexOf(s, w)
			}
			apply(t, s, tt.change)
			var woken []string
			for _, w := range watched {
				if queryIndexOf(s, w).Index > before[w].Index {
					woken = append(woken, w)
					if !fired(before[w].Changed) {
						t.Errorf("%s: index rose without a wake-up", w)
					}
				}
			}
			if got := strings.Join(woken, ", "); got != tt.wakes {
				t.Errorf("woke %q, want %q", got, tt.wakes)
			}
		})
	}
}

func queryIndexOf(s *State, what string) QueryIndex {
	kind, name, _ := strings.Cut(what, " ")
	if kind == "node" {
		return s.Snapshot().NodeIndex(name)
	}
	return s.Snapshot().ServiceIndex(name)
}

func TestRegisterRefuses(t *testing.T) {
	tests := []struct {
		name string
		c    command.Register
		code catalog.Code
		text string
	}{
		{"no node", command.Register{}, catalog.Invalid, `node name "" is missing`},
		{"no address", command.Register{Node: catalog.Node{Name: "x"}}, catalog.Invalid, `node "x": address is missing`},
		{"another id", command.Register{Node: catalog.Node{Name: "N1", ID: "b", Address: "1.1.1.1"}}, catalog.Conflict, `node name "n1" belongs to node id a`},
		{"no check id", command.Register{Node: catalog.Node{Name: "n1", Address: "1.1.1.1"}, Checks: []*catalog.Check{{Status: catalog.Passing}}}, catalog.Invalid, "check id"},
		{"bad status", command.Register{Node: catalog.Node{Name: "n1", Address: "1.1.1.1"}, Checks: []*catalog.Check{{ID: "c", Status: "ok"}}}, catalog.Invalid, `status "ok"`},
		{"unknown service", command.Register{Node: catalog.Node{Name: "n1", Address: "1.1.1.1"}, Checks: []*catalog.Check{{ID: "c", Status: catalog.Passing, ServiceID: "s"}}}, catalog.NotFound, `no service with id "s"`},
		{"control character", command.Register{Node: catalog.Node{Name: "n\x00", Address: "1.1.1.1"}}, catalog.Invalid, "control character"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := New()
			apply(t, s, &command.Register{Node: catalog.Node{Name: "n1", ID: "a", Address: "10.0.0.1"}})
			before := s.Snapshot().NodeIndex("n1").Index
			_, err := s.Apply(2, &tt.c)
			if catalog.CodeOf(err) != tt.code || !strings.Contains(err.Error(), tt.text) {
				t.Fatalf("error %q (%s), want %q (%s)", err, catalog.CodeOf(err), tt.text, tt.code)
			}
			if s.Snapshot().NodeIndex("n1").Index != before {
				t.Fatal("a refused command changed the state")
			}
		})
	}
}

func TestChecksFollowTheirInstance(t *testing.T) {
	s := New()
	apply(t, s, instance("n1", "10.0.0.1", "w", "web", &catalog.Check{ID: "c", ServiceID: "w", Status: catalog.Passing}))
	r := instance("n1", "10.0.0.1", "w", "www")
	r.Instance.Tags = []string{"blue"}
	apply(t, s, r)
	c := s.Snapshot().Check("n1", "c")
	if c.ServiceName != "www" || len(c.ServiceTags) != 1 {
		t.Fatalf("check still says service %q tags %v", c.ServiceName, c.ServiceTags)
	}
}

func TestCaseOfNames(t *testing.T) {
	s := New()
	apply(t, s, instance("Node-One", "10.0.0.1", "a", "dup"), instance("node-one", "10.0.0.1", "b", "DUP"))
	snap := s.Snapshot()
	if n := len(snap.InstancesOf("Dup")); n != 2 {
		t.Errorf("%d instances under Dup, want 2: one DNS name", n)
	}
	services, _ := snap.Services()
	if len(services) != 2 {
		t.Errorf("services %v, want dup and DUP", services)
	}
	for i := range snap.Instances {
		if i.Node != "Node-One" {
			t.Errorf("instance %s is on %q, want the name as first registered", i.ID, i.Node)
		}
	}
}

func TestLookupByAddress(t *testing.T) {
	s := New()
	r := instance("n1", "10.0.0.1", "a", "web")
	r.Instance.Address = "2001:db8::1"
	both := instance("n4", "10.0.0.4", "d", "web")
	both.Node.TaggedAddresses = map[string]string{"lan_ipv4": "10.0.0.4", "lan_ipv6": "2001:db8::4"}
	both.Instance.Address = "10.1.0.4"
	both.Instance.TaggedAddresses = map[string]catalog.ServiceAddress{"lan_ipv4": {Address: "10.1.0.4"}, "lan_ipv6": {Address: "2001:db8::1"}}
	moved := instance("n5", "2001:db8::5", "e", "web")
	moved.Node.TaggedAddresses = map[string]string{"lan_ipv4": "10.0.0.5", "lan_ipv6": "2001:db8::5"}
	apply(t, s, r, instance("n2", "10.0.0.1", "b", "web"), instance("n3", "host.example", "c", "web"), both, moved)
	moved.Node.TaggedAddresses = map[string]string{"lan_ipv4": "10.0.0.6"}
	apply(t, s, moved)
	snap := s.Snapshot()
	for addr, want := range map[string]string{
		"10.0.0.1": "2/0", "::ffff:10.0.0.1": "2/0", "2001:db8::1": "0/2", "10.0.0.2": "0/0",
		"10.0.0.4": "1/0", "2001:db8::4": "1/0", "10.1.0.4": "0/1", "10.0.0.5": "0/0", "10.0.0.6": "1/0", "2001:db8::5": "1/0",
	} {
		a := netip.MustParseAddr(addr)
		if got := fmt.Sprintf("%d/%d", len(snap.NodesAt(a)), len(snap.InstancesAt(a))); got != want {
			t.Errorf("%s: nodes/instances %s, want %s", addr, got, want)
		}
	}
}

func TestBatchGoesOnPastFailures(t *testing.T) {
	s := New()
	res, err := s.Apply(1, &command.Batch{Commands: []command.Command{
		&command.SetStatus{Node: "n1", CheckID: "c", Status: catalog.Passing},
		&command.SetKey{Key: []byte("k"), Value: []byte("v")},
		&command.SetKey{Key: []byte("k"), CAS: true},
	}})
	if err != nil || len(res.Batch) != 3 {
		t.Fatalf("%+v, %v", res, err)
	}
	if catalog.CodeOf(res.Batch[0].Err) != catalog.NotFound || !res.Batch[1].OK || res.Batch[2].OK || res.Batch[2].Err != nil {
		t.Fatalf("outcomes %+v", res.Batch)
	}
	if p, _ := s.Snapshot().Pair("k"); p == nil || string(p.Value) != "v" {
		t.Fatalf("k is %v", p)
	}
}

// After more deletions than there are tombstones, a prefix's index still never falls.
func TestTombstonesAreBounded(t *testing.T) {
	s := New()
	for i := range maxTombstones + 10 {
		key := fmt.Appendf(nil, "k/%d", i)
		apply(t, s, &command.SetKey{Key: key}, &command.DeleteKey{Key: key})
	}
	if _, m := s.Snapshot().Pair("k/0"); m.Index < 2 {
		t.Errorf("k/0 was deleted at 2, its index is now %d", m.Index)
	}
	if _, m := s.Snapshot().Pairs("k/"); m.Index != s.Applied() {
		t.Errorf("index of k/ is %d, want that of the last deletion, %d", m.Index, s.Applied())
	}
	if n := tablesOf(s.Snapshot()).tombstones.len(); n != maxTombstones {
		t.Errorf("%d tombstones, want %d", n, maxTombstones)
	}
}

func TestKeys(t *testing.T) {
	s := New()
	for _, k := range []string{"a", "a/b", "a/b/c", "a/d", "b"} {
		apply(t, s, &command.SetKey{Key: []byte(k)})
	}
	for _, tt := range []struct{ prefix, separator, want string }{
		{"", "", "a a/b a/b/c a/d b"},
		{"", "/", "a a/ b"},
		{"a/", "/", "a/b a/b/ a/d"},
		{"x", "/", ""},
	} {
		keys, _ := s.Snapshot().Keys(tt.prefix, tt.separator)
		if got := strings.Join(keys, " "); got != tt.want {
			t.Errorf("Keys(%q, %q) = %q, want %q", tt.prefix, tt.separator, got, tt.want)
		}
	}
}

func TestReached(t *testing.T) {
	s := New()
	wait := s.Reached(1)
	if fired(wait) {
		t.Fatal("index 1 is reached before it is applied")
	}
	s.Advance(1)
	if !fired(wait) || !fired(s.Reached(1)) {
		t.Fatal("index 1 was applied unnoticed")
	}
}

// Applying a log in random batches gives the same rows, indexes and results as applying it entry by entry. Servers
// batch differently and must still agree.
func TestApplyAllIsApplyOneByOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		single, chunks := New(), New()
		var steps []LogEntry
		var want []ApplyResult
		for i := range rapid.IntRange(1, 30).Draw(t, "length") {
			step := LogEntry{Index: uint64(i + 1)}
			if rapid.IntRange(0, 9).Draw(t, "empty") == 0 {
				single.Advance(step.Index)
				want = append(want, ApplyResult{})
			} else {
				step.Command = drawCommand(t, step.Index)
				res, err := single.Apply(step.Index, step.Command)
				want = append(want, ApplyResult{res, err})
			}
			steps = append(steps, step)
		}
		for len(steps) > 0 {
			n := rapid.IntRange(1, len(steps)).Draw(t, "piece")
			for i, got := range chunks.ApplyAll(steps[:n]) {
				if got.Result.OK != want[i].Result.OK || catalog.CodeOf(got.Err) != catalog.CodeOf(want[i].Err) {
					t.Fatalf("%T: %+v, one by one %+v", steps[i].Command, got, want[i])
				}
			}
			steps, want = steps[n:], want[n:]
		}
		if chunks.Applied() != single.Applied() || !bytes.Equal(persisted(t, chunks), persisted(t, single)) {
			t.Fatal("the states differ")
		}
	})
}

func TestApplyAllNotifiesForEveryEntry(t *testing.T) {
	s := New()
	apply(t, s, instance("n1", "10.0.0.1", "web1", "web"), instance("n1", "10.0.0.1", "db1", "db"), instance("n2", "10.0.0.2", "cache1", "cache"))
	before := s.Snapshot()
	web, db, cache := queryIndexOf(s, "service web"), queryIndexOf(s, "service db"), queryIndexOf(s, "service cache")
	s.ApplyAll([]LogEntry{
		{Index: 10, Command: instance("n2", "10.0.0.2", "web2", "web")},
		{Index: 11, Command: &command.SetStatus{Node: "n1", CheckID: "none", Status: catalog.Passing}}, // fails
		{Index: 12, Command: &command.Deregister{Node: "n1", ServiceID: "db1"}},
		{Index: 13},
	})
	if !fired(web.Changed) || !fired(db.Changed) || fired(cache.Changed) {
		t.Errorf("watches fired: web %t, db %t, cache %t", fired(web.Changed), fired(db.Changed), fired(cache.Changed))
	}
	if got := queryIndexOf(s, "service web").Index; got != 10 {
		t.Errorf("web changed at %d, want its own step's 10", got)
	}
	after := s.Snapshot()
	if after.Index != 13 || len(after.InstancesOf("web")) != 2 || after.HasService("db") {
		t.Errorf("state at %d", after.Index)
	}
	if len(before.InstancesOf("web")) != 1 || !before.HasService("db") || after.Generation() == before.Generation() {
		t.Error("the snapshot from before moved, or passes for the present one")
	}
	if s.ApplyAll(nil) != nil || s.Applied() != 13 {
		t.Error("no steps did something")
	}
}

// emptyCommands returns one command of every kind that the log can hold. The Once holds a SetKey.
func emptyCommands(t *testing.T) []command.Command {
	all := []command.Command{&command.Once{Command: &command.SetKey{}}}
	for kind := range 256 {
		if c, err := command.Decode(append([]byte{1, byte(kind)}, "null"...)); err == nil {
			all = append(all, c)
		}
	}
	if len(all) < 31 {
		t.Fatalf("found only %d kinds of commands", len(all))
	}
	return all
}

// TestEveryKindIsApplied fails, by a panic in dispatch, for a kind of command that has no case there.
func TestEveryKindIsApplied(t *testing.T) {
	for _, c := range emptyCommands(t) {
		if _, err := New().Apply(1, c); catalog.CodeOf(err) == catalog.Internal {
			t.Errorf("%T: %v", c, err)
		}
	}
}
