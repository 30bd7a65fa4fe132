package doctor

import (
	"errors"
	"strings"
	"testing"
	"time"

	"muster/catalog/stats"
)

func TestOnlyAnAgentThatRunsOnTimeBlamesTheNetwork(t *testing.T) {
	for _, starved := range []bool{false, true} {
		info := stats.Values{}
		info.SetFlag(stats.Starved, starved)
		info.SetDuration(stats.OwnDelay, 12*time.Second)
		info.SetProblem(stats.FeedError, errors.New("timeout"), stats.HandshakeHangs)

		found := evaluateCPU(info)
		namesCPU := len(found) == 1 && strings.Contains(found[0].Text, "12s of the last 30s")
		if namesCPU != starved {
			t.Errorf("starved: %t, and the finding about the CPU is %v", starved, found)
		}

		for check, found := range map[string][]Finding{
			"gossip":      gossipFacts{starved: starved, udpSilence: time.Minute}.evaluate(),
			"connections": connectionFacts{starved: starved, feed: stats.Problem{Text: "timeout"}}.evaluate(),
			"server path": evaluateServerPath(info),
		} {
			if (found[0].Remedy == cpuFirst) != starved {
				t.Errorf("starved: %t, and %s advises: %s", starved, check, found[0].Remedy)
			}
		}
	}
}
