package plan

import (
	"slices"
	"strings"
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

func TestMistakesAreRefused(t *testing.T) {
	const setup = `{"Servers":1,"Clients":1}` + "\n"
	for text, want := range map[string]string{
		"# nothing":                                     "the first line must be the setup",
		`{"Do":"heal"}`:                                 "line 1: the first line must be the setup",
		`{"Servers":1,"Enrolled":true}`:                 "line 1: an enrolled cluster also needs",
		setup + `{"Do":"kill","At":"c1,c9"}`:            `line 2: no host is called "c9"`,
		setup + `{"Do":"drop","At":"c1"}`:               "line 2: drop needs At and To",
		setup + `{"Do":"disk","At":"s1","Value":"ful"}`: "line 2: the Value of disk must be",
		setup + `{"Do":"register","Instance":"web"}`:    `line 2: "web" is no instance`,
		setup + `{"Do":"heal"} {"Do":"heal"}`:           "line 2: write one object on each line",
	} {
		if _, err := Parse(text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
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
