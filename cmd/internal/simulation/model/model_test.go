package model

import (
	"fmt"
	"go/build"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestImportsOnlyTheStandardLibrary(t *testing.T) {
	pkg, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range pkg.Imports {
		if strings.HasPrefix(path, "muster/") || strings.Contains(path, ".") {
			t.Errorf("the model imports %s", path)
		}
	}
}

// The model must become exact, or the simulation checks nothing.
func TestExpectations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New("")
		web := &Definition{ID: "web", Service: "web", Interval: time.Second}
		holds := func(s Status) func() {
			return func() { w.Registered("c1", OwnNode{}, map[string]Registration{"web": {Definition: web, Status: s}}) }
		}
		maintain := func() {
			w.Registered("c1", OwnNode{Maintenance: Maintenance{true, time.Now().Add(time.Minute)}}, map[string]Registration{"web": {Definition: web, Status: Passing}})
		}
		start := func() { w.Started(Host{Label: "c1", Node: "c1", Datacenter: Home, Address: "10.0.0.1"}) }
		w.Started(Host{Label: "s1", Node: "s1", Server: true, Datacenter: Home})
		start()
		const in, out, either = "[10.0.0.1] [10.0.0.1]", "[] []", "[] [10.0.0.1]"
		for i, step := range []struct {
			do   func()
			wait time.Duration
			want string // must, may
		}{
			{func() { w.Weather(true) }, time.Minute, out},
			{holds(Passing), time.Second, either},
			{nil, time.Second, in},
			{holds(Critical), time.Second, either},
			{nil, ChangeTime, out},
			{func() { w.Weather(false) }, time.Hour, out},
			{holds(Passing), time.Hour, either},
			{func() { w.Weather(true) }, HealTime, either},
			{nil, StartTime, in},
			{func() { w.Stopped("c1", false) }, DeathTime - time.Millisecond, either},
			{nil, time.Millisecond, out},
			{start, StartTime, in},
			{maintain, time.Minute - time.Millisecond, out},
			{nil, time.Millisecond, either},
			{nil, TimerTime + ChangeTime, in},
			{func() { w.Promise(time.Second); w.Weather(false) }, time.Hour, in},
			{holds(Critical), 2 * time.Second, out},
		} {
			if step.do != nil {
				step.do()
			}
			time.Sleep(step.wait)
			w.Advance()
			e := w.Expect("s1", Question{Kind: ServiceName, Datacenter: Home, Subject: "web", Type: "A"})
			if got := fmt.Sprint(e.Must, " ", e.May); got != step.want {
				t.Errorf("step %d: %s, want %s", i, got, step.want)
			}
		}
	})
}

// In bad weather, an agent may have lost the servers and a lock. Its instance then yields the tag, even if a guard keeps it.
func TestKeptInstanceMayYieldInBadWeather(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(AnswerAll)
		db := &Definition{ID: "db", Service: GuardedService, Tags: []string{"v1"}, Interval: time.Second}
		w.Started(Host{Label: "s1", Node: "s1", Server: true, Datacenter: Home})
		w.Started(Host{Label: "c1", Node: "c1", Datacenter: Home, Address: "10.0.0.1"})
		w.Registered("c1", OwnNode{}, map[string]Registration{"db": {Definition: db, Status: Critical}})

		for _, step := range []struct {
			calm bool
			want string // must, may, and whether the name surely exists
		}{
			{true, "[10.0.0.1] [10.0.0.1] true"},
			{false, "[] [10.0.0.1] true"},
		} {
			w.Weather(step.calm)
			time.Sleep(time.Minute)
			w.Advance()

			e := w.Expect("s1", Question{Kind: TagName, Datacenter: Home, Subject: GuardedService, Tags: "v1", Type: "A"})
			if got := fmt.Sprint(e.Must, " ", e.May, " ", e.Exists); got != step.want {
				t.Errorf("calm %t: %s, want %s", step.calm, got, step.want)
			}
		}
	})
}

func TestRights(t *testing.T) {
	r := Rights{"node_prefix:": "read", "node_prefix:c": "deny", "node:c1": "read", "operator": "read"}
	for _, c := range []struct {
		resource, name string
		want           bool
	}{{"node", "s1", true}, {"node", "c2", false}, {"node", "c1", true}, {"node", "c1b", false}, {"service", "web", false}, {"operator", "", true}} {
		if got := r.reads(c.resource, c.name); got != c.want {
			t.Errorf("%s %q: %t", c.resource, c.name, got)
		}
	}
}
