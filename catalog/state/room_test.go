package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
)

const testRoom = 256 << 10

var toNewestLevel = &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}}

// withRoom returns a state of the newest level with a room.
func withRoom(t testing.TB, room int64) *State {
	s := New()
	apply(t, s, toNewestLevel, &command.SetRoom{Bytes: room})
	return s
}

// app registers an instance of the service app with a number of checks, and a tag of a size if that is not 0.
func app(node, id string, checks, tagBytes int) *command.Register {
	r := instance(node, "10.0.0.1", id, "app")
	r.Instance.Node = node
	if tagBytes > 0 {
		r.Instance.Tags = []string{strings.Repeat("t", tagBytes)}
	}
	for n := range checks {
		r.Checks = append(r.Checks, checkOf(id, fmt.Sprint(id, "-", n), catalog.Passing))
	}
	return r
}

func checkOf(owner, id string, status catalog.Status) *catalog.Check {
	return &catalog.Check{ID: id, ServiceID: owner, Status: status}
}

func checksOnNode(node string, checks ...*catalog.Check) *command.Register {
	return &command.Register{Node: catalog.Node{Name: node}, SkipNodeUpdate: true, Checks: checks}
}

// changed returns a value after a change.
func changed[T any](value *T, change func(*T)) *T {
	change(value)
	return value
}

func withLongNotes(c *catalog.Check) *catalog.Check {
	c.Notes = strings.Repeat("n", 20<<10)
	return c
}

func settingInstance(r *command.Register) command.TxnOp {
	return command.TxnOp{Service: &command.TxnService{Verb: "set", Instance: *r.Instance}}
}

// overfull returns a state from before the room, in which app is far past it on the node big. So are that node's own
// checks. The instance "primary" may get an exclusive tag.
func overfull(t testing.TB) *State {
	primary := app("big", "primary", 1, 0)
	primary.Instance.TagRules = []catalog.TagRule{{Tag: "leader", Exclusive: true, Failing: true}}

	s := New()
	apply(t, s, toNewestLevel, app("big", "huge", 100, 50<<10), app("big", "plain", 1, 0), primary, app("honest", "own", 1, 0))
	for n := range 20 {
		apply(t, s, checksOnNode("big", withLongNotes(checkOf("", fmt.Sprint("node-", n), catalog.Passing))))
	}
	apply(t, s, &command.SetRoom{Bytes: testRoom})
	return s
}

func TestFullRoomRefusesOnlyGrowth(t *testing.T) {
	claim := changed(app("big", "primary", 0, 0), func(r *command.Register) {
		r.Instance.TagRules = []catalog.TagRule{{Tag: "leader", Exclusive: true}}
	})
	guarded := changed(app("big", "plain", 0, 0), func(r *command.Register) {
		r.Instance.Guard = &catalog.Guard{WhenAllCritical: catalog.AnswerLastPassing}
	})
	maintenance := withLongNotes(checkOf("huge", catalog.ServiceMaintenancePrefix+"huge", catalog.Critical))
	maintenance.Name, maintenance.Type = "Service Maintenance Mode", string(catalog.Maintenance)
	inOtherCase := changed(app("big", "new", 0, 0), func(r *command.Register) { r.Instance.Name = "APP" })

	tests := []struct {
		name    string
		command command.Command
		want    catalog.Code
	}{
		{"a new instance", app("big", "new", 0, 0), catalog.Full},
		{"a new instance with the name in another case", inOtherCase, catalog.Full},
		{"a new check", app("big", "plain", 2, 0), catalog.Full},
		{"a new tag", app("big", "plain", 0, 1), catalog.Full},
		{"a new check of the node", checksOnNode("big", checkOf("", "new", catalog.Passing)), catalog.Full},
		{"a check that moves to the service", checksOnNode("big", withLongNotes(checkOf("plain", "node-0", catalog.Passing))), catalog.Full},
		{"a transaction", &command.Txn{Ops: []command.TxnOp{settingInstance(app("big", "new", 0, 0))}}, catalog.Full},
		{"a retried write", &command.Once{ID: [16]byte{1}, Command: app("big", "new", 0, 0)}, catalog.Full},
		{"a check that only looks like maintenance", checksOnNode("big", checkOf("plain", maintenance.ID, catalog.Critical)), catalog.Full},
		{"more than its share on another node", app("honest", "second", 1, 5<<10), catalog.Full},

		{"its share on another node", app("honest", "second", 2, 500), ""},
		{"its share on a new node", app("new", "first", 2, 500), ""},
		{"another service", instance("big", "10.0.0.1", "db", "db"), ""},
		{"the same instance again", app("big", "huge", 100, 50<<10), ""},
		{"shorter tags", app("big", "huge", 0, 49<<10), ""},
		{"a result", setStatusOf("big", "huge-0", catalog.Critical), ""},
		{"a result in a registration", checksOnNode("big", checkOf("huge", "huge-0", catalog.Critical)), ""},
		{"maintenance with a long reason", checksOnNode("big", maintenance), ""},
		{"maintenance of the node", checksOnNode("big", withLongNotes(checkOf("", catalog.NodeMaintenance, catalog.Critical))), ""},
		{"the death of the node", checksOnNode("big", checkOf("", catalog.SerfHealth, catalog.Critical)), ""},
		{"a hold", holdOn(catalog.Selection{Service: "app"}), ""},
		{"a claim to an exclusive tag", claim, ""},
		{"a guard, which a pod gets with its readiness", guarded, ""},
		{"a deregistration", &command.Deregister{Node: "big", ServiceID: "huge"}, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := restoredFrom(t, overfull(t))
			before := s.Snapshot()

			_, err := s.Apply(s.Applied()+1, tt.command)
			if catalog.CodeOf(err) != tt.want {
				t.Fatalf("got %v, want the code %q", err, tt.want)
			}
			if err != nil && s.Snapshot().FeedDigest(catalog.Level) != before.FeedDigest(catalog.Level) {
				t.Error("a refused command has changed rows")
			}
			if r, is := tt.command.(*command.Register); is && catalog.CodeOf(before.RequireRoom(r)) != tt.want {
				t.Errorf("RequireRoom predicts %v", before.RequireRoom(r))
			}
			checkInvariants(t, s.Snapshot())
		})
	}
}

func TestRefusalNamesTheServiceItsUseAndTheSetting(t *testing.T) {
	err := overfull(t).Snapshot().RequireRoom(app("big", "new", 0, 0))

	for _, part := range []string{`service "app" take 5.1 MiB`, "room of 0.2 MiB", "limits.max_data_bytes"} {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v, want it to say %q", err, part)
		}
	}
}

func TestRefusedRegistrationLeavesItsBatchAlone(t *testing.T) {
	s := overfull(t)

	batch := &command.Batch{Commands: commands{app("big", "new", 0, 0), setStatusOf("big", "huge-0", catalog.Critical)}}
	res, err := s.Apply(s.Applied()+1, batch)

	if err != nil || catalog.CodeOf(res.Batch[0].Err) != catalog.Full || s.Snapshot().Check("big", "huge-0").Status != catalog.Critical {
		t.Errorf("got %+v and %v, want the first part refused and the second applied", res.Batch, err)
	}
}

func TestLimitsOfOneInstance(t *testing.T) {
	long := strings.Repeat("i", maxIDBytes+1)
	retagging := func(times int) command.Command {
		return txnOf(times, func(n int) command.TxnOp { return settingInstance(app("n", "a", 0, 30<<10+n%2)) })
	}
	withID := func(r *command.Register, id string) *command.Register {
		r.Node.ID = id
		return r
	}
	renaming := &command.Register{Node: catalog.Node{Name: "n", ID: "id", Address: "10.0.0.1"}}

	tests := []struct {
		name    string
		stored  commands // before there is a room
		command command.Command
		want    catalog.Code
	}{
		{"the longest ID", nil, app("n", long[1:], 0, 0), ""},
		{"a long ID of an instance", nil, app("n", long, 0, 0), catalog.TooLarge},
		{"a long ID of a check", commands{app("n", "a", 0, 0)}, checksOnNode("n", checkOf("a", long, catalog.Passing)), catalog.TooLarge},
		{"long IDs that are stored", commands{app("n", long, 1, 0)}, app("n", long, 1, 1), ""},

		{"3 MB of tags in checks", nil, app("n", "a", 100, 30<<10), ""},
		{"5 MB of tags in checks", nil, app("n", "a", 100, 50<<10), catalog.TooLarge},
		{"tags for stored checks", commands{app("n", "a", 100, 0)}, app("n", "a", 0, 50<<10), catalog.TooLarge},
		{"checks for stored tags", commands{app("n", "a", 0, 50<<10)}, checksOnNode("n", app("n", "a", 100, 0).Checks...), catalog.TooLarge},
		{
			"tags that a rule may give", commands{app("n", "a", 100, 0)},
			changed(app("n", "a", 0, 0), func(r *command.Register) {
				r.Instance.TagRules = []catalog.TagRule{{Tag: strings.Repeat("t", 50<<10), Failing: true}}
			}),
			catalog.TooLarge,
		},
		{"tags that come with a new name of the node",
			commands{withID(app("old", "a", 100, 0), "id")}, withID(app("n", "a", 0, 50<<10), "id"), catalog.TooLarge},
		{"tags and checks of two nodes that merge",
			commands{withID(app("old", "a", 0, 50<<10), "id"), app("n", "a", 100, 0)}, renaming, catalog.TooLarge},
		{"a new name for a node with too large an instance", commands{withID(app("old", "a", 100, 50<<10), "id")}, renaming, ""},

		{"a transaction that rewrites 3 MB five times", commands{app("n", "a", 100, 0)}, retagging(5), ""},
		{"a transaction that rewrites 3 MB six times", commands{app("n", "a", 100, 0)}, retagging(6), catalog.TooLarge},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := New()
			apply(t, s, toNewestLevel)
			apply(t, s, tt.stored...)
			apply(t, s, &command.SetRoom{Bytes: 64 << 20})

			if _, err := s.Apply(s.Applied()+1, tt.command); catalog.CodeOf(err) != tt.want {
				t.Errorf("got %v, want the code %q", err, tt.want)
			}
		})
	}
}

func TestOutputsAreCutBeyondHalfTheRoom(t *testing.T) {
	long := strings.Repeat("x", 4000)
	maintenanceID := catalog.ServiceMaintenancePrefix + "a"
	report := func(id string) command.Command {
		return &command.SetStatus{Node: "n", CheckID: id, Status: catalog.Critical, Output: long}
	}

	tests := []struct {
		name    string
		command command.Command
		checkID string
		want    string
	}{
		{"a result", report("a-40"), "a-40", catalog.CutText(long)},
		{"a registration", checksOnNode("n", &catalog.Check{ID: "a-40", ServiceID: "a", Status: catalog.Critical, Output: long}),
			"a-40", catalog.CutText(long)},
		{
			"the reason for maintenance",
			checksOnNode("n", &catalog.Check{ID: maintenanceID, ServiceID: "a", Status: catalog.Critical, Notes: long}),
			maintenanceID, catalog.CutText(long),
		},
		{"a result that takes no more than the last one", report("a-0"), "a-0", long},
		{"the result of another service", report("db"), "db", long},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := withRoom(t, testRoom)
			apply(t, s, app("n", "a", 41, 0), instance("n", "10.0.0.1", "db", "db", checkOf("db", "db", catalog.Passing)))
			for n := range 40 {
				apply(t, s, report(fmt.Sprint("a-", n)))
			}

			apply(t, s, tt.command)

			if c := s.Snapshot().Check("n", tt.checkID); c.Status != catalog.Critical || c.Output+c.Notes != tt.want {
				t.Errorf("the check is %s with a text of %d bytes, want critical with %d", c.Status, len(c.Output+c.Notes), len(tt.want))
			}
			if used := s.Snapshot().FullestAccount().OutputBytes; used > testRoom/2 {
				t.Errorf("the outputs take %d bytes", used)
			}
		})
	}
}

func TestRoomNeedsItsLevel(t *testing.T) {
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.LevelRooms - 1, Lineage: catalog.Lineage{1}})

	if _, err := s.Apply(2, &command.SetRoom{Bytes: 1}); catalog.CodeOf(err) != catalog.Unavailable {
		t.Errorf("got %v, want a refusal", err)
	}
	apply(t, s, app("n", strings.Repeat("i", 2*maxIDBytes), 100, 50<<10))
}

// Servers of all releases must charge the same. If this test fails, the change needs a new level.
func TestAccountsKeepTheirSizes(t *testing.T) {
	r := app("n", "a", 2, 10)
	r.Instance.Meta = map[string]string{"version": "<1>"}
	r.Instance.TagRules = []catalog.TagRule{{Tag: "leader", Lock: "locks/a", Exclusive: true, SinglePrimary: true}}
	r.Instance.Ports = []catalog.ServicePort{{Name: "http", Port: 80, Default: true}}
	r.Instance.Mesh = &catalog.Mesh{Kind: "proxy", Proxy: json.RawMessage(`{"a":1}`)}
	r.Checks[0].Output = strings.Repeat("\n", 200)
	r.Checks[1].Definition = &catalog.CheckDefinition{TCP: "10.0.0.1:80", Observers: 3}
	r.Checks = append(r.Checks, checkOf("", "disk", catalog.Passing))

	s := withRoom(t, testRoom)
	apply(t, s, r)

	want := []Account{{Service: "app", Bytes: 7263, OutputBytes: 152}, {Node: "n", Bytes: 268}}
	if got := s.Snapshot().Accounts(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// A new field of an instance or a check fails this test until account_sizes.go counts it.
func TestEveryStoredTextIsPaidFor(t *testing.T) {
	const size = 10 << 10
	fill := func(skip int) (r *command.Register, path string) {
		r = app("n", "a", 1, 0)
		filler := textFiller{text: strings.Repeat("x", size), skip: skip}
		filler.visit(reflect.ValueOf(r.Instance), "Instance")
		filler.visit(reflect.ValueOf(r.Checks[0]), "Check")
		return r, filler.filled
	}

	tried := 0
	for r, path := fill(0); path != ""; r, path = fill(tried) {
		tried++
		s := withRoom(t, 64<<20)
		if _, err := s.Apply(s.Applied()+1, logged(t, r)); err != nil || command.WithinRequestLimits(r) != nil {
			continue
		}

		paid := int64(0)
		for _, a := range s.Snapshot().Accounts() {
			paid += a.Bytes + a.OutputBytes
		}
		if len(persistedBytes(t, s)) > size && paid < size {
			t.Errorf("%s is stored, but the accounts have only %d bytes", path, paid)
		}
	}
	if tried < 40 {
		t.Errorf("only %d fields were tried", tried)
	}
}

// textFiller sets one text within a value, after it has skipped some. It creates what leads to that text.
type textFiller struct {
	text   string
	skip   int
	filled string // the path of the text
}

// visit reports whether it has set the text.
func (f *textFiller) visit(v reflect.Value, path string) bool {
	if f.filled != "" {
		return false
	}

	switch kind := v.Kind(); {
	case kind == reflect.String, v.Type() == reflect.TypeFor[json.RawMessage]():
		if f.skip--; f.skip >= 0 {
			return false
		}
		text := f.text
		if kind != reflect.String {
			text = `"` + text + `"`
		}
		v.Set(reflect.ValueOf(text).Convert(v.Type()))
		f.filled = path
		return true

	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && f.visit(value, path+"."+field.Name) {
				return true
			}
		}

	case kind == reflect.Pointer && !v.IsNil():
		return f.visit(v.Elem(), path)

	case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Map:
		element := reflect.New(v.Type().Elem())
		if !f.visit(element.Elem(), path) {
			return false
		}
		switch kind {
		case reflect.Pointer:
			v.Set(element)
		case reflect.Slice:
			v.Set(reflect.Append(v, element.Elem()))
		default:
			v.Set(reflect.MakeMap(v.Type()))
			v.SetMapIndex(reflect.ValueOf("key"), element.Elem())
		}
		return true
	}
	return false
}

// A server that never restarts, one that restores its own snapshots, and a client get the same generated log.
func TestAccountsAgreeEverywhere(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		steady, restarting, client := New(), New(), NewFollower()
		log := commands{toNewestLevel, &command.SetRoom{Bytes: 48 << 10}}
		for range rapid.IntRange(20, 80).Draw(t, "entries") {
			log = append(log, drawGrowth(t, len(log)))
		}

		for n, c := range log {
			index := uint64(n + 1)
			before := steady.Snapshot()
			_, err := steady.Apply(index, logged(t, c))
			_, other := restarting.Apply(index, logged(t, c))
			if catalog.CodeOf(err) != catalog.CodeOf(other) {
				t.Fatalf("entry %d: one server says %v, and the other %v", index, err, other)
			}

			if rapid.IntRange(0, 4).Draw(t, "restart") == 0 {
				saved := persisted(t, restarting)
				restarting = New()
				if err := restarting.Restore(bytes.NewReader(saved)); err != nil {
					t.Fatal(err)
				}
			}
			followEntry(t, client, steady, index)

			want := steady.Snapshot().Accounts()
			if a, b := restarting.Snapshot().Accounts(), client.Snapshot().Accounts(); !slices.Equal(a, want) || !slices.Equal(b, want) {
				t.Fatalf("entry %d: the accounts are %v after restores and %v at a client, want %v", index, a, b, want)
			}
			checkDerivedTables(t, tablesOf(steady.Snapshot()))
			checkDerivedTables(t, tablesOf(before)) // no later batch may change a published account

			// Three nodes have a share each. A node that is renamed onto another may bring its share along.
			if a := steady.Snapshot().FullestAccount(); a.Bytes > max(before.FullestAccount().Bytes, before.Room())+shareBytes {
				t.Fatalf("entry %d has taken %+v past its room and its share", index, a)
			}
		}
	})
}

// followEntry gives a follower the change of a server's latest entry.
func followEntry(t *rapid.T, follower, server *State, index uint64) {
	changes, _, _ := server.Changes().Follow(index - 1)
	for _, change := range changes {
		c, err := change.decoded()
		if err == nil {
			_, err = follower.Apply(change.Index, logged(t, c))
		}
		if err != nil {
			t.Fatalf("the follower fails at entry %d: %v", index, err)
		}
	}
}

// drawGrowth draws one of the model's commands, or one that competes for the room of two services on three nodes.
func drawGrowth(t *rapid.T, index int) command.Command {
	one := func(label string, of ...string) string { return rapid.SampledFrom(of).Draw(t, label) }
	text := func(label string) string {
		return strings.Repeat(one("letter", "x", "<"), rapid.SampledFrom([]int{0, 10, 700, 4000}).Draw(t, label))
	}
	node, id := one("node", "n1", "N1", "n2", "n3"), one("id", "a", "b", "c", "d")

	register := app(node, id, rapid.IntRange(0, 3).Draw(t, "checks"), len(text("tag")))
	register.Node.ID = one("node id", "", "", "", "moving")
	register.Instance.Name = one("service", "app", "App", "db")
	if rapid.Bool().Draw(t, "has a rule") {
		register.Instance.TagRules = []catalog.TagRule{{Tag: "leader", Exclusive: true, Failing: rapid.Bool().Draw(t, "failing")}}
	}
	for _, c := range register.Checks {
		c.Output = text("output")
	}

	check := checkOf(one("owner", id, ""), one("check", "a-0", "b-0", catalog.ServiceMaintenancePrefix+id), catalog.Critical)
	check.Notes = text("notes")

	return rapid.SampledFrom(commands{
		register, register, register,
		checksOnNode(node, check),
		&command.Batch{Commands: commands{register, checksOnNode(node, check)}},
		&command.Txn{Ops: []command.TxnOp{settingInstance(register), kvOp(one("verb", "set", "get"), "key", nil)}},
		&command.SetStatus{Node: node, CheckID: id + "-0", Status: catalog.Warning, Output: text("output")},
		&command.Deregister{Node: node, ServiceID: one("removed", id, id, id, "")},
		holdOn(catalog.Selection{Node: node}),
		&command.LiftHold{Selection: catalog.Selection{Node: node}},
		drawCommand(t, uint64(index)),
	}).Draw(t, "command")
}
