package state

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
)

// guardScript runs a transcript against a service "web" with one instance per node. Each line is a verb and instance
// names. "new" registers, and "pass", "warn" and "fail" report. The other verbs are "maint", "unmaint", "gone",
// "node-fail", "node-pass", "forget" (expires a failure), "ramp N" (advances a slow start) and "lift". "hold" and "unhold"
// take nodes, or "web" for the service. "bare" registers without a check, and "disk" gives the node a passing one. "add"
// and "node-add" add a critical check.
func guardScript(t testing.TB, s *State, g *catalog.Guard, script string) {
	t.Helper()
	for line := range strings.SplitSeq(script, ";") {
		words := strings.Fields(line)
		if len(words) == 1 {
			apply(t, s, &command.LiftBrake{Service: "WEB"})
			continue
		}
		for _, n := range words[1:] {
			status := func(id string, to catalog.Status) command.Command {
				return &command.SetStatus{Node: n, CheckID: id, Status: to}
			}
			maintain := func(step int) command.Command {
				transition := s.Snapshot().Transition(n, "web")
				if transition == nil {
					t.Fatalf("%q: %s has not turned", line, n)
				}
				return &command.AdvanceTransitions{Transitions: []command.TransitionRef{{Node: n, ID: "web", Index: transition.Index, Step: step}}}
			}
			add := func(k catalog.Check) command.Command {
				return &command.Register{Node: catalog.Node{Name: n}, SkipNodeUpdate: true, Checks: []*catalog.Check{&k}}
			}
			bare := instance(n, "10.0.0.1", "web", "web", &catalog.Check{ID: catalog.SerfHealth, Status: catalog.Passing})
			bare.Instance.Guard = g
			second := add(catalog.Check{ID: "added", ServiceID: "web", Status: catalog.Critical})

			var c command.Command
			switch words[0] {
			case "bare":
				c = bare
			case "new-in-parts":
				c = &command.Batch{Commands: []command.Command{bare, add(catalog.Check{ID: "up", ServiceID: "web", Status: catalog.Passing}), second}}
			case "add":
				c = second
			case "node-add":
				c = add(catalog.Check{ID: "memory", Status: catalog.Critical})
			case "disk":
				c = add(catalog.Check{ID: "disk", Status: catalog.Passing})
			case "pass-added":
				c = status("added", catalog.Passing)
			case "drop-added":
				c = &command.Deregister{Node: n, CheckID: "added"}
			case "drop-first":
				c = &command.Deregister{Node: n, CheckID: "up"}
			case "new":
				r := instance(n, "10.0.0.1", "web", "web", &catalog.Check{ID: "up", ServiceID: "web", Status: catalog.Critical}, &catalog.Check{ID: catalog.SerfHealth, Status: catalog.Passing})
				r.Instance.Guard = g
				c = r
			case "pass":
				c = status("up", catalog.Passing)
			case "warn":
				c = status("up", catalog.Warning)
			case "fail":
				c = status("up", catalog.Critical)
			case "node-fail":
				c = status(catalog.SerfHealth, catalog.Critical)
			case "node-pass":
				c = status(catalog.SerfHealth, catalog.Passing)
			case "maint":
				c = &command.Register{Node: catalog.Node{Name: n}, SkipNodeUpdate: true, Checks: []*catalog.Check{{ID: catalog.ServiceMaintenancePrefix + "web", ServiceID: "web", Status: catalog.Critical}}}
			case "unmaint":
				c = &command.Deregister{Node: n, CheckID: catalog.ServiceMaintenancePrefix + "web"}
			case "hold":
				c = holdOn(nodeOrWeb(n))
			case "unhold":
				c = &command.LiftHold{Selection: nodeOrWeb(n)}
			case "gone":
				c = &command.Deregister{Node: n, ServiceID: "web"}
			case "forget":
				c = maintain(0)
			case "ramp1":
				c = maintain(1)
			case "ramp10":
				c = maintain(catalog.RampSteps)
			default:
				t.Fatalf("unknown verb %q", words[0])
			}
			apply(t, s, c)
		}
	}
}

func nodeOrWeb(name string) catalog.Selection {
	if name == "web" {
		return catalog.Selection{Service: name}
	}
	return catalog.Selection{Node: name}
}

// guardsOf formats brakes and transitions, such as "brake 2/4: a fell, b ramp 3".
func guardsOf(s *Snapshot) string {
	var out []string
	brakes, _ := s.Brakes()
	for _, b := range brakes {
		text := fmt.Sprintf("brake %d/%d", b.Failed, b.Of)
		if b.Lifted {
			text += " lifted"
		}
		out = append(out, text)
	}
	transitions, _ := s.Transitions()
	for _, r := range transitions {
		if r.Failed {
			out = append(out, r.Node+" fell")
		} else {
			out = append(out, fmt.Sprintf("%s ramp %d", r.Node, r.Step))
		}
	}
	return strings.Join(out, ", ")
}

func TestGuardsOnTranscripts(t *testing.T) {
	brake := &catalog.Guard{BrakePercent: 50}
	slow := &catalog.Guard{SlowStart: time.Second}
	last := &catalog.Guard{WhenAllCritical: catalog.AnswerLastPassing}
	both := &catalog.Guard{BrakePercent: 50, SlowStart: time.Second}
	for _, tt := range []struct {
		name   string
		guard  *catalog.Guard
		script string
		want   string
	}{
		{"no guard remembers nothing", nil, "new a b; pass a b; fail a b; pass a", ""},
		{"one that asks for nothing neither", &catalog.Guard{WhenAllCritical: catalog.AnswerAll}, "new a b; pass a b; fail a b; pass a", ""},
		{"registered critical is no failure", brake, "new a b c", ""},
		{"a failure is remembered", brake, "new a b c d; pass a b c d; fail a", "a fell"},
		{"half is no more than half", brake, "new a b c d; pass a b c d; fail a b", "a fell, b fell"},
		{"more than half brakes", brake, "new a b c d; pass a b c d; fail a b c", "brake 3/4, a fell, b fell, c fell"},
		{"those long critical do not count", brake, "new a b c d e f; pass a b c; fail a b", "brake 2/3, a fell, b fell"},
		{"a lone instance is dropped", brake, "new a; pass a; fail a", "a fell"},
		{"forgotten failures do not count", brake, "new a b c d; pass a b c d; fail a b; forget a b; fail c", "c fell"},
		{"nothing is forgotten while braked", brake, "new a b c; pass a b c; fail a b; forget a", "brake 2/3, a fell, b fell"},
		{"what fails later is kept too", brake, "new a b c; pass a b c; fail a b c", "brake 2/3, a fell, b fell, c fell"},
		{"one recovery is not the end", brake, "new a b c; pass a b c; fail a b; pass a", "brake 2/3, b fell"},
		{"half the limit is", brake, "new a b c d; pass a b c d; fail a b c; pass a b", "c fell"},
		{"warning is healthy", brake, "new a b c d; pass a b c d; fail a b c; warn a b c", ""},
		{"lifted", brake, "new a b c; pass a b c; fail a b; lift", "brake 2/3 lifted, a fell, b fell"},
		{"lifted, forgotten", brake, "new a b c; pass a b c; fail a b; lift; forget a b", ""},
		{"maintenance is no failure", brake, "new a b c; pass a b c; maint a b", ""},
		{"maintenance takes out what a brake kept", brake, "new a b c; pass a b c; fail a b; maint a", "brake 2/3, b fell"},
		{"critical after maintenance is none either", brake, "new a b c; pass a b c; maint a b; fail a b; unmaint a b", ""},
		{"deregistered ones are forgotten", brake, "new a b c; pass a b c; fail a b; gone a b", ""},
		{"nodes that die take instances along", brake, "new a b c; pass a b c; node-fail a b", "brake 2/3, a fell, b fell"},
		{"and bring them back", brake, "new a b c; pass a b c; node-fail a b; node-pass a b", ""},
		{"slow start begins at once", slow, "new a; pass a", "a ramp 0"},
		{"also after warning", slow, "new a; warn a; pass a", "a ramp 0"},
		{"grows", slow, "new a b; pass a b; ramp1 a", "a ramp 1, b ramp 0"},
		{"ends", slow, "new a; pass a; ramp10 a", ""},
		{"ends with a failure", slow, "new a; pass a; fail a", ""},
		{"begins anew", slow, "new a; pass a; ramp1 a; fail a; pass a", "a ramp 0"},
		{"after maintenance", slow, "new a; pass a; ramp10 a; maint a; unmaint a", "a ramp 0"},
		{"one that a brake kept needs none", both, "new a b c; pass a b c; ramp10 a b c; fail a b; pass a", "brake 2/3, b fell"},
		{"the last to pass are not forgotten", last, "new a b c; pass a b c; fail a; forget a; fail b c; forget b c", "b fell, c fell"},
		{"unless one passes again", last, "new a b c; pass a b c; fail a b c; pass c; forget a b", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := New()
			guardScript(t, s, tt.guard, tt.script)
			if got := guardsOf(s.Snapshot()); got != tt.want {
				t.Errorf("%s\n got %q\nwant %q", tt.script, got, tt.want)
			}
		})
	}
}

func TestChangedGuardDropsTransition(t *testing.T) {
	s := New()
	guardScript(t, s, &catalog.Guard{BrakePercent: 50}, "new a b c; pass a b c; fail a b")
	guardScript(t, s, nil, "new a b")
	if got := guardsOf(s.Snapshot()); got != "" {
		t.Errorf("without a guard: %q", got)
	}
	if _, err := s.Apply(s.Applied()+1, &command.LiftBrake{Service: "web"}); catalog.CodeOf(err) != catalog.NotFound {
		t.Errorf("lifting no brake: %v", err)
	}
}

func TestGuardIsWatched(t *testing.T) {
	s := New()
	guardScript(t, s, &catalog.Guard{BrakePercent: 50}, "new a b c; pass a b c; fail a")
	b, changed := s.Snapshot().WatchBrake("Web")
	_, any := s.Snapshot().Transitions()
	if b != nil || fired(changed) || fired(any) {
		t.Fatalf("before: %+v, %t, %t", b, fired(changed), fired(any))
	}
	guardScript(t, s, nil, "fail b")
	if b, _ := s.Snapshot().WatchBrake("WEB"); b == nil || !fired(changed) || !fired(any) {
		t.Errorf("after: %+v, %t, %t", b, fired(changed), fired(any))
	}
}

// Random commands on guarded instances give the same rows in one batch, one by one, after a restore and on a follower.
func TestGuardsAreReplicated(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, again := New(), New()
		f := &follower{source: s, follower: NewFollower(), changes: s.Changes()}
		g := &catalog.Guard{
			WhenAllCritical: rapid.SampledFrom([]catalog.AllCritical{"", catalog.AnswerLastPassing}).Draw(t, "when"),
			BrakePercent:    rapid.IntRange(0, 99).Draw(t, "percent"), SlowStart: time.Second,
		}
		level := rapid.SampledFrom([]int{0, catalog.Level}).Draw(t, "level")
		steps := []LogEntry{{Index: 1, Command: &command.SetLevel{Level: level}}}
		s.ApplyAll(steps)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			index := s.Applied() + 1
			c := drawCommand(t, index)
			switch c := c.(type) {
			case *command.Register:
				if c.Instance != nil && rapid.IntRange(0, 5).Draw(t, "bare") > 0 {
					c.Instance.Guard = g
				}
			case *command.SetKey, *command.DeleteKey:
				continue
			}
			if transitions, _ := s.Snapshot().Transitions(); len(transitions) > 0 && rapid.IntRange(0, 4).Draw(t, "tend") == 0 {
				r := rapid.SampledFrom(transitions).Draw(t, "turn")
				c = &command.AdvanceTransitions{Transitions: []command.TransitionRef{{Node: r.Node, ID: r.ID, Index: r.Index, Step: r.Step + 1}}}
			}
			if brakes, _ := s.Snapshot().Brakes(); len(brakes) > 0 && rapid.IntRange(0, 4).Draw(t, "lift") == 0 {
				c = &command.LiftBrake{Service: brakes[0].Service}
			}
			steps = append(steps, LogEntry{Index: index, Command: c})
			s.ApplyAll(steps[len(steps)-1:])
			checkGuards(t, s.Snapshot())
			checkInvariants(t, s.Snapshot())
		}
		again.ApplyAll(steps)
		f.catchUp(t)
		want := discovery(t, s.Snapshot())
		restored := New()
		if err := restored.Restore(bytes.NewReader(want)); err != nil {
			t.Fatal(err)
		}
		for what, other := range map[string]*State{"applied at once": again, "followed": f.follower, "restored": restored} {
			if got := discovery(t, other.Snapshot()); !bytes.Equal(got, want) {
				t.Fatalf("%s it is\n%q, want\n%q", what, got, want)
			}
		}
	})
}

// checkGuards checks that transitions and brakes agree with the instances.
func checkGuards(t *rapid.T, s *Snapshot) {
	transitions, _ := s.Transitions()
	failed := map[string]int{}
	for _, r := range transitions {
		i := s.Instance(r.Node, r.ID)
		if i == nil || i.Guard == nil || !catalog.EqualFold(i.Name, r.Service) {
			t.Fatalf("%+v is of %+v", r, i)
		}
		e := s.EntryOf(i)
		if r.Failed != (e.Status() == catalog.Critical) || !r.Failed && !e.Status().Healthy() {
			t.Fatalf("%+v is %s", r, e.Status())
		}
		if r.Failed {
			failed[catalog.Fold(r.Service)]++
		}
	}
	brakes, _ := s.Brakes()
	for _, b := range brakes {
		if failed[catalog.Fold(b.Service)] == 0 {
			t.Fatalf("%+v keeps nothing", b)
		}
	}
}
