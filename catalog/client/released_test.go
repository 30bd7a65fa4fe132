package client

import (
	"os"
	"path/filepath"
	"testing"

	"muster/contrib/testkit/testenv"
)

// Programs that were written for an earlier release must still compile.
func TestReleasedAPI(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the compiler")
	}
	source, err := os.ReadFile("testdata/released.go.txt")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "released.go")
	if err := os.WriteFile(path, source, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := testenv.GoCommand("build", "-gcflags=-e", path).CombinedOutput(); err != nil {
		t.Errorf("testdata/released.go.txt does not compile: %v\n%s", err, out)
	}
}
