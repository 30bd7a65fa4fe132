package doctor

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// formatFindings returns the level and text of each finding, one per line.
func formatFindings(found []Finding) string {
	var lines []string
	for _, f := range found {
		lines = append(lines, string(f.Level)+" "+f.Text)
	}
	return strings.Join(lines, "\n")
}

// findingsCase holds the findings of one test case and the expected ones.
type findingsCase struct {
	name  string
	found []Finding
	want  string // in the form of formatFindings
}

func (v findingsCase) check(t *testing.T) {
	t.Helper()
	if got := formatFindings(v.found); got != v.want {
		t.Errorf("%s:\n%s\nwant:\n%s", v.name, got, v.want)
	}
	for _, f := range v.found {
		if f.Level == Fail && f.Remedy == "" {
			t.Errorf("%s: %q does not say what to do", v.name, f.Text)
		}
	}
}

// Checks run concurrently and are reported in order. One that hangs does not block the others.
func TestRunChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		slow := func(wait time.Duration) func(context.Context, *agentInfo) []Finding {
			return func(ctx context.Context, _ *agentInfo) []Finding {
				select {
				case <-time.After(wait):
					return ok("after %v", wait)
				case <-ctx.Done():
					return warn("", "gave up")
				}
			}
		}
		checks := []check{
			{name: "hangs", diagnose: func(context.Context, *agentInfo) []Finding { <-release; return nil }},
			{name: "long", diagnose: slow(time.Hour)},
			{name: "short", diagnose: slow(time.Second)},
			{name: "two", diagnose: func(context.Context, *agentInfo) []Finding { return append(ok("a"), ok("b")...) }},
			{name: "away", needs: []precondition{needsAgent, needsLocalAgent}, diagnose: slow(0)},
			{name: "there", needs: []precondition{needsLocalAgent}, diagnose: slow(0)},
		}
		began := time.Now()
		found := runChecks(t.Context(), &agentInfo{Target: Target{Timeout: defaultTimeout}, local: true}, checks)
		if took := time.Since(began); took > defaultTimeout+2*grace {
			t.Errorf("it took %v", took)
		}
		var names []string
		for _, f := range found {
			names = append(names, f.Check)
		}
		if got, want := strings.Join(names, " "), "hangs long short two two away there"; got != want {
			t.Errorf("order %s, want %s", got, want)
		}
		findingsCase{"all", found, "warn this check did not end in time\nwarn gave up\nok after 1s\nok a\nok b\nskip the agent does not answer\nok after 0s"}.check(t)
	})
}

func TestFindingString(t *testing.T) {
	for want, f := range map[string]Finding{
		"disk: is full. Free some space": {Check: "disk", Text: "is full", Remedy: "free some space"},
		"disk: has room":                 {Check: "disk", Text: "has room"},
	} {
		if got := f.String(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if got := shortList([]string{"a", "b", "c", "d", "e", "f", "g"}); got != "a, b, c, d, e and 2 more" {
		t.Error(got)
	}
}
