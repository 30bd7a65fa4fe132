package view

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/metrics"
)

func TestFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newServer("a", filled(t, 30)), (*server)(nil)
		b = newServer("b", a.state)
		a.mu.Lock() // the feed cannot open yet
		v, c, stop := following(t, Config{Metrics: metrics.New(metrics.Build{}).View}, a, b)
		if s := v.Status(); s.Ready || s.Age != 0 {
			t.Errorf("before anything came: %+v", s)
		}
		a.mu.Unlock()

		check := func(what string, want Status) {
			t.Helper()
			synctest.Wait()
			if got := v.Status(); got != want {
				t.Errorf("%s:\n%+v, want\n%+v", what, got, want)
			}
			sameRows(t, v.State(), a.state)
		}
		want := Status{Index: 30, Ready: true, Connected: true, Leader: "a:8300", Server: "a"}
		check("at once", want)

		add(t, a.state, &command.SetStatus{Node: "node-0000", CheckID: "check:service-00000-0", Status: catalog.Critical})
		want.Index = 31
		check("a change, no time later", want)

		a.set(func(s *server) { s.age = 700 * time.Millisecond })
		time.Sleep(600 * time.Millisecond)
		want.Age = 600 * time.Millisecond // counted from the last confirmation, not from the heartbeat
		check("behind a server that is out of date", want)
		a.set(func(s *server) { s.age = 0 })
		time.Sleep(time.Second)
		want.Age = 100 * time.Millisecond
		check("behind one that is not", want)

		a.cut()
		synctest.Wait()
		add(t, a.state, registration(77))
		want.Index, want.Age, want.Leader, want.Server = 32, 0, "b:8300", "b"
		check("cut, on another server", want)
		if got := c.requests(); !slices.Equal(got, []string{"a 0", "b 31"}) {
			t.Errorf("asked for %q", got)
		}
		stop()
		if s := v.Status(); s.Connected || s.Server != "" || !s.Ready {
			t.Errorf("in the end: %+v", s)
		}
	})
}

// Servers fail in every way. The View switches within a second of noticing, continues from its index, and keeps its
// rows meanwhile.
func TestSwitchesServers(t *testing.T) {
	tests := []struct {
		name   string
		fail   func(a, b *server)
		within time.Duration
		asked  []string
	}{
		{"cut", func(a, _ *server) { a.set(func(s *server) { s.down = true }); a.cut() }, 0, []string{"b 5"}},
		{"down, and the next one too at first", func(a, b *server) {
			b.set(func(s *server) { s.down = true })
			a.cut()
		}, time.Second, []string{"b 5", "a 5"}},
		{"not ready, after a restart", func(a, b *server) {
			b.set(func(s *server) { s.ready, s.state = false, state.New() })
			a.cut()
		}, 4 * time.Second, []string{"b 5", "a 5"}},
		{"silent", func(a, b *server) { b.set(func(s *server) { s.frozen = true }); a.cut() }, 2 * time.Second, []string{"b 5", "a 5"}},
		{"out of date", func(a, _ *server) { a.set(func(s *server) { s.age = time.Minute }) }, 4 * time.Second, []string{"b 5"}},
		{"behind", func(a, b *server) { b.set(func(s *server) { s.state, s.age = filled(t, 3), 5*time.Second }); a.cut() }, 4 * time.Second, []string{"b 5", "a 5"}},
	}
	for _, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			state := filled(t, 5)
			a, b := newServer("a", state), newServer("b", state)
			v, c, stop := following(t, Config{}, a, b)
			time.Sleep(3 * time.Second)
			synctest.Wait()
			c.requests()
			tt.fail(a, b)
			synctest.Wait()
			for waited := time.Duration(0); waited < tt.within; waited += 50 * time.Millisecond {
				if v.Status().Connected && c.asks() >= len(tt.asked) {
					break
				}
				time.Sleep(50 * time.Millisecond)
				synctest.Wait()
				sameRows(t, v.State(), state)
			}
			if got := c.requests(); !slices.Equal(got, tt.asked) {
				t.Errorf("%s: asked for %q, want %q", tt.name, got, tt.asked)
			}
			if s := v.Status(); !s.Connected || !s.Ready || s.Resyncs > 0 {
				t.Errorf("%s: %+v", tt.name, s)
			}
			add(t, state, registration(9))
			synctest.Wait()
			sameRows(t, v.State(), state)
			stop()
		})
	}
}

// The servers' state is replaced by one from another lineage.
func TestOtherLineages(t *testing.T) {
	of := func(lineage byte, count int) *state.State {
		s := state.New()
		if lineage > 0 {
			add(t, s, &command.SetLineage{Lineage: catalog.Lineage{lineage}})
		}
		for i := range count {
			add(t, s, registration(100*int(lineage)+i))
		}
		return s
	}
	restored := func(s *state.State, from *state.State) {
		var b bytes.Buffer
		if err := from.Snapshot().Persist(&b); err != nil {
			t.Fatal(err)
		}
		if err := s.Restore(&b); err != nil {
			t.Fatal(err)
		}
	}
	tests := []struct {
		name    string
		replace func(s *server)
		within  time.Duration
	}{
		{"built anew, and further than before", func(s *server) { s.state = of(2, 50) }, 2 * time.Second},
		{"built anew, and not as far", func(s *server) { s.state = of(2, 3) }, 2 * time.Second},
		{"built anew without a lineage, and not as far", func(s *server) { s.state = of(0, 3) }, 2 * time.Second},
		{"of the same lineage, but not as far", func(s *server) { s.state = of(1, 3) }, 3 * time.Second},
		{"restored in place", func(s *server) { restored(s.state, of(1, 3)) }, 3 * time.Second},
	}
	for _, tt := range tests {
		for _, cut := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, cut %v", tt.name, cut), synctestOf(func(t *testing.T) {
				a := newServer("a", of(1, 20))
				v, _, stop := following(t, Config{}, a)
				time.Sleep(3 * time.Second)
				synctest.Wait()
				sameRows(t, v.State(), a.state)
				if cut {
					a.set(func(s *server) { s.down = true })
					a.cut()
					time.Sleep(3 * time.Second)
					if s := v.Status(); !s.Ready || s.Connected || s.Age < 3*time.Second {
						t.Errorf("%s: cut off: %+v", tt.name, s)
					}
				}
				a.set(tt.replace)
				a.set(func(s *server) { s.down = false })
				a.cut()
				sameRowsSoon(t, v, a.state, tt.within+maxBackoff)
				if s := v.Status(); s.Resyncs != 1 || s.Age > time.Second {
					t.Errorf("%s: %+v", tt.name, s)
				}
				add(t, a.state, registration(999))
				time.Sleep(minPause)
				synctest.Wait()
				sameRows(t, v.State(), a.state)
				stop()
			}))
		}
	}
}

func synctestOf(f func(t *testing.T)) func(t *testing.T) {
	return func(t *testing.T) { synctest.Test(t, f) }
}

func sameRowsSoon(t *testing.T, v *View, want *state.State, within time.Duration) {
	t.Helper()
	for waited := time.Duration(0); waited < within && v.State().Applied() != want.Applied(); waited += 50 * time.Millisecond {
		time.Sleep(50 * time.Millisecond)
	}
	time.Sleep(heartbeat)
	synctest.Wait()
	sameRows(t, v.State(), want)
}

// The source is restored while a View follows and others write. Nothing is lost, and no reader sees a partial restore.
func TestLiveRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newServer("a", filled(t, 20))
		v, c, stop := following(t, Config{}, a)
		synctest.Wait()
		var saved bytes.Buffer
		if err := filled(t, 10).Snapshot().Persist(&saved); err != nil {
			t.Fatal(err)
		}
		if err := a.state.RestoreAt(&saved, 40); err != nil {
			t.Fatal(err)
		}
		add(t, a.state, registration(50))
		time.Sleep(minPause) // the change may have missed the batch of the restore
		synctest.Wait()
		sameRows(t, v.State(), a.state)
		if s := v.Status(); s.Resyncs != 1 || !s.Connected {
			t.Errorf("%+v", s)
		}
		if got := c.requests(); len(got) != 1 {
			t.Errorf("the feed was opened again: %q", got)
		}
		stop()
	})
}

// A View follows a View. Both equal the source, and the first one's age is passed on.
func TestRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newServer("a", filled(t, 5))
		first, _, stopFirst := following(t, Config{}, a)
		synctest.Wait()
		relay := newServer("relay", first.State())
		second, _, stopSecond := following(t, Config{}, relay)
		for i := range 10 {
			add(t, a.state, registration(10+i))
			synctest.Wait()
			time.Sleep(minPause)
		}
		synctest.Wait()
		sameRows(t, second.State(), a.state)
		src := Source(first)
		a.set(func(s *server) { s.down = true })
		a.cut()
		time.Sleep(10 * time.Second)
		if !src.Ready() || src.Age() < 9*time.Second || src.Leader() != "a:8300" {
			t.Errorf("ready %v, age %v, leader %s", src.Ready(), src.Age(), src.Leader())
		}
		stopSecond()
		stopFirst()
	})
}

func TestMaxStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newServer("a", filled(t, 5))
		v, _, stop := following(t, Config{MaxStale: time.Minute}, a)
		time.Sleep(time.Second)
		a.set(func(s *server) { s.down = true })
		a.cut()
		for _, at := range []time.Duration{30 * time.Second, 59 * time.Second, 62 * time.Second} {
			time.Sleep(at - v.Status().Age)
			if s := v.Status(); s.Ready != (at < time.Minute) {
				t.Errorf("at %v: %+v", at, s)
			}
		}
		a.set(func(s *server) { s.down = false })
		time.Sleep(2 * maxBackoff)
		if s := v.Status(); !s.Ready {
			t.Errorf("back again: %+v", s)
		}
		stop()
	})
}

// Servers that are down are retried immediately, and then less and less often.
func TestBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newServer("a", filled(t, 5))
		v, c, stop := following(t, Config{}, a)
		time.Sleep(3 * time.Second)
		c.requests()
		a.set(func(s *server) { s.down = true })
		a.cut()
		synctest.Wait()
		if got := c.requests(); len(got) != 1 {
			t.Errorf("asked at once: %q", got)
		}
		time.Sleep(time.Minute)
		if n := len(c.requests()); n < 15 || n > 70 {
			t.Errorf("asked %d times in a minute", n)
		}
		if s := v.Status(); !s.Ready || s.Age < time.Minute {
			t.Errorf("%+v", s)
		}
		stop()
	})
}

func TestNewRefuses(t *testing.T) {
	for i, cfg := range []Config{{}, {Open: (&cluster{}).open}} {
		if _, err := New(cfg); err == nil {
			t.Error(fmt.Sprint("config ", i, " was accepted"))
		}
	}
}

func TestBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, _, stop := following(t, Config{}, newServer("a", filled(t, 5)))
		defer stop()
		synctest.Wait()
		at := v.Status().Index
		if n := v.Status().Behind; n != 0 {
			t.Errorf("behind by %d once everything came", n)
		}
		v.connected("b", at+7)
		if n := v.Status().Behind; n != 7 {
			t.Errorf("behind by %d, want 7", n)
		}
		time.Sleep(2 * heartbeat)
		synctest.Wait()
		if n := v.Status().Behind; n != 0 {
			t.Errorf("behind by %d once the server said otherwise", n)
		}
		v.connected("c", 1)
		if n := v.Status().Behind; n != 0 {
			t.Errorf("behind by %d a server that is behind us", n)
		}
	})
}

// An upgraded agent's copy lacks ACLs. It reloads once, and then gets each change immediately. Its file has no secrets.
func TestFollowACL(t *testing.T) {
	const secret = "5ec4e700-0000-4000-8000-000000000001"
	token := func(id string) *command.ChangeACL {
		return &command.ChangeACL{Change: acl.InitialToken(secret+id, acl.Fresh{ID: "10000000-0000-4000-8000-00000000000" + id, Now: time.Now()})}
	}
	file := filepath.Join(t.TempDir(), "catalog")
	synctest.Test(t, func(t *testing.T) {
		a := newServer("a", filled(t, 3))
		add(t, a.state, &command.SetLevel{Level: 2}, token("1"))
		older, c, stop := following(t, Config{File: file}, a)
		synctest.Wait()
		if older.State().Snapshot().ACLIndex() != 0 || older.State().Applied() != 5 {
			t.Errorf("an older version at %d gets ACLs", older.State().Applied())
		}
		add(t, a.state, token("2"))
		time.Sleep(time.Second)
		if got := c.requests(); !slices.Equal(got, []string{"a 0"}) || older.State().Applied() != 6 {
			t.Errorf("an older version stumbles: it asks for %q", got)
		}
		stop()

		a.set(func(s *server) { s.level = catalog.Level })
		v, c, stop := following(t, Config{File: file}, a)
		time.Sleep(time.Second)
		if got := c.requests(); !slices.Equal(got, []string{"a 6", "a 0"}) {
			t.Errorf("after the upgrade the agent asks for %q", got)
		}
		sameRows(t, v.State(), a.state)
		add(t, a.state, token("3"))
		synctest.Wait()
		if _, has := v.State().Snapshot().ACL().Token("10000000-0000-4000-8000-000000000003"); !has {
			t.Error("a new token did not come at once")
		}
		stop()
		var saved []byte
		err := decompress(bytes.NewReader(rowsIn(t, file)), func(plain io.Reader) (err error) {
			saved, err = io.ReadAll(plain)
			return err
		})
		if err != nil || bytes.Contains(saved, []byte("5ec4e700")) || !bytes.Contains(saved, []byte("SecretHash")) {
			t.Errorf("the file has a secret or no token, %v", err)
		}

		v, c, _ = following(t, Config{File: file}, a)
		time.Sleep(time.Second)
		if got := c.requests(); !slices.Equal(got, []string{"a 7"}) {
			t.Errorf("after a restart the agent asks for %q", got)
		}
		sameRows(t, v.State(), a.state)
	})
}

// A View learns the list of datacenters when it changes and when it switches servers. An older server sends none.
func TestDatacentersAreSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list := func(names ...string) *catalog.Datacenters {
			d := &catalog.Datacenters{Stopped: []catalog.StoppedFailover{{Datacenter: "us", Reason: "disks"}}}
			for _, n := range names {
				d.Known = append(d.Known, catalog.Datacenter{Name: n, Servers: []string{"s1." + n}, RTT: time.Millisecond})
			}
			return d
		}
		a, b := newServer("a", filled(t, 5)), newServer("b", filled(t, 5))
		b.datacenters = list("ap")
		v, _, stop := following(t, Config{}, a, b)
		expect := func(when string, want ...string) {
			t.Helper()
			time.Sleep(heartbeat)
			synctest.Wait()
			got := v.Datacenters()
			if len(want) == 0 && got == nil {
				return
			}
			names := []string{}
			if got != nil {
				for _, k := range got.Known {
					names = append(names, k.Name)
				}
			}
			if reason, stopped := got.StoppedFor("US"); len(names) != len(want) || !stopped || reason != "disks" {
				t.Fatalf("%s: %+v, want %v", when, got, want)
			}
			for i := range want {
				if names[i] != want[i] {
					t.Fatalf("%s: %v, want %v", when, names, want)
				}
			}
		}
		expect("nothing is agreed on")
		a.set(func(s *server) { s.datacenters = list("us", "ap") })
		expect("set", "us", "ap")
		a.set(func(s *server) { s.datacenters = list() })
		expect("all are gone", []string{}...)
		a.set(func(s *server) { s.down = true })
		a.cut()
		expect("the next server", "ap")
		a.set(func(s *server) { s.down, s.datacenters = false, nil })
		b.set(func(s *server) { s.down = true })
		b.cut()
		expect("one that says nothing")
		a.set(func(s *server) { s.ready, s.datacenters = false, list("old") })
		expect("one that is being loaded")
		stop()
	})
}
