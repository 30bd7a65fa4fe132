package overlay

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// Release 0.2.0 wrote this file.
func TestReleasedFileKeepsItsBytes(t *testing.T) {
	const released = "testdata/removals"
	facts, err := readFacts(released)
	if err != nil {
		t.Fatal(err)
	}

	again := filepath.Join(t.TempDir(), "removals")
	if err := writeFacts(again, facts); err != nil {
		t.Fatal(err)
	}

	want, err := os.ReadFile(released)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(again); !bytes.Equal(got, want) {
		t.Errorf("the file is written as %q (%v), want %q", got, err, want)
	}
}
