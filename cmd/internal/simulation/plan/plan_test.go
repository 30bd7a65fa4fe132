package plan

import (
	"slices"
	"testing"
	"time"
)

// A failure prints its plan, which must give the same run.
func TestPlansSurviveAsText(t *testing.T) {
	for seed := range uint64(100) {
		text := Draw(seed).String()
		if parsed, err := Parse(text); err != nil || parsed.String() != text || Draw(seed).String() != text {
			t.Fatalf("seed %d: %v\n%s\nbecomes\n%s", seed, err, text, parsed)
		}
	}
}

func TestShrink(t *testing.T) {
	fails := func(p Plan) bool {
		return p.ACL && slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Do == "heal" })
	}
	got := Shrink(Draw(2), time.Now().Add(time.Hour), fails)
	if !fails(got) || len(got.Steps) != 1 || got.Enrolled || got.GossipKey {
		t.Errorf("the plan is\n%s", got)
	}
}
