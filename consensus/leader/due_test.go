package leader

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/catalog/zonekeys"
	"muster/consensus/gossip"
)

// noon is the time from which the cases of this file count.
var noon = time.Date(2030, time.June, 1, 12, 0, 0, 0, time.UTC)

// stateWith returns a state of the newest level, with the node n1, after some commands.
func stateWith(t *testing.T, commands ...command.Command) *state.State {
	t.Helper()

	rows := state.New()
	commitTo(t, rows, &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	commitTo(t, rows, &command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}})
	commitTo(t, rows, commands...)
	return rows
}

func commitTo(t *testing.T, rows *state.State, commands ...command.Command) {
	t.Helper()

	for _, c := range commands {
		if _, err := rows.Apply(rows.Applied()+1, c); err != nil {
			t.Fatalf("%T: %v", c, err)
		}
	}
}

// Holds, tokens and records follow the same rules for their dates.
func TestWhatIsDueAtADate(t *testing.T) {
	const never = time.Duration(0)

	// Each duty gets one row that ends some time after noon. It reports whether it removes that row.
	duties := map[string]func(t *testing.T, lifetime time.Duration, clock clockReading) (bool, time.Duration){
		"hold": func(_ *testing.T, lifetime time.Duration, clock clockReading) (bool, time.Duration) {
			hold := &catalog.Hold{}
			if lifetime != never {
				hold.Until = noon.Add(lifetime)
			}

			lift, pause := dueHold([]*catalog.Hold{hold}, clock)
			return lift != nil, pause
		},
		"token": func(t *testing.T, lifetime time.Duration, clock clockReading) (bool, time.Duration) {
			token := &acl.Token{AccessorID: "accessor", SecretID: "secret"}
			if lifetime != never {
				token.ExpirationTime = new(noon.Add(lifetime))
			}
			rows := stateWith(t, &command.ChangeACL{Change: acl.Change{SetToken: token}})

			deletions, pause := dueTokens(rows.Snapshot().ACL(), clock)
			return len(deletions) > 0, pause
		},
		"record": func(t *testing.T, lifetime time.Duration, clock clockReading) (bool, time.Duration) {
			key := dynamic.Key{Name: "dhcp", Algorithm: "hmac-sha256", Secret: make(dynamic.Secret, 32), Names: []string{"*"}}
			id := dynamic.ID{Owner: dynamic.MakeName([]string{"host"}, false), Type: 1, Data: []byte{10, 0, 0, 1}}
			rows := stateWith(t, &command.SetTSIGKey{Key: key})
			commitTo(t, rows, &command.ChangeRecords{
				Key: "dhcp", KeyIndex: rows.Applied(), Basis: rows.Snapshot().RecordsIndex(),
				Put: []dynamic.Record{{ID: id, Key: "dhcp", Written: noon, Lifetime: lifetime}},
			})

			drop, pause := dueRecords(rows.Snapshot(), clock)
			return drop != nil, pause
		},
	}

	for _, tc := range []struct {
		name          string
		lifetime, age time.Duration
		agreed        bool
		due           bool
		pause         time.Duration // only for a row that stays, because a removal starts the next pass
	}{
		{"a row without a date stays", never, 1000 * time.Hour, true, false, idleInterval},
		{"a near date sets the pause", time.Hour, time.Hour - 7*time.Second, true, false, 7 * time.Second},
		{"a far date is checked again, because clocks jump", time.Hour, 0, true, false, idleInterval},
		{"a row goes after its date", time.Hour, time.Hour + time.Second, true, true, 0},
		{"nothing goes without a common time", time.Hour, 2 * time.Hour, false, false, pendingInterval},
	} {
		for row, duty := range duties {
			due, pause := duty(t, tc.lifetime, clockReading{now: noon.Add(tc.age), agreed: tc.agreed})

			if due != tc.due {
				t.Errorf("%s: the %s is due: %v, want %v", tc.name, row, due, tc.due)
			}
			if !due && pause != tc.pause {
				t.Errorf("%s: the pause for a %s is %v, want %v", tc.name, row, pause, tc.pause)
			}
		}
	}
}

func TestDueZoneKeys(t *testing.T) {
	key := func(n byte) zonekeys.Key {
		return zonekeys.Key{Public: append(make([]byte, 63), n), Private: zonekeys.Secret{n}}
	}
	steady := zonekeys.New(key(1), zonekeys.DefaultHoldDown, noon)
	rolling, err := steady.Roll(key(2), true, noon)
	if err != nil {
		t.Fatal(err)
	}
	step := rolling.DueFirst()

	for _, tc := range []struct {
		name  string
		set   *zonekeys.Set
		clock clockReading
		want  string // the keys after the step; empty if none is due
		pause time.Duration
	}{
		{"no keys", nil, clockReading{noon, true}, "", time.Hour},
		{"no rollover", steady, clockReading{step, true}, "", time.Hour},
		{"before a step", rolling, clockReading{step.Add(-7 * time.Second), true}, "", 7 * time.Second},
		{"at a step", rolling, clockReading{step, true}, "leaving, active", minRetryDelay},
		{"no step without a common time", rolling, clockReading{step, false}, "", pendingInterval},
	} {
		due, pause := dueZoneKeys(tc.set, tc.clock)

		got := ""
		if due != nil {
			got = due.Keys.String()
		}
		if got != tc.want || pause != tc.pause {
			t.Errorf("%s: the step is %q and the pause %v, want %q and %v", tc.name, got, pause, tc.want, tc.pause)
		}
	}
}

// Sessions, their grace, lock delays and guards follow the same rules for their durations. Each lasts 20 s here.
func TestWhatIsDueAfterADuration(t *testing.T) {
	type dueFunc func(snap *state.Snapshot, now time.Time) (count int, next time.Time)

	n1 := catalog.Node{Name: "n1", Address: "10.0.0.1"}
	session := func(s catalog.Session) command.Command {
		s.ID = "s"
		s.Node = "n1"
		s.Behavior = catalog.ReleaseKeys
		return &command.CreateSession{Session: s}
	}
	nodeIs := func(condition catalog.Condition) command.Command {
		return &command.Register{Node: n1, Checks: []*catalog.Check{health.NodeCheck("n1", condition)}}
	}

	for _, duty := range []struct {
		name    string
		rows    []command.Command
		newTerm func() dueFunc
	}{
		{
			name:    "session",
			rows:    []command.Command{session(catalog.Session{TTL: 10 * time.Second})},
			newTerm: func() dueFunc { return counted((&SessionClock{}).due) },
		},
		{
			name: "grace",
			rows: []command.Command{
				nodeIs(health.Alive), session(catalog.Session{NodeChecks: []string{catalog.SerfHealth}}), nodeIs(health.Dead),
			},
			newTerm: func() dueFunc {
				grace := func() time.Duration { return 20 * time.Second }
				return counted((&graceClock{grace: grace, silentSince: func(string) time.Time { return time.Time{} }}).due)
			},
		},
		{
			name: "lock delay",
			rows: []command.Command{
				session(catalog.Session{LockDelay: 20 * time.Second}),
				&command.SetKey{Key: []byte("k"), Acquire: "s"},
				&command.DestroySession{ID: "s"},
			},
			newTerm: func() dueFunc { return counted((&delayClock{}).due) },
		},
		{
			name: "guard",
			rows: []command.Command{
				&command.Register{
					Node:     n1,
					Instance: &catalog.Instance{ID: "web", Name: "web", Guard: &catalog.Guard{BrakePercent: 50, BrakeWindow: 20 * time.Second}},
					Checks:   []*catalog.Check{{ID: "up", ServiceID: "web", Status: catalog.Passing}},
				},
				&command.SetStatus{Node: "n1", CheckID: "up", Status: catalog.Critical},
			},
			newTerm: func() dueFunc { return counted((&guardClock{}).due) },
		},
	} {
		with := stateWith(t, duty.rows...).Snapshot()
		without := stateWith(t).Snapshot()

		var due dueFunc
		for _, pass := range []struct {
			name     string
			newTerm  bool
			snap     *state.Snapshot
			at, next time.Duration // after noon; next is 0 if the row is due
		}{
			{"the timer starts when the leader sees the row", true, with, 0, 20 * time.Second},
			{"another pass does not move it", false, with, 18 * time.Second, 20 * time.Second},
			{"the row is due on time", false, with, 20 * time.Second, 0},
			{"it is due again if the write has failed", false, with, 22 * time.Second, 0},
			{"a new leader starts again", true, with, 24 * time.Second, 44 * time.Second},
			{"the timer goes with its row", false, without, 26 * time.Second, 26*time.Second + time.Hour},
			{"a row that returns gets a new timer", false, with, 60 * time.Second, 80 * time.Second},
		} {
			if pass.newTerm {
				due = duty.newTerm()
			}
			count, next := due(pass.snap, noon.Add(pass.at))

			switch {
			case pass.next == 0 && count != 1:
				t.Errorf("%s: %s: %d rows are due, want 1", duty.name, pass.name, count)
			case pass.next != 0 && (count != 0 || next.Sub(noon) != pass.next):
				t.Errorf("%s: %s: %d rows are due, and the next pass is at %v, want none and %v",
					duty.name, pass.name, count, next.Sub(noon), pass.next)
			}
		}
	}
}

// counted returns a function like due that only counts what is due.
func counted[T any](due func(*state.Snapshot, time.Time) ([]T, time.Time)) func(*state.Snapshot, time.Time) (int, time.Time) {
	return func(snap *state.Snapshot, now time.Time) (int, time.Time) {
		rows, next := due(snap, now)
		return len(rows), next
	}
}

func TestMovedCoordinates(t *testing.T) {
	stored := catalog.NodeCoordinate{Node: "n1", Coord: catalog.Coordinate(distant(10))}
	snap := stateWith(t,
		&command.Register{Node: catalog.Node{Name: "n2", Address: "10.0.0.2"}},
		&command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{stored}},
	).Snapshot()

	unmeasured := distant(0)
	unmeasured.Error = initialError

	for _, tc := range []struct {
		name, member string
		at           gossip.Coordinate
		due          bool
	}{
		{"a member has stayed", "n1", distant(10), false},
		{"a member has moved", "n1", distant(50), true},
		{"a restarted agent keeps its old coordinate", "n1", unmeasured, false},
		{"a node has no coordinate yet", "n2", unmeasured, true},
		{"a member has no node", "n3", distant(50), false},
	} {
		moved := (&coordinateSync{}).moved(snap, map[string]gossip.Coordinate{tc.member: tc.at})

		if due := len(moved) > 0; due != tc.due {
			t.Errorf("%s: a write is due: %v, want %v", tc.name, due, tc.due)
		}
	}
}

func TestDesiredDatacenters(t *testing.T) {
	known := &catalog.Datacenters{Known: []catalog.Datacenter{{Name: "us", Servers: []string{"s1.us", "s2.us"}}}}

	for _, tc := range []struct {
		name    string
		was     *catalog.Datacenters
		members []string
		want    string
	}{
		{"the own datacenter is not listed", nil, []string{"s1.dc1 alive"}, ""},
		{"a server brings its datacenter", nil, []string{"s1.us alive"}, "us [s1.us]"},
		{"gossip counts while a server is alive", known, []string{"s1.us alive"}, "us [s1.us]"},
		{"forgotten servers stay while none is alive", known, []string{"s1.us failed"}, "us [s1.us s2.us]"},
		{"a datacenter goes with its last server", known, []string{"s1.us left", "s2.us left"}, ""},
	} {
		wan := &fakeWAN{changed: make(chan struct{}), members: map[string]gossip.Member{}}
		wan.set(tc.members...)
		members, _ := wan.Members()

		var list []string
		for _, d := range (&datacenterSync{WAN: wan, home: "dc1"}).desired(tc.was, members) {
			list = append(list, fmt.Sprint(d.Name, " ", d.Servers))
		}
		if got := strings.Join(list, ", "); got != tc.want {
			t.Errorf("%s: the list is %q, want %q", tc.name, got, tc.want)
		}
	}
}
