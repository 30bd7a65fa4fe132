package doctor

import (
	"strings"
	"testing"

	"muster/catalog/api"
)

func TestFailedWritesAreReported(t *testing.T) {
	healthy := &agentInfo{self: &api.AgentSelf{}}
	broken := &agentInfo{self: &api.AgentSelf{Stats: map[string]map[string]string{
		"agent": {"unsaved": "no space left"}, "log": {"enable_syslog": "no daemon"},
	}}}
	for _, c := range []*agentInfo{healthy, {}} {
		if found := append(checkUnsaved(t.Context(), c), checkLog(t.Context(), c)...); len(found) > 0 {
			t.Errorf("without a problem: %v", found)
		}
	}
	if f := checkUnsaved(t.Context(), broken); len(f) != 1 || f[0].Level != Fail || !strings.Contains(f[0].Text, "no space left") {
		t.Errorf("unsaved: %v", f)
	}
	if f := checkLog(t.Context(), broken); len(f) != 1 || f[0].Level != Warn || !strings.Contains(f[0].Text, "enable_syslog") {
		t.Errorf("log: %v", f)
	}
}
