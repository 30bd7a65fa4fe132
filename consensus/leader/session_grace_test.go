package leader

import (
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// A node keeps its lock if its agent is back within the grace period.
func TestSessionsOutliveTheirAgent(t *testing.T) {
	for name, tc := range map[string]struct {
		steps []*catalog.Check // serfHealth results, 3 s apart
		ends  time.Duration    // after the last step; 0: never
	}{
		"dead":                          {[]*catalog.Check{deadCheck("n1")}, nodeGrace},
		"back in time":                  {[]*catalog.Check{deadCheck("n1"), aliveCheck("n1")}, 0},
		"back, services not known yet":  {[]*catalog.Check{deadCheck("n1"), unsyncedCheck("n1")}, 0},
		"back and dead again":           {[]*catalog.Check{deadCheck("n1"), aliveCheck("n1"), deadCheck("n1")}, nodeGrace},
		"said to be dead by two checks": {[]*catalog.Check{deadCheck("n1"), serfHealth("n1", catalog.Critical, "unplugged")}, nodeGrace - 3*time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inTerm(t, func(r *clockRig) {
				r.do(&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{aliveCheck("n1")}})
				r.do(&command.CreateSession{Session: catalog.Session{ID: "a", Node: "n1", NodeChecks: []string{catalog.SerfHealth}, Behavior: catalog.ReleaseKeys}})
				r.open("unchecked", 0, 0)
				for i, health := range tc.steps {
					if i > 0 {
						time.Sleep(3 * time.Second)
					}
					r.do(&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{health}})
				}
				took := r.endsIn("a", time.Minute)
				if tc.ends == 0 && !r.lives("a") {
					r.Errorf("ended after %v", took)
				} else if tc.ends > 0 {
					r.between("the end", took, tc.ends, tc.ends+time.Second)
				}
				if !r.lives("unchecked") {
					r.Error("a session that does not need the agent ended")
				}
			})
		})
	}
}
