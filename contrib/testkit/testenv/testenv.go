// Package testenv keeps the user's variables and installed programs away from tests.
//
// A test may run the go command, and the shell and utilities of POSIX. Every other program differs from machine to
// machine: an old dig cannot show an extended error, and AppArmor lets unbound read only the files in /etc. So a test
// gets such a program from [Program], and runs only on request.
package testenv

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// programsVariable asks for the tests that run installed programs.
const programsVariable = "MUSTER_TEST_PROGRAMS"

// ownPrefix begins the variables that steer tests, or that a test passes to a copy of its own program.
const ownPrefix = "MUSTER_TEST_"

// kept are the other variables that survive Clear. They find the shell's utilities and a place for files, or they say
// how the Go runtime runs a test.
var kept = []string{"PATH", "TMPDIR", "GOMAXPROCS", "GOTRACEBACK", "GORACE", "GOCOVERDIR"}

// usersVariables is the environment in which the test's program started.
var usersVariables = os.Environ()

// Clear removes the user's variables from this process, and so from its children. Call it in TestMain if the tests of a
// package start programs, or run code that reads variables.
//
// It keeps a few by name, because nobody can list the harmful ones. With MUSTER_HTTP_ADDR, a test's "muster lock" goes
// to the user's cluster. With HTTP_PROXY, requests for a mock go to the proxy. With HOME, dig reads the user's options.
func Clear() {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if slices.Contains(kept, name) || strings.HasPrefix(name, ownPrefix) {
			continue
		}

		_ = os.Unsetenv(name) // fails only for a name that no program can read
	}
}

// GoCommand returns a run of the go command. It has the user's variables, which lead to Go's caches.
func GoCommand(args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Env = slices.Clone(usersVariables)

	return cmd
}

// Program returns the path of an installed program. It skips the test unless MUSTER_TEST_PROGRAMS is set. With that
// variable, a missing program fails the test.
func Program(t testing.TB, name string) string {
	t.Helper()
	if os.Getenv(programsVariable) == "" {
		t.Skipf("runs the installed %s; set %s=1 for that", name, programsVariable)
	}

	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("install %s, or unset %s: %v", name, programsVariable, err)
	}

	return path
}
