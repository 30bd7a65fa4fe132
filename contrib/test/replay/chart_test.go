//go:build linux

package replay

import (
	"os/exec"
	"path/filepath"
	"testing"

	"muster/contrib/testkit/testenv"
)

func TestChartShowsTheMeasurements(t *testing.T) {
	bash := testenv.Program(t, "bash")

	want, err := exec.Command(bash, filepath.Join(repoRoot, "contrib/bench/chart.sh")).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, want)
	}
	if pageText(t, "diagrams/peers.svg") != string(want) {
		t.Error("the chart is outdated: contrib/bench/chart.sh >contrib/docs/diagrams/peers.svg")
	}
}
