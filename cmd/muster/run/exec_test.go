package run

import (
	"testing"
	"time"

	"muster/catalog/api"
)

func TestExecWaitsForAFailedNode(t *testing.T) {
	var n execNode
	for _, step := range []struct {
		second int64
		status api.MemberStatus
		gone   bool
	}{
		{0, api.MemberFailed, false},
		{29, api.MemberFailed, false},
		{30, api.MemberFailed, true},
		{31, api.MemberAlive, false},
		{32, api.MemberFailed, false}, // each outage has its own time
		{33, api.MemberLeft, true},
	} {
		n.observe(step.status, time.Unix(step.second, 0))
		if n.gone != step.gone {
			t.Errorf("%v at %d s: gone is %v, want %v", step.status, step.second, n.gone, step.gone)
		}
	}
}
