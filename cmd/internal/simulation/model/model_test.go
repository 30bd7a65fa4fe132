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
		w := New(nil)
		web := &Definition{ID: "web", Service: "web", Interval: time.Second}
		holds := func(s Status) func() {
			return func() { w.Registered("c1", map[string]Registration{"web": {Definition: web, Status: s}}, false) }
		}
		start := func() { w.Started(Host{Name: "c1", Datacenter: Home, Address: "10.0.0.1"}) }
		w.Started(Host{Name: "s1", Server: true, Datacenter: Home})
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
			{func() { w.Promise(time.Second); w.Weather(false) }, time.Hour, in},
			{holds(Critical), 2 * time.Second, out},
		} {
			if step.do != nil {
				step.do()
			}
			time.Sleep(step.wait)
			w.Advance()
			e := w.Expect("s1", Question{Datacenter: Home, Service: "web", Type: "A"})
			if got := fmt.Sprint(e.Must, " ", e.May); got != step.want {
				t.Errorf("step %d: %s, want %s", i, got, step.want)
			}
		}
	})
}
