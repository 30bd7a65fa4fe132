package datadir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNodeID(t *testing.T) {
	dir := t.TempDir()
	is := func(what, configured, want string) string {
		t.Helper()
		id, err := NodeID(dir, configured, slog.New(slog.DiscardHandler))
		if err != nil || want != "" && id != want {
			t.Errorf("%s: %q (%v), want %q", what, id, err, want)
		}
		return id
	}
	first := is("at first", "", "")
	is("after a restart", "", first)
	const chosen = "adf4238a-882b-9ddc-4a9d-5b6758e4159e"
	is("configured", strings.ToUpper(chosen), chosen)
	is("configured before", "", chosen)
	path, copied := filepath.Join(dir, nodeIDFile), filepath.Join(dir, nodeIDCopyFile)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("node id file: %v, %v", info.Mode(), err)
	}
	put := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	put(path, "bdf4238a-882b-9ddc-4a9d-5b6758e4159e\n")
	is("one digit changed", "", chosen)
	if text, err := os.ReadFile(path); err != nil || string(text) != chosen+"\n" {
		t.Errorf("restored as %q, %v", text, err)
	}
	put(copied, "bdf4238a-882b-9ddc-4a9d-5b6758e4159e 00\n")
	is("a damaged copy", "", chosen)
	const other = "682a3f07-33fb-4a85-8a72-800219830e54"
	put(path, other) // by an earlier release, or by hand
	is("replaced", "", other)
	is("replaced, after a restart", "", other)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if id := is("deleted", "", ""); id == other {
		t.Error("a clone whose node-id was deleted has the old id")
	}
	if err := errors.Join(os.Remove(copied), os.WriteFile(path, []byte("garbage"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if id := is("damaged without a copy", "", ""); len(id) != len(other) {
		t.Errorf("the new id is %q", id)
	}
	log := slog.New(slog.DiscardHandler)
	a, _ := NodeID("", "", log)
	if b, _ := NodeID("", "", log); a == b || a == "" {
		t.Errorf("two agents in memory share the id %q", a)
	}
}
