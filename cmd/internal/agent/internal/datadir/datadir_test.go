package datadir

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDataDirOfConsulIsRefused(t *testing.T) {
	for _, name := range []string{"raft/raft.db", "serf/local.snapshot"} {
		dir := t.TempDir()
		if err := Prepare(dir, slog.New(slog.DiscardHandler)); err != nil {
			t.Error(err)
		}
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Prepare(dir, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "Consul's ("+name+")") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestDataDirOfSomebodyElse(t *testing.T) {
	if os.Getuid() == 0 {
		t.Skip("root can write everywhere; contrib/test/containers/run.sh has this test")
	}
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	err := Prepare(dir, slog.New(slog.DiscardHandler))
	if err == nil || !strings.Contains(err.Error(), "cannot write to "+dir+": run `chown") {
		t.Errorf("error %v", err)
	}
}
