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
func TestLargeRestoreListsTheServicesThatFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "")
		s.cfg.MaxBytes = 2 * bytesPerNetChange
		s.commit(deploy, founding(), register("n1", "api-1"), register("n1", "db-1"), register("n1", "db-2"),
			register("n1", "web-1"))
		backup := s.state.Snapshot()
		s.commit(deploy, &command.Register{Node: catalog.Node{Name: "n1", Address: "10.9.9.9"}})
		before, earlier := s.state.Snapshot(), time.Now()
		time.Sleep(time.Hour)
		s.restore(backup)
		s.expect(Query{Since: time.Now()}, nil, `
			cluster: restored | a snapshot replaced all data
			cluster: gap | a snapshot changed more instances than history.max_bytes has room for
			node n1: changed | now 10.0.0.1
			instance api n1 api-1: changed | now 10.0.0.1:80
			instance web n1 web-1: changed | now 10.0.0.1:80`)
		if got, past := s.instancesAt(earlier); !slices.Equal(got, instancesIn(before)) || len(past.Doubts) != 1 {
			t.Errorf("got %q with the doubts %q, want %q with one", got, past.Doubts, instancesIn(before))
		}
		s.expectPast(time.Now(), backup)
	})
}

func TestRestoreWithoutRoomStillListsHoldsAndOutages(t *testing.T) {
	hold := func(node, reason string) command.Command {
		return &command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Node: node}, Reason: reason}}
	}
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "")
		s.cfg.MaxBytes = bytesPerNetChange - 1
		s.commit(nil, founding(), hold("n1", "stays"), hold("n2", "disks"), hold("n3", "fans"))
		backup := s.state.Snapshot()
		s.commit(nil, hold("n2", "kernel"), &command.LiftHold{Selection: catalog.Selection{Node: "n3"}},
			hold("n4", "cables"), register("n5", "web-1"))
		time.Sleep(time.Hour)
		s.restore(backup)
		s.expect(Query{Since: time.Now()}, nil, `
			cluster: restored | a snapshot replaced all data
			cluster: gap | a snapshot changed more instances than history.max_bytes has room for
			hold n2 node=n2: changed | disks
			hold n3 node=n3: created | fans
			hold n4 node=n4: lifted | cables
			node n5: deregistered
			service web: no healthy instance | none is registered`)
	})
}

func TestRestoreAtAFollower(t *testing.T) {
	for name, c := range map[string]struct {
		missed command.Command
		late   time.Duration
		gaps   int // until it has copied the leader's events
	}{
		"it is current":      {},
		"it returns later":   {late: time.Hour, gaps: 1},
		"it missed an entry": {missed: maintain("n1", "web-1", "kernel"), gaps: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader, follower := newServer(t, ""), newServer(t, "")
				follower.follows = true
				leader.commit(deploy, founding(), register("n1", "web-1"))
				backup := leader.state.Snapshot()
				leader.commit(deploy, register("n1", "web-2"))
				follower.state.ApplyAll(leader.log)
				time.Sleep(time.Hour)
				follower.Confirm(time.Now())
				if c.missed != nil {
					leader.commit(deploy, c.missed)
				}
				before, earlier := leader.state.Snapshot(), time.Now()
				time.Sleep(time.Second)
				leader.restore(backup)
				restoredAt := time.Now()
				time.Sleep(c.late)
				follower.load(leader.state.Snapshot())
				if _, past := follower.instancesAt(earlier); len(past.Doubts) != c.gaps {
					t.Errorf("before the copy: got the doubts %q, want %d", past.Doubts, c.gaps)
				}

				go follower.fill(t.Context(), leader)
				time.Sleep(time.Minute)
				follower.expect(Query{}, nil, describe(leader.events(Query{}, nil)))
				follower.expectPast(earlier, before)
				follower.expectPast(restoredAt, backup)
			})
		})
	}
}

func TestLateFollowerKeepsTheOrderOfEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := newServer(t, ""), newServer(t, "")
		follower.follows = true
		leader.commit(nil, founding(), register("n1", "web-1"))
		backup := leader.state.Snapshot()
		leader.commit(nil, register("n1", "web-2"))
		follower.state.ApplyAll(leader.log)
		leader.restore(backup)
		restored := leader.state.Snapshot()
		leader.commit(nil, register("n1", "web-3"))
		registered := time.Now()
		time.Sleep(3 * time.Second)
		follower.load(restored)
		follower.state.ApplyAll(leader.log[len(leader.log)-1:])
		follower.expectPast(registered, leader.state.Snapshot())
	})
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
