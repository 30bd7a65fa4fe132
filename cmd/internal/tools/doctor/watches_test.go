package doctor

import (
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/catalog/stats"
)

func TestFailedHandlersAreNamed(t *testing.T) {
	if found := checkWatches(t.Context(), &agentInfo{}); len(found) > 0 {
		t.Errorf("without an agent: %v", found)
	}

	for list, remedy := range map[stats.List]string{
		stats.RepeatableHandlers: "run `muster reload`",
		stats.FinalHandlers:      "change the key's value, or send the event again",
	} {
		info := stats.Values{}
		info.SetText(list.Item("1"), "the handler has failed")

		found := checkWatches(t.Context(), &agentInfo{self: &api.AgentSelf{Stats: info}})
		if len(found) != 1 || found[0].Level != Warn || !strings.Contains(found[0].Remedy, remedy) {
			t.Errorf("%s: got %v, want a warning with %q", list, found, remedy)
		}
	}
}
