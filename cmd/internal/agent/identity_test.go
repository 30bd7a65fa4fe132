package agent

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A server whose data directory was written by a release without node-id.copy finds its id in the raft log.
func TestNodeIDFromRaft(t *testing.T) {
	s := setup{dataDir: t.TempDir()}
	a := s.start(t)
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	other := "0"
	if a.node.ID[0] == '0' {
		other = "1"
	}
	for what, text := range map[string]string{"one digit changed": other + a.node.ID[1:], "zeroed": strings.Repeat("\x00", 37), "missing": ""} {
		dir := copyDir(t, s.dataDir)
		path := filepath.Join(dir, "node-id")
		err := errors.Join(os.Remove(filepath.Join(dir, "node-id.copy")), os.WriteFile(path, []byte(text), 0o600))
		if text == "" {
			err = errors.Join(err, os.Remove(path))
		}
		if err != nil {
			t.Fatal(err)
		}
		if again := (setup{dataDir: dir}).start(t); again.node.ID != a.node.ID {
			t.Errorf("%s: id %s, want %s", what, again.node.ID, a.node.ID)
		}
	}
}
