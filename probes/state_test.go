package probes

import (
	"strings"
	"testing"
	"time"

	"muster/catalog"
)

var letters = map[byte]catalog.Status{'P': catalog.Passing, 'W': catalog.Warning, 'C': catalog.Critical}

func TestThresholdTranscripts(t *testing.T) {
	type def = catalog.CheckDefinition
	for _, c := range []struct {
		name string
		def  def
		from string
		saw  string // results, one letter each
		want string // the status after each
	}{
		{"no thresholds: the last result is the status", def{}, "C", "PWCPCW", "PWCPCW"},
		{"one is the same as none", def{SuccessBeforePassing: 1, FailuresBeforeCritical: 1}, "C", "PWCPCW", "PWCPCW"},
		{"two failures are forgiven", def{FailuresBeforeCritical: 3}, "P", "CCPCCC", "PPPPPC"},
		{"a failure in between starts the count of successes again", def{SuccessBeforePassing: 3}, "C", "PPCPPP", "CCCCCP"},
		{"once passing, successes need no count", def{SuccessBeforePassing: 3}, "C", "PPPPP", "CCPPP"},
		{"one failure is enough to fall, three successes to rise", def{SuccessBeforePassing: 3}, "P", "CPPP", "CCCP"},
		{"warning comes before critical", def{FailuresBeforeWarning: 1, FailuresBeforeCritical: 3}, "P", "CCCC", "WWCC"},
		{"warning in the middle", def{FailuresBeforeWarning: 2, FailuresBeforeCritical: 4}, "P", "CCCC", "PWWC"},
		{"failures_before_warning defaults to failures_before_critical", def{FailuresBeforeCritical: 2}, "P", "CCC", "PCC"},
		{"a success ends a warning", def{FailuresBeforeWarning: 1, FailuresBeforeCritical: 3}, "P", "CPCP", "WPWP"},
		{"a warning by failures lasts until enough successes", def{SuccessBeforePassing: 2, FailuresBeforeWarning: 1, FailuresBeforeCritical: 3}, "P", "CPP", "WWP"},
		{"a warning counts as a success", def{SuccessBeforePassing: 2}, "C", "WW", "CW"},
		{"a warning ends a row of failures", def{FailuresBeforeCritical: 2}, "P", "CWC", "PWW"},
		{"a passing check need not earn its warning", def{SuccessBeforePassing: 3}, "P", "W", "W"},
		{"a failure never makes critical better", def{SuccessBeforePassing: 2, FailuresBeforeWarning: 1, FailuresBeforeCritical: 3}, "C", "PCCC", "CCCC"},
		{"a new check stays critical while it fails", def{FailuresBeforeWarning: 1, FailuresBeforeCritical: 3}, "C", "CCC", "CCC"},
	} {
		t.Run(c.name, func(t *testing.T) {
			th := thresholdsOf(&c.def)
			v := initialState(letters[c.from[0]], th)
			var got strings.Builder
			for i := range len(c.saw) {
				v = v.apply(letters[c.saw[i]], time.Now(), th)
				got.WriteString(strings.ToUpper(string(v.status[:1])))
			}
			if got.String() != c.want {
				t.Errorf("from %s, saw %s: got %s, want %s", c.from, c.saw, got.String(), c.want)
			}
		})
	}
}

func TestThresholdNote(t *testing.T) {
	th := thresholds{successes: 2, warnings: 3, criticals: 3}
	for _, c := range []struct {
		saw, from catalog.Status
		want      string
	}{
		{catalog.Critical, catalog.Passing, "\n(passing: failure 1 of 3 in a row)"},
		{catalog.Passing, catalog.Critical, "\n(critical: success 1 of 2 in a row)"},
		{catalog.Passing, catalog.Passing, ""},
		{catalog.Critical, catalog.Critical, ""},
	} {
		if got := initialState(c.from, th).apply(c.saw, time.Now(), th).thresholdNote(Result{Status: c.saw}, th); got != c.want {
			t.Errorf("%s after %s: got %q, want %q", c.saw, c.from, got, c.want)
		}
	}
}

// TestFlappingTranscripts applies one result per second. Each letter is a reported status; H is critical because of
// flapping.
func TestFlappingTranscripts(t *testing.T) {
	flappy := func(limit int, window time.Duration) catalog.CheckDefinition {
		return catalog.CheckDefinition{TCP: "127.0.0.1:1", Interval: time.Second, FlapLimit: limit, FlapWindow: window}
	}
	patient := flappy(2, 12*time.Second)
	patient.FailuresBeforeCritical, patient.SuccessBeforePassing = 2, 2
	for _, c := range []struct {
		name string
		def  catalog.CheckDefinition
		from string
		saw  string
		want string
	}{
		{"off", flappy(0, 0), "P", "CPCPCPCPCP", "CPCPCPCPCP"},
		{"as often as it may", flappy(4, 9*time.Second), "P", "CPCPPPPPPPP", "CPCPPPPPPPP"},
		{"once more, and until it is calm", flappy(3, 9*time.Second), "P", "CPCPPPP", "CPCHHPP"},
		{"a failure starts the wait again", flappy(3, 9*time.Second), "P", "CPCPPCPPPP", "CPCHHHHHPP"},
		{"the turn too many may be to critical", flappy(2, 9*time.Second), "P", "CPCPPPP", "CPHHHPP"},
		{"after that it starts from nothing", flappy(3, 9*time.Second), "P", "CPCPPPCPCPPP", "CPCHHPCPCHHP"},
		{"slowly enough", flappy(3, 6*time.Second), "P", "CCCPPPCCCPPPCCCPPP", "CCCPPPCCCPPPCCCPPP"},
		{"just too fast", flappy(3, 6*time.Second), "P", "CCPPCCPPPP", "CCPPCCHPPP"},
		{"passing and warning are both answers", flappy(2, 9*time.Second), "P", "WPWPWPWP", "WPWPWPWP"},
		{"a warning is no failure, and ends it", flappy(2, 9*time.Second), "P", "CWCWWWW", "CWHHHWW"},
		{"results that thresholds swallow are no turns", patient, "P", "CPCPCPCPCP", "PPPPPPPPPP"},
		{"turns that they let through are", patient, "P", "CCPPCCPPPPPP", "PCCPPHHHHPPP"},
	} {
		t.Run(c.name, func(t *testing.T) {
			th := thresholdsOf(&c.def)
			v := initialState(letters[c.from[0]], th)
			start := time.Now()
			var got strings.Builder
			for i := range len(c.saw) {
				v = v.apply(letters[c.saw[i]], start.Add(time.Duration(i)*time.Second), th)
				letter := strings.ToUpper(string(v.status[:1]))
				if v.flaps.held {
					if v.status != catalog.Critical {
						t.Errorf("result %d: held, and yet %s", i, v.status)
					}
					letter = "H"
				}
				got.WriteString(letter)
			}
			if got.String() != c.want {
				t.Errorf("from %s, saw %s: got %s, want %s", c.from, c.saw, got.String(), c.want)
			}
		})
	}
}

func TestFlappingOutput(t *testing.T) {
	def := catalog.CheckDefinition{TCP: "127.0.0.1:1", Interval: time.Second, FlapLimit: 1, FlapWindow: 30 * time.Second, SuccessBeforePassing: 2}
	th := thresholdsOf(&def)
	v := initialState(catalog.Passing, th)
	start := time.Now()
	const held = "flapping: 2 changes in 30s, held critical until 10s without a failure\n"
	for i, c := range []struct {
		saw  catalog.Status
		want string
	}{
		{catalog.Critical, "saw"},
		{catalog.Passing, "saw\n(critical: success 1 of 2 in a row)"},
		{catalog.Passing, held + "saw"},
		{catalog.Critical, held + "saw"},
		{catalog.Passing, held + "saw\n(critical: success 1 of 2 in a row)"},
	} {
		v = v.apply(c.saw, start.Add(time.Duration(i)*time.Second), th)
		if got := v.output(Result{Status: c.saw, Output: "saw"}, th, 1000); got != c.want {
			t.Errorf("result %d: %q, want %q", i, got, c.want)
		}
	}
	if got, want := v.output(Result{Status: catalog.Passing, Output: strings.Repeat("x", 200)}, th, 120), 120; len(got) != want || !strings.HasSuffix(got, "in a row)") {
		t.Errorf("cut to %d bytes: %q", len(got), got)
	}
}
