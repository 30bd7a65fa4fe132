package timeline

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

func founding() command.Command {
	return &command.SetLevel{Level: catalog.Level, Lineage: catalog.NewLineage()}
}

// expectPast checks that At gives the instances of web in a state, without a doubt.
func (s *server) expectPast(when time.Time, want *state.Snapshot) {
	s.t.Helper()
	if got, past := s.instancesAt(when); !slices.Equal(got, instancesIn(want)) || len(past.Doubts) > 0 {
		s.t.Fatalf("at %v: got %q with the doubts %q, want %q", when, got, past.Doubts, instancesIn(want))
	}
}

func TestRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "")
		s.commit(nil, founding(), register("n1", "web-1"), register("n1", "web-2"))
		first := s.state.Snapshot()
		s.commit(nil, register("n2", "db-1"), status("n1", "web-2", catalog.Critical, ""))
		second := s.state.Snapshot()
		time.Sleep(time.Hour)
		start := time.Now()
		s.restore(first)
		s.commit(nil, set("a", ""))
		s.restore(second)
		s.commit(nil, status("n1", "web-2", catalog.Passing, ""))
		s.expect(Query{Since: start}, nil, `
			cluster: restored | a snapshot replaced all data
			node n2: deregistered
			instance db n2 db-1: deregistered | with its node
			service db: no healthy instance for 1s | none is registered
			instance web n1 web-2: entered DNS | check "web-2" passing
			key a: created
			cluster: restored | a snapshot replaced all data
			node n2: registered | 10.0.0.2
			instance web n1 web-2: left DNS | check "web-2" critical
			instance db n2 db-1: registered | 10.0.0.2:80
			instance web n1 web-2: entered DNS | check "web-2" passing`)
		s.expectPast(start.Add(-time.Minute), second)
		s.expectPast(start, first)
	})
}

// The restore changes one row, the address of n1, and with it the instances on that node.
func TestLargeRestoreHidesOnlyServicesThatDoNotFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "")
		s.cfg.MaxBytes = 2 * bytesPerNetChange
		s.commit(deploy, founding(), register("n1", "api-1"), register("n1", "db-1"), register("n1", "db-2"),
			register("n1", "web-1"), register("n2", "zoo-1"))
		backup := s.state.Snapshot()
		s.commit(deploy, &command.Register{Node: catalog.Node{Name: "n1", Address: "10.9.9.9"}})
		before, earlier := s.state.Snapshot(), time.Now()
		time.Sleep(time.Hour)
		s.restore(backup)
		s.expect(Query{Since: time.Now()}, nil, `
			cluster: restored | a snapshot replaced all data
			node n1: changed | now 10.0.0.1
			instance api n1 api-1: changed | now 10.0.0.1:80
			instance db: gap | a snapshot changed more instances than history.max_bytes has room for
			instance web n1 web-1: changed | now 10.0.0.1:80`)
		s.expectPast(earlier, before)
		for _, c := range []struct {
			service   string
			at        time.Time
			doubts    int
			hasAuthor bool
		}{
			{"db", earlier, 1, true},
			{"db", time.Now(), 0, false},
			{"zoo", earlier, 0, true},
			{"zoo", time.Now(), 0, true},
		} {
			past, err := s.At(Moment{Service: c.service, At: c.at}, &Reader{})
			must(t, err)
			if len(past.Doubts) != c.doubts || (past.Instances[0].By != nil) != c.hasAuthor {
				t.Errorf("got %+v, want %+v", past, c)
			}
		}
	})
}

func TestFollowerCopiesARestore(t *testing.T) {
	for name, missed := range map[string][]command.Command{
		"it missed only the restore": nil,
		"it also missed an entry":    {maintain("n1", "web-1", "kernel")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader, follower := newServer(t, ""), newServer(t, "")
				follower.follows = true
				leader.commit(deploy, founding(), register("n1", "web-1"))
				backup := leader.state.Snapshot()
				leader.commit(deploy, register("n1", "web-2"))
				follower.state.ApplyAll(leader.log)
				for _, c := range missed {
					leader.commit(deploy, c)
				}
				time.Sleep(time.Hour)
				before, restoredAt := leader.state.Snapshot(), time.Now()
				leader.restore(backup)
				time.Sleep(time.Hour)
				follower.load(leader.state.Snapshot())
				if _, past := follower.instancesAt(restoredAt); len(past.Doubts) != 1 {
					t.Errorf("before the copy: got the doubts %q, want one", past.Doubts)
				}

				go follower.fill(t.Context(), leader)
				time.Sleep(time.Minute)
				follower.expect(Query{}, nil, describe(leader.events(Query{}, nil)))
				follower.expectPast(restoredAt.Add(-time.Second), before)
				follower.expectPast(restoredAt, backup)
			})
		})
	}
}

func TestCrashBeforeTheNetChangesLeavesAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, t.TempDir())
		s.commit(deploy, founding(), register("n1", "web-1"))
		backup := s.state.Snapshot()
		s.commit(deploy, maintain("n1", "web-1", "kernel"))
		s.Sync()
		time.Sleep(time.Hour)
		s.restore(backup)
		restored := s.state.Snapshot()
		s.open()
		s.load(restored)
		if _, past := s.instancesAt(time.Now().Add(-time.Minute)); len(past.Doubts) != 1 {
			t.Errorf("got the doubts %q, want one", past.Doubts)
		}
		if _, past := s.instancesAt(time.Now()); past.Instances[0].By != nil {
			t.Errorf("an event before the gap explains %+v", past.Instances[0])
		}
	})
}
