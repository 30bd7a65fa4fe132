package leader

import (
	"cmp"
	"testing"
	"testing/synctest"

	"muster/catalog"
	"muster/consensus"
	"muster/consensus/gossip"
)

// The steps are those of fleet.run.
func TestDeadVotersBeyondTheSizeGo(t *testing.T) {
	for _, tc := range []struct {
		name     string
		founders int // 0 means three
		expect   int
		least    uint // min_quorum
		steps    string
		want     string // the voters
	}{
		{name: "three replace three", steps: "+4 +5 +6 1m -1 -2 15s -3 1m", want: "456"},
		{name: "also one by one", steps: "+4 1m +5 1m +6 1m -1 1m -2 1m -3 1m", want: "456"},
		{name: "also under changing leaders", steps: "+4 +5 +6 5s elect 1m -1 elect 1m -2 5s elect 1m -3 elect 1m", want: "456"},
		{name: "also days later", steps: "+4 +5 +6 72h -1 -2 1m -3 1m", want: "456"},
		{name: "a rollout is cancelled before the votes", steps: "+4 +5 2s -4 -5 1m", want: "123"},
		{name: "after two votes", steps: "+4 +5 1m -4 -5 1m", want: "123"},
		{name: "after an old server has gone", steps: "+4 +5 1m -1 1m -4 1m +1 1m -5 1m", want: "123"},
		{name: "the first new server is bad, and a fourth comes", steps: "+4 1m -4 +5 +6 +7 1m -1 -2 1m -3 1m", want: "567"},

		{name: "one of three keeps its vote", steps: "-1 2h", want: "123"},
		{name: "also if the cluster began with one", founders: 1, steps: "+2 +3 1m -1 2h", want: "123"},
		{name: "five by min_quorum keep theirs", least: 5, steps: "+4 +5 1m -1 -2 2h", want: "12345"},
		{name: "five by bootstrap_expect too", founders: 5, expect: 5, steps: "-1 -2 2h", want: "12345"},
		{name: "a new server replaces only the one that died first", founders: 5, least: 5, steps: "-1 1s -2 1m +6 2h", want: "23456"},

		{name: "not before it is dead for 10 s", steps: "+4 +5 1m -1 9s", want: "12345"},
		{name: "which a new leader counts again", steps: "+4 +5 1m -1 9s elect 9s", want: "12345"},
		{name: "not without clean-up", steps: "cleanup +4 +5 1m -4 -5 2h", want: "12345"},
		{name: "not without a majority", steps: "+4 +5 1m -3 -4 -5 2h", want: "12345"},
		{name: "a removed server returns", steps: "+4 +5 1m -1 -2 1m +1 +2 1m", want: "12345"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, cmp.Or(tc.founders, 3), tc.expect, tc.least)
				f.run(tc.steps)

				if got := f.voters(); got != tc.want {
					t.Errorf("the voters are %s, want %s", got, tc.want)
				}
			})
		})
	}
}

func TestSizeIsTheSameUnderEveryLeader(t *testing.T) {
	servers := []consensus.Server{{ID: "old"}, {ID: "new"}}

	for _, tc := range []struct {
		name string
		new  gossip.Member
		want int
	}{
		{"a live server expects five", gossip.Member{Status: gossip.Alive, Expect: 5}, 5},
		{"the growth is cancelled", gossip.Member{Status: gossip.Failed, Expect: 5}, 3},
	} {
		members := map[string]*gossip.Member{"old": {Status: gossip.Alive, Expect: 3}, "new": &tc.new}
		if got := sizeOf(catalog.DefaultAutopilot(), 3, servers, members); got != tc.want {
			t.Errorf("%s: the size is %d, want %d", tc.name, got, tc.want)
		}
	}
}
