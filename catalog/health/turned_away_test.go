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
