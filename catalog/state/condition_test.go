package state

import (
	"testing"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

func TestUnconfirmedFailuresAndSessions(t *testing.T) {
	fail := func(is catalog.Condition) command.Command {
		return &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Critical, Condition: is}
	}
	gap, confirmed, pass := fail(health.Unconfirmed), fail(""), &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Passing}
	lock := &command.CreateSession{Session: catalog.Session{ID: queryID(1), Node: "n1", ServiceChecks: []string{"web"}, Behavior: "release"}}
	again := instance("n1", "10.0.0.1", "web1", "web", &catalog.Check{ID: "web", ServiceID: "web1", Status: catalog.Critical, Condition: health.Unconfirmed})
	tagged := instance("n1", "10.0.0.1", "web1", "web")
	tagged.Instance.Tags = []string{"v2"}
	type steps = []command.Command
	for _, c := range []struct {
		name  string
		level int
		steps steps
		kept  bool
	}{
		{"a gap", 5, steps{lock, gap, pass}, true},
		{"a gap that is confirmed", 5, steps{lock, gap, confirmed}, false},
		{"an ordinary failure", 5, steps{lock, confirmed}, false},
		{"a registration during a gap", 5, steps{lock, gap, again, tagged}, true},
		{"a session that starts during a gap", 5, steps{gap, lock, pass}, true},
		{"and ends with the confirmation", 5, steps{gap, lock, confirmed}, false},
		{"a condition of a later release", 5, steps{lock, fail("later")}, false},
		{"older servers know no gaps", 4, steps{lock, gap}, false},
		{"nor in registrations", 4, steps{lock, again}, false},
	} {
		s := New()
		apply(t, s, &command.SetLevel{Level: c.level}, instance("n1", "10.0.0.1", "web1", "web", &catalog.Check{ID: "web", ServiceID: "web1", Status: catalog.Passing}))
		apply(t, s, c.steps...)
		if session, _ := s.Snapshot().Session(queryID(1)); (session != nil) != c.kept {
			t.Errorf("%s: the session is %v", c.name, session)
		}
	}
}

// Older releases drop conditions when they decode a command. Their followers must keep our digest at every level, and
// their servers below level 5.
func TestOlderReleasesAgreeWithoutConditions(t *testing.T) {
	conditions := rapid.SampledFrom([]catalog.Condition{"", health.Unconfirmed, health.Unconfirmed, health.Alive, health.Dead, health.HostDown})
	rapid.Check(t, func(t *rapid.T) {
		level := rapid.IntRange(4, 5).Draw(t, "level")
		current, older := New(), New()
		if level == 5 {
			older = NewFollower()
		}
		for n := range rapid.IntRange(2, 40).Draw(t, "commands") {
			check := catalog.Check{
				ID: rapid.SampledFrom([]string{"web", catalog.SerfHealth}).Draw(t, "check"), Condition: conditions.Draw(t, "condition"),
				Status: rapid.SampledFrom([]catalog.Status{catalog.Passing, catalog.Critical, catalog.Critical}).Draw(t, "status"),
			}
			register := rapid.Bool().Draw(t, "register")
			for _, s := range []*State{current, older} {
				var c command.Command = &command.SetStatus{Node: "n1", CheckID: check.ID, Status: check.Status, Condition: check.Condition}
				if n == 0 {
					c = &command.SetLevel{Level: level}
				} else if register {
					c = instance("n1", "10.0.0.1", "web1", "web", new(check))
				}
				_, _ = s.Apply(s.Applied()+1, logged(t, c)) // a status of a missing check fails in both
				check.Condition = ""
			}
			if a, b := current.Snapshot().FeedDigest(4), older.Snapshot().FeedDigest(4); a != b {
				t.Fatalf("the digests are %x and %x", a, b)
			}
			for _, c := range current.Snapshot().ChecksOn("n1") {
				if c.Condition != "" && (level == 4 || health.FromOverlay(c)) {
					t.Fatalf("level %d stores %+v", level, c)
				}
			}
		}
	})
}

// Old log entries replay with the serials that they had.
func TestSerialByLevel(t *testing.T) {
	node := func(is catalog.Condition) command.Command {
		return instance("n1", "10.0.0.1", "web1", "web", health.NodeCheck("n1", is))
	}
	status := func(s catalog.Status) command.Command {
		return instance("n1", "10.0.0.1", "web1", "web", &catalog.Check{ID: "web", ServiceID: "web1", Status: s})
	}
	for name, c := range map[string]struct {
		from, to command.Command
		since    int // the first level at which the serial moves; 0: none
	}{
		"a node stops reporting":           {node(health.Alive), node(health.Announcing), 4},
		"and loses a lock":                 {node(health.Announcing), node(health.LostLock), 5},
		"a dead node is back but unsynced": {node(health.Dead), node(health.Unsynced), 0},
		"a hidden warning turns critical":  {status(catalog.Warning), status(catalog.Critical), 5},
	} {
		for level := 4; level <= 5; level++ {
			s := New()
			apply(t, s, &command.SetLevel{Level: level}, &command.SetZone{Settings: catalog.ZoneSettings{OnlyPassing: true}}, c.from)
			was, _ := s.Snapshot().ZoneSerial()
			apply(t, s, c.to)
			if is, _ := s.Snapshot().ZoneSerial(); (is != was) != (c.since != 0 && level >= c.since) {
				t.Errorf("%s at level %d: the serial was %d, and is %d", name, level, was, is)
			}
		}
	}
}

// Lateness ends cached DNS answers. It moves no index, so blocking queries keep waiting.
func TestLatenessIsStoredFromItsLevelOn(t *testing.T) {
	for level, want := range map[int]bool{catalog.LevelLate - 1: false, catalog.LevelLate: true} {
		s := New()
		check := &catalog.Check{ID: "web", ServiceID: "web1", Status: catalog.Passing}
		apply(t, s, &command.SetLevel{Level: level}, instance("n1", "10.0.0.1", "web1", "web", check))
		before := s.Snapshot().ServiceIndex("web")

		apply(t, s, &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Passing, Condition: health.Late})
		woken := false
		select {
		case <-before.Changed:
			woken = true
		default:
		}

		if late := health.IsLate(s.Snapshot().Check("n1", "web")); late != want || woken != want {
			t.Errorf("level %d: late is %v, and woken is %v", level, late, woken)
		}
		if index := s.Snapshot().ServiceIndex("web").Index; index != before.Index {
			t.Errorf("level %d: the index moves from %d to %d", level, before.Index, index)
		}
	}
}

func TestTheCauseOfLatenessIsStoredFromItsLevelOn(t *testing.T) {
	lateBy := func(cause catalog.LateCause) command.Command {
		return &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Passing, Condition: health.Late, LateCause: cause}
	}

	for level, want := range map[int]health.Grade{catalog.LevelCauses - 1: health.Slow, catalog.LevelCauses: health.Flaky} {
		s := New()
		check := &catalog.Check{ID: "web", ServiceID: "web1", Status: catalog.Passing}
		apply(t, s, &command.SetLevel{Level: level}, instance("n1", "10.0.0.1", "web1", "web", check), lateBy(catalog.Slow))
		before := s.Snapshot().ServiceIndex("web")

		apply(t, s, lateBy(catalog.Flaky))
		woken := false
		select {
		case <-before.Changed:
			woken = true
		default:
		}

		if grade := health.GradeOf(s.Snapshot().Check("n1", "web")); grade != want || woken != (want == health.Flaky) {
			t.Errorf("level %d: the grade is %d, and woken is %v", level, grade, woken)
		}
		if index := s.Snapshot().ServiceIndex("web").Index; index != before.Index {
			t.Errorf("level %d: the index moves from %d to %d", level, before.Index, index)
		}

		for release, want := range map[int]health.Grade{catalog.LevelCauses - 1: health.Slow, catalog.LevelCauses: want} {
			follower := NewFollower()
			followAsRelease(t, follower, s, release)

			copied := follower.Snapshot()
			if health.GradeOf(copied.Check("n1", "web")) != want || copied.FeedDigest(release) != s.Snapshot().FeedDigest(release) {
				t.Errorf("level %d: a follower of level %d differs, and has %+v", level, release, copied.Check("n1", "web"))
			}
		}
	}
}

func TestTheEndOfADrainIsStoredFromItsLevelOn(t *testing.T) {
	const id = catalog.ServiceMaintenancePrefix + "web1"

	for level, want := range map[int]catalog.Condition{catalog.LevelCauses - 1: "", catalog.LevelCauses: health.DrainOver} {
		s := New()
		check := &catalog.Check{ID: id, ServiceID: "web1", Status: catalog.Critical, Condition: health.DrainOver}
		apply(t, s, &command.SetLevel{Level: level}, instance("n1", "10.0.0.1", "web1", "web", check))

		if got := s.Snapshot().Check("n1", id).Condition; got != want {
			t.Errorf("level %d: the condition is %q, want %q", level, got, want)
		}
	}
}
