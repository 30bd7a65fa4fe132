package checkedjson

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checksum"
)

type content struct{ Version int }

const stored = "crc32c 22279748\n" + `{"Version":1}`

func TestLayout(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := Write(path, content{Version: 1}); err != nil {
		t.Fatal(err)
	}

	if file, err := os.ReadFile(path); string(file) != stored {
		t.Errorf("the file has %q (%v), want %q", file, err, stored)
	}

	var got content
	if err := Read(path, &got); err != nil || got.Version != 1 {
		t.Errorf("read %+v (%v), want version 1", got, err)
	}
}

func TestDamage(t *testing.T) {
	for name, file := range map[string]string{
		"empty":            "",
		"cut off":          stored[:len(stored)-1],
		"another digit":    stored[:len(stored)-2] + "3}",
		"without checksum": `{"Version":1}`,
		"not JSON":         string(checksum.PrependHeader([]byte("Version 1"))),
	} {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}

		if err := Read(path, new(content)); err == nil || !atomicfile.IsDamage(err) {
			t.Errorf("%s: the error is %v, want damage", name, err)
		}
	}
}

func TestValueThatIsNoJSONLeavesNoFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := Write(path, func() {}); err == nil {
		t.Error("a function is written")
	}

	if err := Read(path, new(content)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the error is %v, want that the file is missing", err)
	}
}
