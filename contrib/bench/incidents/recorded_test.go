package incidents

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"os"
	"testing"

	"muster/catalog"
	"muster/catalog/health"
)

var record = flag.Bool("record", false, "let TestNoFamilyGetsWorse write its figures, after a change of the rules")

// recordedFile has the percent of requests that the default check loses in each family and load, as [fixedLosses]
// measures it. The loads stay apart, because leaving an instance out often helps at one and harms at the other.
const recordedFile = "testdata/recorded.json"

// fixedLosses returns the percent of requests that a policy loses in the same few incidents of some families.
func fixedLosses(t *testing.T, policy Policy, families ...Family) map[string]float64 {
	const incidents = 3

	figures := map[string]float64{}
	for n, load := range Loads {
		for _, family := range families {
			loss := meanLosses(t, family, load, uint64(n)*incidents, incidents, policy)[0]
			figures[family.Name+" of "+load.Name] = math.Round(100*loss) / 100
		}
	}
	return figures
}

// worseThanRecorded describes each figure that is clearly higher than the recorded one.
func worseThanRecorded(t *testing.T, figures map[string]float64) (worse []string) {
	recorded := readRecorded(t)
	for name, loss := range figures {
		if clearlyMore(loss, recorded[name]) {
			worse = append(worse, fmt.Sprintf("%s: callers lose %.2f %%, and the recorded figure is %.2f %%", name, loss, recorded[name]))
		}
	}
	return worse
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

	figures := fixedLosses(t, Muster{}.Play, Families...)
	if *record {
		writeRecorded(t, figures)
	}

	for _, worse := range worseThanRecorded(t, figures) {
		t.Error(worse)
	}
}

func TestItIsNoticedIfSlowInstancesStay(t *testing.T) {
	takesSeconds(t)

	without := Muster{Settings: health.Settings{KeepLate: true}}
	if figures := fixedLosses(t, without.Play, Family{"slowness", ofSome(allSlow)}); worseThanRecorded(t, figures) == nil {
		t.Errorf("%v passes for the recorded figures", figures)
	}
}

func TestItIsNoticedIfAFirstFailureCounts(t *testing.T) {
	takesSeconds(t)

	// A check with flap_limit gets no second probe. This limit is never reached.
	without := Muster{Check: catalog.CheckDefinition{FlapLimit: 1000}}
	if got := noisyResets.mean(t, 0, 1, without.Play); got <= noisyResets.atMost {
		t.Errorf("%s: %v passes for at most %v", noisyResets.name, got, noisyResets.atMost)
	}
}
