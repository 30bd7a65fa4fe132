//go:build !windows

package atomicfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
)

// replaceFsync calls a function in place of fsync until the test ends.
func replaceFsync(t *testing.T, f func(*os.File) error) {
	original := fsync
	fsync = f
	t.Cleanup(func() { fsync = original })
}

// contentOf returns the text of a file, or "nothing" if it cannot be read.
func contentOf(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return "nothing"
	}
	return string(data)
}

func oldFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestChangesReachTheDiskInOrder(t *testing.T) {
	path := oldFile(t)

	var synced []string
	replaceFsync(t, func(f *os.File) error {
		what := "the directory"
		if f.Name() != filepath.Dir(path) {
			what = "a file with " + contentOf(f.Name())
		}
		synced = append(synced, fmt.Sprintf("%s, while the path has %s", what, contentOf(path)))
		return nil
	})

	if err := Replace(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	if err := Remove(path); err != nil {
		t.Fatal(err)
	}

	want := []string{
		"a file with new, while the path has old",   // or a power cut could leave an empty file at the path
		"the directory, while the path has new",     // or the old content could return
		"the directory, while the path has nothing", // or the removed file could return
	}
	if !slices.Equal(synced, want) {
		t.Errorf("synced %q, want %q", synced, want)
	}
}

func TestAFailedFsyncKeepsTheOldFile(t *testing.T) {
	path := oldFile(t)
	replaceFsync(t, func(*os.File) error { return syscall.EIO })

	if err := Replace(path, []byte("new")); !errors.Is(err, syscall.EIO) {
		t.Errorf("the error is %v, want that of fsync", err)
	}
	if got := contentOf(path); got != "old" {
		t.Errorf("the path has %s, want the old content", got)
	}
}

func TestManyFilesShareTheSyncOfTheirDirectory(t *testing.T) {
	dir := t.TempDir()
	paths := []string{filepath.Join(dir, "a"), filepath.Join(dir, "b"), filepath.Join(dir, "missing")}

	var mu sync.Mutex
	var synced []string
	replaceFsync(t, func(f *os.File) error {
		mu.Lock()
		defer mu.Unlock()

		what := "the directory"
		if f.Name() != dir {
			what = "a file"
		}
		synced = append(synced, fmt.Sprintf("%s, with %s and %s", what, contentOf(paths[0]), contentOf(paths[1])))
		return nil
	})

	if err := errors.Join(Place([]File{{paths[0], []byte("a")}, {paths[1], []byte("b")}}), RemoveEach(paths)); err != nil {
		t.Fatal(err)
	}

	want := []string{"a file, with nothing and nothing", "a file, with nothing and nothing", "the directory, with nothing and nothing"}
	if !slices.Equal(synced, want) {
		t.Errorf("synced %q, want %q", synced, want)
	}
}

func TestSyncEachReportsAnyFailure(t *testing.T) {
	paths := []string{oldFile(t), oldFile(t), oldFile(t)}
	replaceFsync(t, func(f *os.File) error {
		if f.Name() == paths[1] {
			return syscall.EIO
		}
		return nil
	})

	if err := SyncEach(paths); !errors.Is(err, syscall.EIO) {
		t.Errorf("the error is %v, want that of fsync", err)
	}
}
