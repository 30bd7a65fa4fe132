package leader

import (
	"cmp"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
	"muster/consensus"
	"muster/consensus/rpc"
)

// The steps are those of fleet.run.
func TestReplacementWithoutASize(t *testing.T) {
	for _, tc := range []struct {
		name     string
		founders int // 0 means three
		expect   int
		least    uint // min_quorum
		steps    string
		want     string // the voters
	}{
		{name: "three replace three", expect: 3, steps: "+4 +5 +6 1m -1 -2 15s -3 1m", want: "456"},
		{name: "also without a minimum", steps: "+4 +5 +6 1m -1 -2 15s -3 1m", want: "456"},
		{name: "also if they come one by one", steps: "+4 1m +5 1m +6 1m -1 1m -2 1m -3 1m", want: "456"},
		{name: "also under changing leaders", steps: "+4 +5 +6 5s elect 1m -1 elect 1m -2 5s elect 1m -3 elect 1m", want: "456"},
		{name: "also if the new ones restart", steps: "+4 +5 +6 5s +4 +5 +6 1m +4 +5 +6 -1 -2 1m -3 1m", want: "456"},
		{name: "two replace two, and the third keeps its seat", steps: "+4 +5 1m -1 -2 1m -3 2h", want: "345"},
		{name: "four replace four of five", founders: 5, steps: "+6 +7 +8 +9 1m -1 -2 -3 -4 1m -5 2h", want: "56789"},
		{name: "a new server replaces only one", founders: 5, steps: "-1 1s -2 1m +6 2h", want: "23456"},
		{name: "which a new leader knows", founders: 5, steps: "-1 1m +6 1m elect -2 2h", want: "23456"},
		{name: "a server that left was that one", founders: 5, steps: "+6 1m <1 1m -2 2h", want: "23456"},
		{name: "a death is no replacement", founders: 5, steps: "-1 -2 2h", want: "12345"},
		{name: "nor is a restart", founders: 5, steps: "-1 1m -2 5s +2 2h", want: "12345"},
		{name: "nor is a server that left and returns", founders: 5, steps: "<5 1m +5 1m -1 1s -2 2h", want: "12345"},
		{name: "nor is a new server that has died", steps: "+4 +5 1m -4 -5 2h", want: "12345"},
		{name: "not before the older one is dead for 10 s", steps: "+4 +5 1m -1 9s", want: "12345"},
		{name: "which a new leader counts again", steps: "+4 +5 1m -1 9s elect 9s", want: "12345"},
		{name: "within the hour", steps: "+4 +5 1m 59m -1 1m", want: "2345"},
		{name: "after the hour the cluster has grown", steps: "+4 +5 1m 1h -1 -2 2h", want: "12345"},
		{name: "a restart does not begin the hour again", steps: "+4 +5 1m 1h +4 +5 1m -1 1m", want: "12345"},
		{name: "the time of death counts", steps: "cleanup +4 +5 1m -1 -2 2h elect cleanup 1m", want: "345"},
		{name: "not without clean-up", steps: "cleanup +4 +5 +6 1m -1 -2 2h", want: "123456"},
		{name: "not below min_quorum", least: 5, steps: "+4 +5 1m -1 -2 2h", want: "12345"},
		{name: "not below bootstrap_expect", expect: 5, steps: "+4 +5 1m -1 -2 2h", want: "12345"},
		{name: "not below three", founders: 1, steps: "+2 +3 1m -1 2h", want: "123"},
		{name: "a removed server returns", steps: "+4 +5 +6 1m -1 -2 1m -3 1m +1 +2 1m", want: "12456"},
		{name: "and is a new one then", steps: "+4 +5 1m -1 -2 2h +1 +2 1m -3 -4 1m", want: "125"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, catalog.LevelSize-1, cmp.Or(tc.founders, 3), tc.expect, tc.least)
				f.run(tc.steps)

				if got := f.voters(); got != tc.want {
					t.Errorf("the voters are %s, want %s", got, tc.want)
				}
			})
		})
	}
}

// The level rises at the step "upgrade". The other steps are those of fleet.run.
func TestFirstSize(t *testing.T) {
	for _, tc := range []struct {
		name     string
		founders int
		expect   int
		least    uint // min_quorum before
		steps    string
		want     uint // min_quorum afterwards
	}{
		{name: "three need nothing", founders: 3, steps: "upgrade 1m"},
		{name: "five", founders: 5, steps: "upgrade 1m", want: 5},
		{name: "five with a lower min_quorum", founders: 5, least: 3, steps: "upgrade 1m", want: 5},
		{name: "seven", founders: 7, expect: 5, steps: "upgrade 1m", want: 7},
		{name: "nine get seven", founders: 9, steps: "upgrade 1m", want: 7},
		{name: "bootstrap_expect has the size already", founders: 5, expect: 5, steps: "upgrade 1m"},
		{name: "a higher min_quorum stays", founders: 5, least: 7, steps: "upgrade 1m", want: 7},
		{name: "the last server is still starting", founders: 5, steps: "-5 upgrade 5s +5 1m", want: 5},
		{name: "three have grown to five", founders: 3, steps: "+4 +5 2h upgrade 1m", want: 5},
		{name: "also lately, if they are upgraded in place", founders: 3, steps: "+4 +5 1m +4 +5 upgrade 1m", want: 5},
		{name: "five new ones have replaced five", founders: 5, steps: "+6 1m -1 1m +7 1m -2 1m upgrade 1m", want: 5},
		{name: "two of three replacements vote", founders: 3, steps: "+4 +5 1m upgrade 1m"},
		{name: "the third has no vote yet", founders: 3, steps: "+4 +5 1m +4 +5 1m +6 1s upgrade 1m"},
		{name: "all six vote", founders: 3, steps: "+4 +5 +6 2h upgrade 1m"},
		{name: "a rollout was cancelled", founders: 3, steps: "+4 +5 1m -4 -5 upgrade 1m"},
		{name: "it happens only once", founders: 3, steps: "upgrade 1m +4 +5 2h elect 1m"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, catalog.LevelSize-1, tc.founders, tc.expect, tc.least)
				f.run(tc.steps)

				if level := f.state.Snapshot().Level(); level != catalog.Level {
					t.Errorf("the level is %d, want %d", level, catalog.Level)
				}
				if got := f.autopilot().MinQuorum; got != tc.want {
					t.Errorf("min_quorum is %d, want %d", got, tc.want)
				}
			})
		})
	}
}

func TestClockSetBackReplacesNobody(t *testing.T) {
	k := ServerHealth{ServerStatus: rpc.ServerStatus{Arrival: &rpc.Arrival{Older: []string{"id-s1"}, Age: -time.Hour}}}
	if n, is := newcomerOf(k, time.Now()); is {
		t.Errorf("it counts as %+v", n)
	}
}

func TestArrivalFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "arrival")
		servers := []consensus.Server{{ID: "a", Voter: true}, {ID: "b"}, {ID: "new"}}
		open := func() *ArrivalRecorder {
			return NewArrivalRecorder("new", path, func() []consensus.Server { return servers }, slog.New(slog.DiscardHandler))
		}
		if got := open().Update(); got != nil {
			t.Errorf("without a vote: %+v", got)
		}
		servers[1].Voter, servers[2].Voter = true, true
		open().Update()
		time.Sleep(time.Minute)
		if got := open().Update(); got == nil || got.Age != time.Minute || !slices.Equal(got.Older, []string{"a"}) {
			t.Errorf("after a minute: %+v", got)
		}

		file, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.Replace(string(file), `"a"`, `"b"`, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := open().Update(); got != nil {
			t.Errorf("from a damaged file: %+v", got)
		}
		if _, err := os.Stat(path + atomicfile.DamagedSuffix); err != nil {
			t.Error(err)
		}
	})
}
