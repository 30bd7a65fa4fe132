package child

import (
	"strings"
	"testing"

	"muster/contrib/testkit/testwait"
)

// The stage accidents has a process that really outlives SIGKILL.
func TestAStuckProgramIsNotStartedAgainUntilItEnds(t *testing.T) {
	args := []string{"/bin/sh", "-c", ": stuck"}
	run := func(args ...string) error {
		_, err := Run(t.Context(), Command{Args: args})
		return err
	}
	ended := make(chan struct{})
	abandon(args, 4711, ended)

	if err := run(args...); err == nil || !strings.Contains(err.Error(), "process 4711") {
		t.Errorf("the same program: got %v", err)
	}
	if err := run("/bin/sh", "-c", ": other"); err != nil {
		t.Errorf("another program: %v", err)
	}

	close(ended)
	testwait.NoError(t, "the program to run again", func() error { return run(args...) })
}
