package local

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"muster/catalog"
)

// Release 0.4.0 wrote these files. Each has a fast check, which must come back without an interval.
func TestReleasedRecordsOfFastChecks(t *testing.T) {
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

			saved, err := encodeRecord(r)
			must(t, err)
			if again, err := decodeRecord(saved); !reflect.DeepEqual(again, r) {
				t.Errorf("after another save, the record is %+v (%v), want %+v", again, err, r)
			}
		})
	}
}

// Release 0.5.0 wrote these journals during a drain. Its agent had the instances "drained" and "other".
func TestAReleasedJournalKeepsItsDrains(t *testing.T) {
	for _, row := range []struct{ journal, waiting string }{
		{"drained-instance", "drained"},
		{"drained-node", "drained other"},
	} {
		t.Run(row.journal, func(t *testing.T) {
			dir := t.TempDir()
			must(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", row.journal))))

			agent := startProcess(t, dir, "boot1")
			load(t, agent.Store, []catalog.ServiceDefinition{svc("drained", tcp("drained")), svc("other", tcp("other"))})

			var waiting []string
			for _, i := range agent.Instances() {
				if agent.drainEndOf(i.ID) != nil {
					waiting = append(waiting, i.ID)
				}
			}
			if got := strings.Join(waiting, " "); got != row.waiting {
				t.Errorf("%q wait for their probes, want %q", got, row.waiting)
			}
		})
	}
}
