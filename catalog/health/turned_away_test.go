package health

import (
	"testing"

	"muster/catalog"
)

func TestDescribeLateness(t *testing.T) {
	for output, want := range map[string]string{
		"Redis db1:6379: answers":                     "slow: its probe is overdue",
		TurnedAwayOutput("Redis db1:6379: WRONGPASS"): "the database refuses the check's login, which counts as slow",
	} {
		check := &catalog.Check{ServiceID: "db", Status: catalog.Passing, Condition: Late, LateCause: catalog.Slow, Output: output}
		if got := DescribeLateness([]*catalog.Check{check}); got != want {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}

// An agent of the last release does not know this cause, and must give the same answers.
func TestASilentNodeRanksAsSlow(t *testing.T) {
	check := &catalog.Check{ServiceID: "web", Status: catalog.Passing, Condition: Late, LateCause: catalog.SilentNode}
	if got := GradeOf(check); got != Slow {
		t.Errorf("the grade is %d, want %d", got, Slow)
	}

	const want = "its Kubernetes node does not answer, which counts as slow"
	if got := DescribeLateness([]*catalog.Check{check}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
