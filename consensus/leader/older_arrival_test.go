package leader

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"muster/catalog/pkg/checkedjson"
)

// Release 0.2.0 wrote this file.
func TestReleasedArrivalKeepsItsBytes(t *testing.T) {
	const released = "testdata/arrival"
	var record arrivalRecord
	if err := checkedjson.Read(released, &record); err != nil {
		t.Fatal(err)
	}

	again := filepath.Join(t.TempDir(), "arrival")
	NewArrivalRecorder("s2", again, nil, nil).save(record)

	want, err := os.ReadFile(released)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(again); !bytes.Equal(got, want) {
		t.Errorf("the file is written as %q (%v), want %q", got, err, want)
	}
}
