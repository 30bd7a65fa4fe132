package consensus

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/catalog/stats"
)

func TestDeletedFilesAreReported(t *testing.T) {
	runSimulated(t, "the only server", func(t *testing.T) {
		cfg := config(t.TempDir())
		log := &logBuffer{}
		cfg.Logger = log.logger()
		r, _ := leader(t, cfg)
		missingSoon := func() string {
			time.Sleep(5 * ageInterval)
			return r.Stats()[stats.Name(stats.MissingFile)]
		}
		wal, aside := filepath.Join(cfg.Dir, "wal"), filepath.Join(cfg.Dir, "aside")

		if got := missingSoon(); got != "" {
			t.Fatalf("%s is reported before anything was deleted", got)
		}

		if err := os.Rename(wal, aside); err != nil {
			t.Fatal(err)
		}
		if got := missingSoon(); !strings.HasPrefix(got, wal) {
			t.Errorf("got %q, want a file in %s", got, wal)
		}
		if n := strings.Count(log.String(), "snapshot save"); n != 1 {
			t.Errorf("the log advises a snapshot %d times, want once", n)
		}

		if err := os.Rename(aside, wal); err != nil {
			t.Fatal(err)
		}
		if got := missingSoon(); got != "" {
			t.Errorf("%s is still reported after it was put back", got)
		}
	})
}
