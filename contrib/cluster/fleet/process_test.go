//go:build linux

package fleet

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

func TestProcessAppendsToItsLog(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	for _, want := range []string{"out\nerr\n", "out\nerr\nout\nerr\n"} {
		p, err := StartProcess(exec.Command("sh", "-c", "echo out; echo err >&2"), log)
		if err != nil {
			t.Fatal(err)
		}
		<-p.Exited()
		if err := p.Stop(syscall.SIGTERM); err != nil || p.Log() != want {
			t.Errorf("stop after the exit: %v; the log has %q, want %q", err, p.Log(), want)
		}
	}
}

func TestStopWaitsForTheExit(t *testing.T) {
	p, err := StartProcess(exec.Command("sleep", "600"), "")
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Stop(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := p.Signal(0); !errors.Is(err, os.ErrProcessDone) {
		t.Errorf("a signal after Stop: %v", err)
	}
}
