package dnssec

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Release 0.2.0 wrote this file.
func TestReleasedFileKeepsItsBytes(t *testing.T) {
	const released = "testdata/signatures"
	cache := NewSignatureCache()
	if err := cache.Restore(released); err != nil {
		t.Fatal(err)
	}

	again := filepath.Join(t.TempDir(), "signatures")
	whileValid := time.Date(2026, time.December, 31, 0, 0, 0, 0, time.UTC)
	cache.unsaved = true
	if err := cache.Save(again, whileValid); err != nil {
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
