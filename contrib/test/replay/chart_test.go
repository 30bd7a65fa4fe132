//go:build linux

package replay

import (
	"os/exec"
	"path/filepath"
	"testing"
)

func TestChartShowsTheMeasurements(t *testing.T) {
	want, err := exec.Command(filepath.Join(repoRoot, "contrib/bench/chart.sh")).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, want)
	}
	if pageText(t, "diagrams/peers.svg") != string(want) {
		t.Error("the chart is outdated: contrib/bench/chart.sh >contrib/docs/diagrams/peers.svg")
	}
}
