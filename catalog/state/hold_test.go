package state

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
)

func holdOn(s catalog.Selection) *command.SetHold {
	return &command.SetHold{Hold: catalog.Hold{Selection: s, Reason: "disks"}, Force: true}
}

// placed registers an instance on a node in a zone. Its ID is its service and its node.
func placed(node, zone, service string, tags ...string) *command.Register {
	r := instance(node, "10.0.0.1", service+"-"+node, service, &catalog.Check{ID: service, ServiceID: service + "-" + node, Status: catalog.Passing})
	r.Node.Locality, r.Node.Meta, r.Instance.Tags = &catalog.Locality{Region: "eu", Zone: zone}, map[string]string{"rack": "r-" + zone}, tags
	return r
}

// zonedState has web and db on n1 in zone a, and web on n2 in zone b.
func zonedState(t testing.TB) *State {
	s := New()
	apply(t, s, &command.SetLevel{Level: 5, Lineage: catalog.Lineage{1}}, placed("n1", "a", "web", "v1"), placed("n1", "a", "db"), placed("n2", "b", "web", "v2"))
	return s
}

// held lists the instances that are in maintenance.
func held(s *Snapshot) string {
	var ids []string
	for i := range s.Instances {
		if e := s.EntryOf(i); e.Status() == catalog.Maintenance {
			ids = append(ids, i.ID)
		}
	}
	return strings.Join(ids, " ")
}

func TestHoldsSelect(t *testing.T) {
	type selection = catalog.Selection
	zoneA := selection{Zone: "a"}
	elsewhere := placed("n1", "a", "web")
	elsewhere.Instance.Locality = &catalog.Locality{Region: "eu", Zone: "b"}
	for name, c := range map[string]struct {
		hold selection
		then command.Command
		want string
	}{
		"node":                      {selection{Node: "N1"}, nil, "db-n1 web-n1"},
		"service":                   {selection{Service: "WEB"}, nil, "web-n1 web-n2"},
		"tag":                       {selection{Tag: "V2"}, nil, "web-n2"},
		"meta":                      {selection{NodeMeta: map[string]string{"rack": "r-b"}}, nil, "web-n2"},
		"empty meta is not missing": {selection{NodeMeta: map[string]string{"row": ""}}, nil, ""},
		"region":                    {selection{Region: "eu"}, nil, "db-n1 web-n1 web-n2"},
		"all fields must match":     {selection{Service: "web", Zone: "a"}, nil, "web-n1"},
		"registers later":           {zoneA, placed("n3", "a", "web"), "db-n1 web-n1 web-n3"},
		"node moves in":             {zoneA, &command.Register{Node: placed("n2", "a", "web").Node}, "db-n1 web-n1 web-n2"},
		"node moves out":            {zoneA, &command.Register{Node: placed("n1", "b", "web").Node}, ""},
		"own locality wins":         {zoneA, elsewhere, "db-n1"},
		"gains the tag":             {selection{Tag: "v2"}, placed("n1", "a", "web", "v2"), "web-n1 web-n2"},
		"loses the tag":             {selection{Tag: "v2"}, placed("n2", "b", "web"), ""},
		"lifted":                    {selection{Node: "n1"}, &command.LiftHold{Selection: selection{Node: "N1"}}, ""},
		"lifted by another name":    {selection{Node: "n1"}, &command.LiftHold{Selection: zoneA}, "db-n1 web-n1"},
		"expired":                   {zoneA, &command.LiftHold{Selection: zoneA, Expired: 5}, ""},
		"set again before it ended": {zoneA, &command.LiftHold{Selection: zoneA, Expired: 4}, "db-n1 web-n1"},
	} {
		s := zonedState(t)
		if apply(t, s, holdOn(c.hold)); c.then != nil {
			apply(t, s, c.then)
		}
		if got := held(s.Snapshot()); got != c.want {
			t.Errorf("%s: held are %q, want %q", name, got, c.want)
		}
	}
}

func TestHoldCheckDescribesItsHolds(t *testing.T) {
	s, timed := zonedState(t), holdOn(catalog.Selection{Service: "web", NodeMeta: map[string]string{"rack": "r-a"}})
	timed.Hold.Until = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, step := range []struct {
		do   command.Command
		want string
	}{
		{holdOn(catalog.Selection{Zone: "a"}), "disks (hold on zone=a)"},
		{timed, "disks (hold on service=web meta.rack=r-a until 2026-01-02T03:04:05Z, and 1 more)"},
		{&command.LiftHold{Selection: timed.Hold.Selection}, "disks (hold on zone=a)"},
		{&command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Zone: "a"}}}, "No reason was given (hold on zone=a)"},
	} {
		changed := s.Snapshot().ServiceIndex("web").Changed
		apply(t, s, step.do)
		if c := s.Snapshot().Check("n1", "_service_maintenance:_hold:web-n1"); c == nil || c.Notes != step.want || c.Status != catalog.Critical {
			t.Errorf("the check is %+v, want the notes %q", c, step.want)
		}
		select {
		case <-changed:
		default:
			t.Errorf("%q: the service's watchers sleep on", step.want)
		}
	}
}

func TestHoldNeedsForceForTheLastInstance(t *testing.T) {
	fail := func(node, check string) command.Command {
		return &command.SetStatus{Node: node, CheckID: check, Status: catalog.Critical}
	}
	webInA := catalog.Selection{Service: "web", Zone: "a"}
	for name, c := range map[string]struct {
		before command.Command
		hold   catalog.Selection
		want   catalog.Code
	}{
		"another is left":     {nil, webInA, ""},
		"the only one":        {nil, catalog.Selection{Zone: "a"}, catalog.Conflict},
		"the other fails":     {fail("n2", "web"), webInA, catalog.Conflict},
		"the other is held":   {holdOn(catalog.Selection{Node: "n2"}), webInA, catalog.Conflict},
		"none is healthy now": {fail("n1", "db"), catalog.Selection{Zone: "a"}, ""},
	} {
		s := zonedState(t)
		if c.before != nil {
			apply(t, s, c.before)
		}
		was := held(s.Snapshot())
		_, err := s.Apply(s.Applied()+1, &command.SetHold{Hold: catalog.Hold{Selection: c.hold}})
		if catalog.CodeOf(err) != c.want || (err != nil) != (held(s.Snapshot()) == was) {
			t.Errorf("%s: got %v with %q held, want %q", name, err, held(s.Snapshot()), c.want)
		}
	}
	want := []catalog.HoldEffect{{Service: "db", Nodes: []string{"n1"}, Selected: 1, Healthy: 1}, {Service: "web", Nodes: []string{"n1"}, Selected: 1, Healthy: 1, Left: 1}}
	if got := zonedState(t).Snapshot().HoldEffects(&catalog.Selection{Zone: "a"}); !reflect.DeepEqual(got, want) {
		t.Errorf("the effects are %+v, want %+v", got, want)
	}
}

func TestHoldsAreRefused(t *testing.T) {
	s := zonedState(t)
	for n := range 1024 {
		apply(t, s, holdOn(catalog.Selection{Service: fmt.Sprint("spam", n)}))
	}
	apply(t, s, holdOn(catalog.Selection{Zone: "a"}), holdOn(catalog.Selection{Service: "spam0"}))
	for name, c := range map[string]struct {
		at   *State
		do   command.Command
		want catalog.Code
	}{
		"too many":          {s, holdOn(catalog.Selection{Node: "n1"}), catalog.TooLarge},
		"selects all":       {s, holdOn(catalog.Selection{NodeMeta: map[string]string{}}), catalog.Invalid},
		"control character": {s, holdOn(catalog.Selection{Tag: "a\nb"}), catalog.Invalid},
		"level 4":           {atLevel4(t), holdOn(catalog.Selection{Node: "n1"}), catalog.Unavailable},
		"lift at level 4":   {atLevel4(t), &command.LiftHold{}, catalog.Unavailable},
	} {
		if _, err := c.at.Apply(c.at.Applied()+1, c.do); catalog.CodeOf(err) != c.want {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}

func TestOneOwnerCannotUseUpTheHolds(t *testing.T) {
	s := zonedState(t)
	for n := range 64 {
		apply(t, s, holdOn(catalog.Selection{Node: "n1", Tag: fmt.Sprint(n % 16)}), holdOn(catalog.Selection{Node: "n2", Service: "web", Tag: fmt.Sprint(n)}))
	}
	for _, c := range []struct {
		selection catalog.Selection
		want      catalog.Code
	}{
		{catalog.Selection{Node: "N1"}, catalog.TooLarge},
		{catalog.Selection{Service: "WEB"}, catalog.TooLarge},
		{catalog.Selection{Node: "n1", Tag: "0"}, ""}, // it exists
		{catalog.Selection{Node: "n1", Service: "db"}, ""},
		{catalog.Selection{Node: "n2"}, ""},
		{catalog.Selection{Zone: "a"}, ""},
	} {
		if _, err := s.Apply(s.Applied()+1, holdOn(c.selection)); catalog.CodeOf(err) != c.want {
			t.Errorf("%v: got %v, want %q", &c.selection, err, c.want)
		}
	}
}

// An older agent tries to remove the check as one that it has not registered. That must neither fail nor wake the agent.
func TestOnlyHoldsWriteTheirChecks(t *testing.T) {
	s, id := zonedState(t), catalog.HoldCheckID("web-n1")
	apply(t, s, holdOn(catalog.Selection{Node: "n1"}))
	before := s.Applied()
	register := func(node string, c catalog.Check) command.Command {
		return &command.Register{Node: catalog.Node{Name: node}, SkipNodeUpdate: true, Checks: []*catalog.Check{&c}}
	}
	for name, c := range map[string]struct {
		do   command.Command
		want catalog.Code
	}{
		"remove":   {&command.Deregister{Node: "n1", CheckID: id}, ""},
		"pass":     {&command.SetStatus{Node: "n1", CheckID: id, Status: catalog.Passing}, catalog.Conflict},
		"move":     {register("n1", catalog.Check{ID: id, ServiceID: "db-n1", Status: catalog.Passing}), catalog.Conflict},
		"register": {register("n2", catalog.Check{ID: catalog.HoldCheckID("web-n2"), ServiceID: "web-n2", Status: catalog.Critical}), catalog.Conflict},
		"in a txn": {&command.Txn{Ops: []command.TxnOp{{Check: &command.TxnCheck{Verb: "delete", Check: catalog.Check{Node: "n1", ID: id}}}}}, ""},
	} {
		if res, err := s.Apply(s.Applied()+1, c.do); res.OK || catalog.CodeOf(err) != c.want {
			t.Errorf("%s: got %t and %v, want %q", name, res.OK, err, c.want)
		}
	}
	if changes, _, _ := s.Changes().Since(before); len(changes) > 0 || s.Snapshot().ChecksIndex().Index != before {
		t.Errorf("there are %d changes, and the index of checks is %d, want none and %d", len(changes), s.Snapshot().ChecksIndex().Index, before)
	}
}

func TestHoldsKeepSessionsAndOverrideGuards(t *testing.T) {
	s := zonedState(t)
	for _, node := range []string{"n1", "n2", "n3"} {
		r := placed(node, "a", "web")
		r.Instance.Guard = &catalog.Guard{BrakePercent: 10, WhenAllCritical: catalog.AnswerLastPassing, SlowStart: time.Minute}
		apply(t, s, r)
	}
	apply(t, s, &command.CreateSession{Session: catalog.Session{ID: queryID(1), Node: "n1", ServiceChecks: []string{"web"}, Behavior: catalog.ReleaseKeys}}, lock("leader", queryID(1)))
	hold := holdOn(catalog.Selection{Service: "web"})
	apply(t, s, hold)
	if transitions, _ := s.Snapshot().Transitions(); len(transitions) > 0 || tablesOf(s.Snapshot()).braked("web") {
		t.Errorf("the hold counts as a failure: %d transitions", len(transitions))
	}
	apply(t, s, &command.LiftHold{Selection: hold.Hold.Selection})
	if transition := s.Snapshot().Transition("n1", "web-n1"); transition == nil || transition.Failed {
		t.Errorf("the transition is %+v, want a slow start", transition)
	}
	if p, _ := s.Snapshot().Pair("leader"); p.Session != queryID(1) {
		t.Error("the lock is lost")
	}
}

// A step is followed by who has the tag, with healthy rivals after slashes, and by the nodes of the held instances.
func TestHoldsAndTagRules(t *testing.T) {
	holds := map[string]command.Command{
		"hold the tag": holdOn(catalog.Selection{Tag: "Primary"}), "lift the tag": &command.LiftHold{Selection: catalog.Selection{Tag: "primary"}},
		"hold a": holdOn(catalog.Selection{Node: "a"}), "lift a": &command.LiftHold{Selection: catalog.Selection{Node: "a"}},
	}
	for name, script := range map[string]string{
		"a check":          "hold the tag::; a fails::; a passes:a:a; b passes:ab:ab; a fails:b:b; lift the tag:b:",
		"a failover":       "a claims:a:; hold the tag:a:a; a resigns::; b resigns::; b is promoted::b; lift the tag:b:",
		"a rival":          "a claims:a:; b claims:a/b:; hold the tag:a:ab; a claims:a:ab; lift the tag:a/b:",
		"a rival comes":    "a claims:a:; hold the tag:a:a; b claims:a:ab; b resigns:a:a",
		"a lock":           "hold the tag::; a follows::; a opens a session::; a locks:a:a; a unlocks::; a locks:a:a; a ends its session::",
		"the holder alone": "a claims:a:; hold a:a:a; b claims:b:a; lift a:b/a:",
	} {
		s := New()
		apply(t, s, &command.SetLevel{Level: catalog.Level})
		f := &follower{source: s, follower: NewFollower(), changes: s.Changes()}
		for step := range strings.SplitSeq(script, "; ") {
			do, want, _ := strings.Cut(step, ":")
			apply(t, s, cmp.Or(holds[do], tagStep(do)))
			got := primaries(s.Snapshot()) + ":"
			for _, e := range s.Snapshot().Entries("db") {
				if e.Status() == catalog.Maintenance {
					got += e.Node.Name
				}
			}
			if f.catchUp(t); got != want || f.follower.Snapshot().FeedDigest(catalog.Level) != s.Snapshot().FeedDigest(catalog.Level) {
				t.Errorf("%s: after %q got %q, or the follower differs", name, step, got)
			}
		}
	}
}

// After every entry, exactly the selected instances are held: on the server, after a restore, and on a follower.
func TestHeldAreTheSelected(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		pick := func(choices ...string) string { return rapid.SampledFrom(choices).Draw(rt, "choice") }
		selection := func() catalog.Selection {
			return rapid.SampledFrom([]catalog.Selection{{Node: "n1"}, {Service: "web"}, {Tag: "v1"}, {Zone: "a"}, {Service: "db", NodeMeta: map[string]string{"rack": "r-b"}}}).Draw(rt, "selection")
		}
		part := func() command.Command {
			node, service := pick("n1", "n2", "n3"), pick("web", "db")
			r := placed(node, pick("a", "b"), service, pick("v1", "v2"))
			switch pick("register", "register", "rename", "guard", "deregister", "remove node", "remove check", "fail", "txn") {
			case "rename": // or supersede
				r.Node.ID = pick(queryID(1), queryID(2))
			case "guard":
				r.Instance.Name, r.Instance.Guard = pick("web", "db"), &catalog.Guard{BrakePercent: 10, SlowStart: time.Minute}
			case "deregister":
				return &command.Deregister{Node: node, ServiceID: r.Instance.ID}
			case "remove node":
				return &command.Deregister{Node: node}
			case "remove check":
				return &command.Deregister{Node: node, CheckID: catalog.HoldCheckID(r.Instance.ID)}
			case "fail":
				return &command.SetStatus{Node: node, CheckID: service, Status: catalog.Critical}
			case "txn":
				return &command.Txn{Ops: []command.TxnOp{{Node: &command.TxnNode{Verb: "set", Node: r.Node}}, {KV: &command.TxnKV{Verb: pick("get", "set"), Key: []byte(node)}}}}
			}
			return r
		}
		s, copied := zonedState(t), NewFollower()
		if err := copied.Restore(bytes.NewReader(discovery(rt, s.Snapshot()))); err != nil {
			rt.Fatal(err)
		}
		f := &follower{source: s, follower: copied, changes: s.Changes()}
		for range 30 {
			c := part()
			switch _, isTxn := c.(*command.Txn); pick("hold", "lift", "batch", "one", "one") {
			case "hold":
				c = holdOn(selection())
			case "lift":
				c = &command.LiftHold{Selection: selection()}
			case "batch":
				if !isTxn {
					c = &command.Batch{Commands: []command.Command{c, placed(pick("n1", "n2"), pick("a", "b"), "web")}}
				}
			}
			_, _ = s.Apply(s.Applied()+1, c) // some fail
			now := s.Snapshot()
			checkInvariants(rt, now)
			holds, _ := now.Holds()
			for i := range now.Instances {
				e, want := now.EntryOf(i), false
				for _, h := range holds {
					want = want || h.Selection.Matches(e.Node, i)
				}
				if got := e.Status() == catalog.Maintenance; got != want {
					rt.Fatalf("%s on %s: held %t, want %t", i.ID, i.Node, got, want)
				}
			}
			if f.catchUp(rt); copied.Snapshot().FeedDigest(0) != now.FeedDigest(0) {
				rt.Fatalf("the follower differs after %T", c)
			}
		}
		if got := restoredFrom(t, s); digestOf(t, got, got.Applied()) != digestOf(t, s, s.Applied()) {
			rt.Fatal("the restored state differs")
		}
	})
}

func TestPermissionsOfHolds(t *testing.T) {
	snap := zonedState(t).Snapshot()
	const allServices, allNodes = `service_prefix "" { policy = "write" }` + "\n", `node_prefix "" { policy = "write" }` + "\n"
	const web, n1, readN1 = `service "web" { policy = "write" }` + "\n", `node "n1" { policy = "write" }` + "\n", `node "n1" { policy = "read" }` + "\n"
	for _, c := range []struct {
		selection catalog.Selection
		rules     string
		allowed   bool
	}{
		{catalog.Selection{Service: "web", Zone: "a"}, web, true},
		{catalog.Selection{Service: "db"}, web + allNodes, false},
		{catalog.Selection{Node: "n1", Tag: "v1"}, n1, true},
		{catalog.Selection{Node: "n2"}, n1 + allServices, false},
		{catalog.Selection{Node: "n1", Service: "web"}, web + readN1, true},
		{catalog.Selection{Node: "n1", Service: "web"}, n1, false},
		{catalog.Selection{Zone: "a"}, allServices + allNodes, true},
		{catalog.Selection{Zone: "a"}, allServices + n1, false},
		{catalog.Selection{Tag: "v1"}, allNodes + web, false},
		{catalog.Selection{Zone: "a"}, allServices + allNodes + `service "vault" { policy = "read" }`, false},
		{catalog.Selection{Zone: "a"}, `operator = "write"`, false},
	} {
		for _, cmd := range []command.Command{holdOn(c.selection), &command.LiftHold{Selection: c.selection}} {
			if err := Authorize(cmd, snap, callerWith(t, c.rules)); (err == nil) != c.allowed {
				t.Errorf("%T on %v with %s: got %v", cmd, &c.selection, c.rules, err)
			}
		}
	}
}
