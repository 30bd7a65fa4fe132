package enroll

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog/enrolment"
)

func TestHostsThatDieOneByOneAreNoOutage(t *testing.T) {
	const runners = 30

	for _, row := range []struct {
		name    string
		phases  []string // one with an R is repeated for each runner
		revoked int
	}{
		{"each is replaced", []string{"R enrolls, R runs, R dies", "11m"}, runners},
		{"a new leader knows that", []string{"R enrolls, R runs, R dies", "new leader, 11m"}, runners},
		{"no other client runs",
			[]string{"a leaves, b leaves, fixed leaves", "R enrolls, R runs, R dies, 1s", "11m"}, runners},
		{"a slow scale-in", []string{"R enrolls, R runs", "R dies, 2s", "11m"}, runners},
		{"nine in ten at once", []string{"R enrolls, R runs", "R dies", "11m"}, 0},
		{"and a newcomer", []string{"R enrolls, R runs", "R dies", "a dies, 1m, c enrolls, c runs, new leader, 11m"}, 0},
		{"an outage follows", []string{"R enrolls, R runs, R dies", "1m, a dies, b dies, fixed dies, 11m"}, 0},
		{"it only stops their time",
			[]string{"R enrolls, R runs, R dies", "6m, a dies, b dies, fixed dies, 1m, a runs, 5m"}, runners},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				f := newFleet(c)
				f.runners = c.invite(enrolment.Invitation{Role: enrolment.Client, RevokeAfter: 10 * time.Minute})
				for _, phase := range row.phases {
					if !strings.Contains(phase, "R") {
						f.do(phase)
						continue
					}
					for n := range runners {
						f.do(strings.ReplaceAll(phase, "R", fmt.Sprint("runner", n)))
					}
				}

				revoked := 0
				for _, h := range c.state.Snapshot().Hosts() {
					if h.Revoked && strings.HasPrefix(h.Node, "runner") {
						revoked++
					}
				}
				if revoked != row.revoked {
					t.Errorf("%d runners are revoked, want %d", revoked, row.revoked)
				}
			})
		})
	}
}
