package doctor

import (
	"strings"
	"testing"

	"muster/catalog/stats"
)

// None of these findings is a failure, so none changes doctor's exit code.
func TestSinglePrimaryFindings(t *testing.T) {
	if found := evaluateSinglePrimaries(stats.Values{}); len(found) > 0 {
		t.Errorf("without a cause, the findings are %v", found)
	}

	for key, want := range map[stats.Text]string{
		stats.SinglePrimaryGaps:      "add the key to their tag rules",
		stats.SinglePrimarySuggested: `write "single_primary": false`,
	} {
		figures := stats.Values{}
		figures.SetText(key, "db on db1")

		found := evaluateSinglePrimaries(figures)
		if len(found) != 1 || found[0].Level != Warn {
			t.Fatalf("%s: got %v, want one warning", key, found)
		}
		if text := found[0].String(); !strings.Contains(text, "db on db1") || !strings.Contains(text, want) {
			t.Errorf("%s: got %q, want the instance and %q", key, text, want)
		}
	}
}
