package restartstate

import (
	"os"
	"path/filepath"
	"testing"
)

// proc creates a procfs with the files that Epoch reads.
func proc(t *testing.T, boot, firstName, firstStart string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"sys/kernel/random/boot_id": boot + "\n",
		"1/comm":                    firstName + "\n",
		"1/stat":                    "1 (a ) name) S 0 0 0 0 -1 4194560 30202 413346 0 152 157 265 1363 946 10 -10 47 0 " + firstStart + " 72605696 5270\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestEpoch(t *testing.T) {
	now := Epoch(proc(t, "boot1", "systemd", "19"))
	for _, c := range []struct {
		name string
		proc string
		same bool
	}{
		{"the agent was restarted", proc(t, "boot1", "systemd", "19"), true},
		{"the host was rebooted", proc(t, "boot2", "systemd", "19"), false},
		{"the container was restarted, with the programs in it", proc(t, "boot1", "systemd", "4711"), false},
	} {
		if got := Epoch(c.proc); got == "" || (got == now) != c.same {
			t.Errorf("%s: %q, and before %q", c.name, got, now)
		}
	}
	if got := Epoch(t.TempDir()); got != "" {
		t.Errorf("without procfs: %q", got)
	}
}
