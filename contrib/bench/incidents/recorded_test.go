package incidents

import (
	"encoding/json"
	"flag"
	"math"
	"os"
	"slices"
	"testing"

	"muster/catalog/health"
)

var record = flag.Bool("record", false, "let TestNoFamilyGetsWorse write its figures, after a change of the rules")

// recordedFile has the percent of requests that the default check loses in each family, as [fixedLoss] measures it.
const recordedFile = "testdata/recorded.json"

// fixedLoss returns the percent of requests that a policy loses in the same few incidents of a family, at each load.
func fixedLoss(t *testing.T, family Family, policy Policy) (mean float64) {
	const incidents = 3
	for n, load := range Loads {
		mean += meanLosses(t, family, load, uint64(n)*incidents, incidents, policy)[0] / float64(len(Loads))
	}
	return math.Round(100*mean) / 100
}

// clearlyMore leaves room for a change that only shifts the probes, and so gives them other luck.
func clearlyMore(loss, recorded float64) bool { return loss > 1.05*recorded+0.1 }

func readRecorded(t *testing.T) (figures map[string]float64) {
	text, err := os.ReadFile(recordedFile)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &figures); err != nil {
		t.Fatal(err)
	}
	return figures
}

func writeRecorded(t *testing.T, figures map[string]float64) {
	text, err := json.MarshalIndent(figures, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(recordedFile, append(text, '\n'), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestNoFamilyGetsWorse(t *testing.T) {
	takesSeconds(t)

	figures := map[string]float64{}
	for _, family := range Families {
		figures[family.Name] = fixedLoss(t, family, Muster{}.Play)
	}
	if *record {
		writeRecorded(t, figures)
	}

	recorded := readRecorded(t)
	for name, loss := range figures {
		if clearlyMore(loss, recorded[name]) {
			t.Errorf("%s: callers lose %.2f %% of their requests, and the recorded figure is %.2f %%", name, loss, recorded[name])
		}
	}
}

func TestAMissingRuleIsNoticed(t *testing.T) {
	takesSeconds(t)

	recorded := readRecorded(t)
	for _, c := range []struct {
		without string
		muster  Muster
		family  string
	}{
		{"leaving slow instances out", Muster{Settings: health.Settings{KeepLate: true}}, "slowness"},
	} {
		family := Families[slices.IndexFunc(Families, func(f Family) bool { return f.Name == c.family })]
		if loss := fixedLoss(t, family, c.muster.Play); !clearlyMore(loss, recorded[c.family]) {
			t.Errorf("without %s, %s loses %.2f %%, which passes for %.2f %%", c.without, c.family, loss, recorded[c.family])
		}
	}
}
