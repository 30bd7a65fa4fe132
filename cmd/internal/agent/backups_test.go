package agent

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// A server is down until a backup is overdue. Its directory of backups is on another disk.
func TestBackupsAtTheStart(t *testing.T) {
	for _, tc := range []struct {
		name      string
		losesDisk bool
		starts    int
		early     int
	}{
		{name: "an ordinary start makes the one that is due", starts: 1, early: 1},
		{name: "an empty server makes none", losesDisk: true, starts: 1},
		{name: "nor after a restart", losesDisk: true, starts: 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				dir := t.TempDir()
				expect := func(when string, after time.Duration, want int) {
					time.Sleep(after)
					if files, err := os.ReadDir(dir); err != nil || len(files) != want {
						t.Fatalf("%s: the backups are %v (%v), want %d", when, files, err, want)
					}
				}

				settings := fmt.Sprintf(`{"snapshot_agent": {"interval": "1m", "directory": %q}}`, dir)
				s := setup{dataDir: t.TempDir(), files: map[string]string{"backup.json": settings}}
				a := s.start(t)
				for n := range 20 { // an empty server must not reach the same index, which counts as no change
					a.put(fmt.Sprint("/v1/kv/", n), "1")
				}
				expect("at the first start", 30*time.Second, 0)
				expect("after an interval", 40*time.Second, 1)
				a.put("/v1/kv/a", "2")

				s.after = a
				if tc.losesDisk {
					s.dataDir = t.TempDir()
				}
				for range tc.starts {
					if err := a.Close(); err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Hour)

					a = s.start(t)
					expect("at the start", 30*time.Second, 1+tc.early)
				}

				a.put("/v1/kv/a", "3")
				expect("an interval later", 40*time.Second, 2+tc.early)
			})
		})
	}
}

// The operator has moved the backups away, and restarts the empty server before the restore.
func TestNoEarlyBackupOfNothing(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dir := t.TempDir()
		settings := fmt.Sprintf(`{"snapshot_agent": {"interval": "1h", "directory": %q}}`, dir)
		s := setup{dataDir: t.TempDir(), files: map[string]string{"backup.json": settings}}

		for range 2 {
			s.after = s.start(t)
			time.Sleep(30 * time.Second)
			if err := s.after.Close(); err != nil {
				t.Fatal(err)
			}
		}

		if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
			t.Errorf("the backups are %v (%v), want none", files, err)
		}
	})
}
