package doctor

import (
	"strings"
	"testing"

	"muster/catalog/api"
)

func TestCheckAddress(t *testing.T) {
	for _, tc := range []struct {
		name  string
		stats map[string]string
		level Level
		text  string
		skips bool // the checks of the cluster
	}{
		{"chosen", map[string]string{"address": "10.0.0.5", "reason": "the agent had it before"}, OK, "10.0.0.5, because the agent had it before", false},
		{"lost", map[string]string{"missing": "the host lacks 10.0.0.5", "waits": "false"}, Fail, "the host lacks 10.0.0.5", false},
		{"late", map[string]string{"missing": "the host lacks 10.0.0.5", "waits": "true"}, Fail, "the host lacks 10.0.0.5", true},
	} {
		c := &agentInfo{self: &api.AgentSelf{Stats: map[string]map[string]string{"address": tc.stats}}}
		found := checkAddress(t.Context(), c)
		if len(found) != 1 || found[0].Level != tc.level || !strings.Contains(found[0].Text, tc.text) {
			t.Errorf("%s: %+v, want %s %q", tc.name, found, tc.level, tc.text)
		}
		if skips := needsAddress(c) != ""; skips != tc.skips {
			t.Errorf("%s: skips the checks of the cluster: %v", tc.name, skips)
		}
	}
}
