package doctor

import (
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

	for _, tc := range []struct {
		name  string
		found []Finding
		want  string // a part of the only warning; "" for none
	}{
		{"no max_level", evaluateLevel(map[string]string{"level": "7"}, 0), ""},
		{"a finished upgrade", evaluateLevel(map[string]string{"level": "7"}, 7), ""},
		{"a kept level", evaluateLevel(map[string]string{"max_level": "6", "newest_level": "7"}, 0), "set max_level to 7 on the servers"},
		{"a setting that came too late", evaluateLevel(map[string]string{"level": "7"}, 6), "an older release cannot read its data"},

		{"three of three", servers(3, true, true, true), ""},
		{"five of five", servers(5, true, true, true, true, true), ""},
		{"five of three", servers(3, true, true, true, true, true), "set-config -min-quorum 5"},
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
