package local

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"muster/catalog"
)

// Release 0.4.0 wrote these files. Each has a fast check, which must come back without an interval.
func TestReleasedRecordsKeepTheirBytes(t *testing.T) {
	for name, want := range map[string]catalog.CheckDefinition{
		"fast-service": {ID: "service:web", Name: "Service 'web' check", ServiceID: "web", HTTP: "/"},
		"fast-check":   {ID: "alone", Name: "alone", ServiceID: "web", HTTP: "/", Timeout: 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			released, err := os.ReadFile(filepath.Join("testdata", name))
			must(t, err)

			r, err := decodeRecord(released)
			must(t, err)

			checks := r.checks()
			if len(checks) != 1 {
				t.Fatalf("the file is read with %d checks, want 1", len(checks))
			}
			if got := *checks[0]; !reflect.DeepEqual(got, want) {
				t.Errorf("the check is read as %+v, want %+v", got, want)
			}

			if got, err := encodeRecord(r); !bytes.Equal(got, released) {
				t.Errorf("the file is written as %q (%v), want %q", got, err, released)
			}
		})
	}
}
