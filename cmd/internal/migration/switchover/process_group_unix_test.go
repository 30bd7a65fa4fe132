//go:build unix

package switchover

import "testing"

func TestASignalFromTheTerminalDoesNotReachSystemdsPrograms(t *testing.T) {
	// A group with the shell's own ID exists only if the shell leads it.
	if _, err := (Linux{}).Run(t.Context(), "sh", "-c", "kill -s 0 -- -$$"); err != nil {
		t.Errorf("the program has no process group of its own: %v", err)
	}
}
