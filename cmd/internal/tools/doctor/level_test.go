package doctor

import (
	"slices"
	"strings"
	"testing"

	"muster/catalog/api"
)

func TestLevelAndSize(t *testing.T) {
	servers := func(size int, healthy ...bool) []Finding {
		health := &api.AutopilotHealth{Size: size}
		for _, is := range healthy {
			health.Servers = append(health.Servers, api.AutopilotServerHealth{Healthy: is, Voter: true})
		}

		return quorumFacts{health: health}.evaluateSize()
	}

	five := slices.Repeat([]api.AutopilotServerHealth{{Healthy: true, Voter: true}}, 5)
	withoutCleanup := quorumFacts{health: &api.AutopilotHealth{Size: 3, Servers: five}, keepsDead: true}

	level := func(server bool, setting int, pairs []string) []Finding {
		stats := map[string]string{}
		for pair := range slices.Chunk(pairs, 2) {
			stats[pair[0]] = pair[1]
		}

		info := map[string]map[string]string{"catalog": stats}
		return levelFacts{info: info, setting: setting, server: server, newest: 7}.evaluate()
	}
	onServer := func(setting int, stats ...string) []Finding { return level(true, setting, stats) }
	onClient := func(setting int, stats ...string) []Finding { return level(false, setting, stats) }

	for _, tc := range []struct {
		name  string
		found []Finding
		want  string // a part of the only warning; "" for none
	}{
		{"no max_level", onServer(0, "level", "7"), ""},
		{"a finished upgrade", onServer(7, "level", "7"), ""},
		{"a kept level", onServer(0, "max_level", "6", "newest_level", "7"), "set max_level to 7 on the servers"},
		{"a setting that came too late", onServer(6, "level", "7"), "a release of level 6 cannot read its data"},
		{"a setting that is too high", onServer(60, "level", "6"), "max_level is 60, and holds nothing back"},
		{"wrong files", onServer(0, "level_waits_for", "s1, s2"), "may hide a max_level on s1, s2"},
		{"only a client has the key", onClient(6), "a client ignores it"},
		{"all hosts have the key", onClient(6, "max_level", "6", "newest_level", "7"), "keeps the cluster at level 6"},
		{"a client has the key of a finished upgrade", onClient(7), ""},

		{"three of three", servers(3, true, true, true), ""},
		{"five of five", servers(5, true, true, true, true, true), ""},
		{"five of three", servers(3, true, true, true, true, true), "set-config -min-quorum 5"},
		{"four of three", servers(3, true, true, true, true), "set-config -min-quorum 5"},
		{"six of three", servers(3, true, true, true, true, true, true), "set-config -min-quorum 5"},
		{"six of five", servers(5, true, true, true, true, true, true), "set-config -min-quorum 7"},
		{"five of three without clean-up", withoutCleanup.evaluateSize(), ""},
		{"three of five", servers(5, true, true, true), "set-config -min-quorum 3"},
		{"four of five", servers(5, true, true, true, true), "set-config -min-quorum 3"},
		{"five of seven", servers(7, true, true, true, true, true), "set-config -min-quorum 5"},
		{"two of five are down", servers(5, true, true, true, false, false), ""},
		{"a single server", servers(3, true), ""},
		{"a cancelled rollout", servers(3, true, true, true, false, false), ""},
		{"a level without a size", servers(0, true, true, true, true, true), ""},
	} {
		switch {
		case tc.want == "" && len(tc.found) == 0:
		case tc.want != "" && len(tc.found) == 1 && tc.found[0].Level == Warn && strings.Contains(tc.found[0].String(), tc.want):
		default:
			t.Errorf("%s: got %v, want a warning with %q", tc.name, tc.found, tc.want)
		}
	}
}
