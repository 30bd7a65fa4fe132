package doctor

import (
	"testing"

	"muster/catalog/stats"
)

func TestEvaluateReach(t *testing.T) {
	info := stats.Values{}
	if got := evaluateReach(info); len(got) > 0 {
		t.Errorf("findings while all hosts are in reach: %v", got)
	}

	info.SetInt(stats.OutOfReach, 2)
	info.SetText(stats.OutOfReachHosts, "b1; b2")
	findingsCase{
		"two hosts", evaluateReach(info),
		"warn the agent cannot reach 2 of the hosts that its catalog has as alive, so its DNS answers prefer others: b1; b2",
	}.check(t)
}
