package state

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

var dbNodes = []string{"a", "b", "c"}

// db registers the instance "db" on a node, with the fixed tag v1 and a rule for the tag primary.
func db(node string, rule catalog.TagRule) *command.Register {
	c := instance(node, "10.0.0.1", "db", "db")
	rule.Tag = "primary"
	c.Instance.Tags, c.Instance.TagRules = []string{"v1"}, []catalog.TagRule{rule}
	return c
}

// tagStep parses a step such as "a claims".
func tagStep(text string) command.Command {
	node, what, _ := strings.Cut(text, " ")
	on := func(check *catalog.Check) command.Command {
		return &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.1"}, Checks: []*catalog.Check{check}}
	}
	maintenance := catalog.ServiceMaintenancePrefix + "db"
	forged := db(node, catalog.TagRule{Exclusive: true, Failing: true, ClaimIndex: 99, HeldIndex: 99})
	forged.Instance.Tags = []string{"primary", "v1"}
	guarded := func(failing bool) command.Command {
		c := db(node, catalog.TagRule{Exclusive: true, Failing: failing})
		c.Instance.Guard = &catalog.Guard{BrakePercent: 50}
		return c
	}
	return map[string]command.Command{
		"is promoted":          db(node, catalog.TagRule{Exclusive: true, Promoted: true}),
		"claims with a brake":  guarded(false),
		"resigns with a brake": guarded(true),
		"gets a check":         on(&catalog.Check{ID: "up", ServiceID: "db", Status: catalog.Critical, Condition: health.Pending}),
		"is down":              on(&catalog.Check{ID: "up", ServiceID: "db", Status: catalog.Critical}),
		"is up":                on(&catalog.Check{ID: "up", ServiceID: "db", Status: catalog.Passing}),
		"claims":               db(node, catalog.TagRule{Exclusive: true}),
		"resigns":              db(node, catalog.TagRule{Exclusive: true, Failing: true}),
		"passes":               db(node, catalog.TagRule{}),
		"fails":                db(node, catalog.TagRule{Failing: true}),
		"follows":              db(node, catalog.TagRule{Lock: "db/leader"}),
		"follows and fails":    db(node, catalog.TagRule{Lock: "db/leader", Failing: true}),
		"crashes":              db(node, catalog.TagRule{Exclusive: true, Failing: true, Down: true}),
		"has restarted":        db(node, catalog.TagRule{Exclusive: true, PassedIndex: 3}),
		"took over":            db(node, catalog.TagRule{Exclusive: true, Promoted: true, DeniedIndex: 2}),
		"sends the tag":        forged,
		"has no rule":          instance(node, "10.0.0.1", "db", "db"),
		"deregisters":          &command.Deregister{Node: node, ServiceID: "db"},
		"leaves":               &command.Deregister{Node: node},
		"lives":                on(health.NodeCheck(node, health.Alive)),
		"dies":                 on(health.NodeCheck(node, health.Dead)),
		"is cut off":           on(health.NodeCheck(node, health.Announcing)),
		"enters maintenance":   on(&catalog.Check{ID: maintenance, ServiceID: "db", Status: catalog.Critical}),
		"ends maintenance":     &command.Deregister{Node: node, CheckID: maintenance},
		"opens a session":      session(node, func(s *catalog.Session) { s.Node, s.NodeChecks = node, nil }),
		"ends its session":     &command.DestroySession{ID: node},
		"locks":                lock("db/leader", node),
		"locks another key":    lock("db/other", node),
		"unlocks":              unlock("db/leader", node),
		"deletes the key":      &command.DeleteKey{Key: []byte("db/"), Tree: true},
		"takes the lock of a":  &command.Batch{Commands: []command.Command{unlock("db/leader", "a"), lock("db/leader", node)}},
	}[what]
}

// primaries returns the nodes whose instances have the tag, and after a slash the rivals of conflicts.
func primaries(s *Snapshot) (out string) {
	for _, node := range dbNodes {
		if i := s.Instance(node, "db"); i != nil && i.HasTag("primary") {
			out += node
		}
	}
	for _, c := range conflictsIn(s) {
		out += "/" + c.rival.Node
	}
	return out
}

// conflict is an exclusive tag that two healthy instances claim.
type conflict struct{ holder, rival *catalog.Instance }

func conflictsIn(s *Snapshot) (conflicts []conflict) {
	for _, c := range tablesOf(s).contests() {
		for _, rival := range c.Rivals {
			if c.Holder != nil && c.Holder.Claims() && rival.Status.Healthy() {
				conflicts = append(conflicts, conflict{c.Holder.Instance, rival.Instance})
			}
		}
	}
	return conflicts
}

// Each step is followed by the result of primaries.
func TestWhoHasATag(t *testing.T) {
	for name, script := range map[string]string{
		"a check":                        "a fails:; a passes: a; b passes: ab; a fails: b; b has no rule:",
		"a switchover":                   "a claims: a; b resigns: a; b claims: a/b; a resigns: b",
		"a former primary returns":       "a claims: a; a resigns:; b claims: b; a claims: b/a; b claims: b/a",
		"a dead host returns":            "a claims: a; a dies: a; b claims: b; a lives: b/a",
		"the promotion comes first":      "a claims: a; b claims: a/b; a dies: b",
		"a holder is cut off":            "a claims: a; a is cut off: a; b claims: b/a; a lives: b/a",
		"an outdated claim gains no tag": "a claims: a; a is cut off: a; b claims: b/a; b resigns:; a lives: a",
		"nor does a dead one":            "a dies:; a claims:; a lives: a",
		"the newest claim follows":       "a claims: a; c claims: a/c; b claims: a/b/c; c claims: a/b/c; a deregisters: b/c; b leaves: c",
		"maintenance moves it for good":  "a claims: a; b claims: a/b; a enters maintenance: b; a ends maintenance: b/a",
		"a tag becomes exclusive":        "a passes: a; b passes: ab; a claims: ab; b claims: a/b; b passes: ab",
		"a sender cannot grant it":       "a sends the tag:",
		"a lock": "a follows:; b follows:; a opens a session:; b opens a session:; a locks another key:; a locks: a; b locks: a; a follows: a; " +
			"a unlocks:; a locks: a; b takes the lock of a: b; b deletes the key:; b locks: b; b ends its session:",
		"a lock and a check": "a lives:; a opens a session:; a locks:; a follows and fails:; a follows: a; a follows and fails:",
	} {
		s := New()
		apply(t, s, &command.SetLevel{Level: catalog.LevelTagRules})
		for step := range strings.SplitSeq(script, "; ") {
			do, want, _ := strings.Cut(step, ":")
			before, index := s.Snapshot().InstancesOf("db"), s.Snapshot().ServiceIndex("db")
			apply(t, s, logged(t, tagStep(do)))
			if got := primaries(s.Snapshot()); got != strings.TrimSpace(want) {
				t.Errorf("%s: after %q the tag is at %q", name, step, got)
			}
			same := slices.EqualFunc(before, s.Snapshot().InstancesOf("db"), (*catalog.Instance).SameAs)
			if !same && (!fired(index.Changed) || s.Snapshot().ServiceIndex("db").Index <= index.Index) {
				t.Errorf("%s: %q wakes no blocking query", name, step)
			}
		}
	}
}

// waitedGrant returns the command that the leader commits when the heir has waited, or nil.
func waitedGrant(s *Snapshot) command.Command {
	for _, c := range tablesOf(s).contests() {
		if heir, _ := c.Decide(s.Level()); heir != nil && c.Holder != nil {
			return &command.GrantTag{Service: c.Service, Tag: c.Tag, ClaimIndex: heir.Rule.ClaimIndex, FailedIndex: c.Holder.FailedIndex}
		}
	}
	return nil
}

// Each script starts with a as the holder and b as a replica, and ends with the result of primaries.
func TestATagMovesWithItsRole(t *testing.T) {
	const braked = "a claims with a brake; b resigns with a brake; a is up; b is up; a is down; b is down; "
	for _, c := range []struct{ script, atLevel5, atLevel6 string }{
		{"a dies; b is promoted", "b", "b"},
		{"a dies; b claims", "b", "a/b"},
		{"b is promoted; a dies; b is promoted; a lives", "b/a", "a/b"},
		{"b is promoted; b leaves; a dies; b is promoted", "b", "a/b"},
		{"a gets a check; b is promoted", "b", "a/b"},
		{"b claims; a gets a check; a is down; decide; commit", "b", "b"},
		{"b claims; a dies; decide; a lives; commit", "b/a", "a/b"},
		{"b claims; a dies; decide; a lives; a dies; commit", "b", "a/b"},
		{braked + "a resigns with a brake; b claims with a brake", "", "b"},
		{braked + "b claims with a brake", "a", "a"},
	} {
		for level, want := range map[int]string{5: c.atLevel5, 6: c.atLevel6} {
			s := New()
			apply(t, s, &command.SetLevel{Level: level}, tagStep("a claims"), tagStep("b resigns"))
			var grant command.Command
			for step := range strings.SplitSeq(c.script, "; ") {
				switch {
				case step == "decide":
					grant = waitedGrant(s.Snapshot())
				case step != "commit":
					apply(t, s, logged(t, tagStep(step)))
				case grant != nil:
					apply(t, s, logged(t, grant))
				}
			}
			if got := primaries(s.Snapshot()); got != want {
				t.Errorf("level %d: after %q the tag is at %q, want %q", level, c.script, got, want)
			}
			for release := catalog.LevelDigests; release <= catalog.Level; release++ {
				follower := NewFollower()
				followAsRelease(t, follower, s, release)
				if follower.Snapshot().FeedDigest(release) != s.Snapshot().FeedDigest(release) {
					t.Errorf("level %d: after %q a follower of level %d differs", level, c.script, release)
				}
			}
		}
	}
}

func TestOlderServersGiveNoTag(t *testing.T) {
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.LevelTagRules - 1}, tagStep("a claims"), tagStep("b passes"))
	for _, i := range s.Snapshot().InstancesOf("db") {
		if i.TagRules != nil || !slices.Equal(i.Tags, []string{"v1"}) {
			t.Errorf("stored %+v", i)
		}
	}
}

// withoutTagRules returns a command as an older release decodes it.
func withoutTagRules(cmd command.Command) command.Command {
	switch c := cmd.(type) {
	case *command.Batch:
		for _, part := range c.Commands {
			withoutTagRules(part)
		}
	case *command.Register:
		if c.Instance != nil {
			c.Instance.TagRules = nil
		}
	}
	return cmd
}

// After any steps, an exclusive tag has at most one holder, and one whenever a claim is eligible. Followers of this
// release and of older ones, and a server that starts from a snapshot, have the same rows.
func TestTagRulesInAnyOrder(t *testing.T) {
	steps := rapid.SampledFrom([]string{
		"claims", "claims", "is promoted", "resigns", "passes", "follows", "has no rule", "deregisters", "leaves", "lives", "dies", "is cut off",
		"enters maintenance", "ends maintenance", "opens a session", "ends its session", "locks", "unlocks", "deletes the key",
		"crashes", "has restarted", "took over", "sends the tag",
	})
	rapid.Check(t, func(t *rapid.T) {
		server, follower, older := New(), NewFollower(), NewFollower()
		level := rapid.IntRange(catalog.LevelTagRules, catalog.Level).Draw(t, "level")
		_, _ = server.Apply(1, &command.SetLevel{Level: level})
		for range rapid.IntRange(1, 40).Draw(t, "entries") {
			batch := &command.Batch{}
			for range rapid.IntRange(1, 3).Draw(t, "commands") {
				batch.Commands = append(batch.Commands, tagStep(rapid.SampledFrom(dbNodes).Draw(t, "node")+" "+steps.Draw(t, "step")))
			}
			_, _ = server.Apply(server.Applied()+1, logged(t, batch)) // some steps fail, such as a lock without a session
			if grant := waitedGrant(server.Snapshot()); grant != nil {
				_, _ = server.Apply(server.Applied()+1, grant) // checkTags shows a failure
			}
			checkTags(t, server.Snapshot())
			checkInvariants(t, server.Snapshot())
		}
		changes, _, _ := server.Changes().Since(0)
		for _, c := range changes {
			cmd, _ := c.decoded()
			_, _ = follower.Apply(c.Index, logged(t, cmd)) // the digests show a failure
			_, _ = older.Apply(c.Index, withoutTagRules(logged(t, cmd)))
		}
		snap := server.Snapshot()
		if snap.FeedDigest(level) != follower.Snapshot().FeedDigest(level) || snap.FeedDigest(4) != older.Snapshot().FeedDigest(4) {
			t.Fatal("a follower differs")
		}
		var saved bytes.Buffer
		restored := New()
		if err := snap.Persist(&saved); err != nil {
			t.Fatal(err)
		}
		if err := restored.Restore(&saved); err != nil {
			t.Fatal(err)
		}
		if got := restored.Snapshot(); got.FeedDigest(level) != snap.FeedDigest(level) || !reflect.DeepEqual(conflictsIn(got), conflictsIn(snap)) {
			t.Fatal("the restored state differs")
		}
	})
}

func checkTags(t *rapid.T, s *Snapshot) {
	holders, eligibleHolder, eligibleClaim := 0, false, false
	for _, i := range s.InstancesOf("db") {
		r, has := i.TagRule("primary"), i.HasTag("primary")
		claims := r.Tag != "" && !r.Failing && (r.Lock == "" || slices.Contains(s.LocksOn(i.Node), r.Lock))
		if has && !claims || claims && !has && !r.Exclusive {
			t.Fatalf("%+v claims the tag: %t", i, claims)
		}
		eligible := r.Exclusive && claims && tablesOf(s).healthOf(i).Status.Healthy() && tablesOf(s).healthOf(i).Agent == ""
		eligibleClaim, eligibleHolder = eligibleClaim || eligible, eligibleHolder || eligible && has
		if r.Exclusive && (has || r.HeldIndex != 0) {
			holders++
		}
	}
	if holders > 1 || eligibleClaim != eligibleHolder {
		t.Fatalf("%d holders; an eligible claim: %t, an eligible holder: %t", holders, eligibleClaim, eligibleHolder)
	}
}

func TestPermissionsForTagRules(t *testing.T) {
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.LevelTagRules}, tagStep("a claims"))
	moved := db("a", catalog.TagRule{Exclusive: true, Failing: true})
	moved.Instance.Port = 1
	for _, c := range []struct {
		rules   string
		command command.Command
		allowed bool
	}{
		{"service db write", tagStep("a resigns"), true},
		{"service db write", tagStep("a follows"), false},
		{"service db write, key db/leader read", tagStep("a follows"), false},
		{"service db write, session a read", tagStep("a follows"), false},
		{"service db write, key db/leader read, session a read", tagStep("a follows"), true},
		{"node a write", tagStep("a resigns"), true},
		{"node b write", tagStep("a resigns"), false},
		{"node a write", tagStep("a passes"), false},
		{"node a write", tagStep("a follows"), false},
		{"node a write", moved, false},
	} {
		register := c.command.(*command.Register)
		register.SkipNodeUpdate = true
		if err := Authorize(register, s.Snapshot(), callerWith(t, shorthand(c.rules))); (err == nil) != c.allowed {
			t.Errorf("%s, %+v: %v", c.rules, register.Instance, err)
		}
	}
}
