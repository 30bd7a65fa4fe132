package local

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"muster/catalog"
	"muster/catalog/health"
)

func TestOutputIsCapped(t *testing.T) {
	tests := []struct {
		name, in string
		limit    int
		want     string
	}{
		{"short", "ok", 0, "ok"},
		{"at the limit", "abcd", 4, "abcd"},
		{"over it", "abcde", 4, "abcd"},
		{"over the most there is", strings.Repeat("x", 5000), 1 << 20, strings.Repeat("x", catalog.MaxCheckOutput)},
		{"no limit given", strings.Repeat("x", 5000), 0, strings.Repeat("x", catalog.MaxCheckOutput)},
		{"a character at the edge", "abcü", 4, "abc"},
		{"bytes that are no text", "a\xffb", 9, "a\uFFFDb"},
		{"that grow beyond the limit", "\xff\xff\xff", 4, "\uFFFD"},
		{"a character bigger than the limit", "\U0001F600", 2, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := open(t, "")
			must(t, s.RegisterCheck(catalog.CheckDefinition{ID: "c", TTL: time.Minute, OutputMaxSize: tt.limit}))
			must(t, s.Report("c", health.Result{Status: catalog.Passing, Output: tt.in, Seen: time.Now()}))
			if got := s.Checks()[0].Output; got != tt.want || !utf8.ValidString(got) {
				t.Errorf("%.20q, want %.20q", got, tt.want)
			}
		})
	}
}

// transitions renders a check's transitions as "minutes from-to reason".
func transitions(s *Store, id string, start time.Time) []string {
	st, _ := s.CheckState(id)
	var out []string
	for _, tr := range st.Transitions {
		out = append(out, fmt.Sprintf("%d %.1s-%.1s %s", int(tr.At.Sub(start).Minutes()), tr.From, tr.To, tr.Reason))
	}
	return out
}

func TestTransitionsAreKept(t *testing.T) {
	s := open(t, "")
	start := time.Now()
	at := func(minute int) time.Time { return start.Add(time.Duration(minute) * time.Minute) }
	checks := []catalog.CheckDefinition{{ID: "c", TTL: time.Hour}, {ID: "other", TTL: time.Hour}}
	load(t, s, nil, checks...)
	if got := transitions(s, "c", start); got != nil {
		t.Errorf("registration counted as a transition: %q", got)
	}
	must(t,
		s.Report("c", health.Result{Status: catalog.Passing, Output: "\n 200 OK \nbody", Seen: at(1)}),
		s.Report("c", health.Result{Status: catalog.Passing, Output: "201 Created", Seen: at(2)}),
		s.Report("c", health.Result{Status: catalog.Warning, Seen: at(3)}),
		s.Report("c", health.Result{Status: catalog.Critical, Output: "refused", Seen: at(4)}),
	)
	want := []string{"1 c-p 200 OK", "3 p-w ", "4 w-c refused"}
	if got := transitions(s, "c", start); !slices.Equal(got, want) {
		t.Errorf("transitions %q, want %q", got, want)
	}

	checks[1].TTL = time.Minute
	load(t, s, nil, checks...)
	if got := transitions(s, "c", start); !slices.Equal(got, want) {
		t.Errorf("after a reload that changes another check: %q, want %q", got, want)
	}
	checks[0].TTL = time.Minute
	load(t, s, nil, checks...)
	if got := transitions(s, "c", start); !slices.Equal(got, want) {
		t.Errorf("after an edit: %q, want %q", got, want)
	}
}

func TestTransitionsAreBounded(t *testing.T) {
	s := open(t, "")
	must(t, s.RegisterCheck(ttl("c")))
	start := time.Now()
	const reasonBytes = 200 // limit of a transition's reason
	var before []catalog.Transition
	for i := range 2*catalog.MaxTransitions + 1 {
		if i == catalog.MaxTransitions {
			st, _ := s.CheckState("c")
			before = st.Transitions
		}
		status := []catalog.Status{catalog.Passing, catalog.Critical}[i%2]
		must(t, s.Report("c", health.Result{Status: status, Output: strings.Repeat("ü", reasonBytes), Seen: start.Add(time.Duration(i) * time.Minute)}))
	}
	st, _ := s.CheckState("c")
	if n := len(st.Transitions); n != catalog.MaxTransitions {
		t.Errorf("%d transitions", n)
	}
	if first := st.Transitions[0].At.Sub(start); first != (catalog.MaxTransitions+1)*time.Minute {
		t.Errorf("the oldest one kept is of %v", first)
	}
	if r := st.Transitions[0].Reason; len(r) != reasonBytes || !strings.HasPrefix(r, "ü") {
		t.Errorf("reason of %d bytes: %q", len(r), r)
	}
	if len(before) != catalog.MaxTransitions || !before[0].At.Equal(start) {
		t.Error("transitions that were returned earlier have changed")
	}
}

func TestUnproven(t *testing.T) {
	s := open(t, "", func(c *Config) { c.ScriptsFromConfig = true })
	starting := func(id string, d catalog.CheckDefinition) catalog.CheckDefinition {
		d.ID, d.Status = id, catalog.Passing
		return d
	}
	tcp := catalog.CheckDefinition{TCP: "127.0.0.1:1", Interval: time.Hour}
	plain := tcp
	plain.ID = "critical until probed"
	load(t, s, nil, starting("tcp", tcp), starting("script", script("")), starting("ttl", ttl("")), plain)
	must(t, s.SetMaintenance("", true, "", 0))
	expect := func(want ...string) {
		t.Helper()
		if got := s.Unproven(); !slices.Equal(got, want) {
			t.Errorf("unproven %q, want %q", got, want)
		}
	}
	expect("script", "tcp")
	changed := s.Changed()
	must(t, s.Report("tcp", health.Result{Status: catalog.Passing, Seen: time.Now()})) // confirms the initial status
	expect("script")
	select {
	case <-changed:
	default:
		t.Error("the first result did not notify")
	}
	must(t, s.Report("script", health.Result{Status: catalog.Critical, Seen: time.Now()}))
	expect()
}

func TestCheckState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := open(t, dir)
		start := time.Now()
		wantState := func(id string, want catalog.CheckState) {
			t.Helper()
			got, ok := s.CheckState(id)
			if !ok || got.Status != want.Status || got.Output != want.Output || !got.Since.Equal(want.Since) || got.OrBefore != want.OrBefore {
				t.Errorf("%s has state %+v (%t), want %+v", id, got, ok, want)
			}
		}
		good := ttl("good")
		good.Status = catalog.Passing
		must(t, s.RegisterCheck(good), s.RegisterCheck(ttl("c")), s.SetMaintenance("", true, "disk", 0))
		wantState("good", catalog.CheckState{Status: catalog.Passing, Since: start, OrBefore: true})
		wantState("c", catalog.CheckState{Status: catalog.Critical, Since: start, OrBefore: true})
		wantState(catalog.NodeMaintenance, catalog.CheckState{Status: catalog.Critical, Since: start, OrBefore: true})

		time.Sleep(time.Minute) // virtual time
		passed := time.Now()
		must(t, s.Report("c", health.Result{Status: catalog.Passing, Output: "up", Seen: passed}))
		time.Sleep(time.Minute)
		must(t, s.Report("c", health.Result{Status: catalog.Passing, Output: "still up", Seen: time.Now()}))
		wantState("c", catalog.CheckState{Status: catalog.Passing, Output: "still up", Since: passed})
		must(t, s.Report("c", health.Result{Status: catalog.Critical, Output: "down", Seen: time.Now()}))
		wantState("c", catalog.CheckState{Status: catalog.Critical, Output: "down", Since: time.Now()})

		// After a restart the time of the transition is unknown, and the state says that it may be earlier.
		time.Sleep(time.Minute)
		s = open(t, dir)
		wantState(catalog.NodeMaintenance, catalog.CheckState{Status: catalog.Critical, Since: time.Now(), OrBefore: true})
		if got, ok := s.CheckState("none"); ok {
			t.Errorf("an unknown check has state %+v", got)
		}
	})
}
