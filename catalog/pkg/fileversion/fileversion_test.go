//go:build linux || darwin || freebsd

package fileversion

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

var date = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// write gives a file a text, and always the same date.
func write(path, text string) error {
	return errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, date, date))
}

func stat(t *testing.T, path string) (info fs.FileInfo, changed time.Time) {
	t.Helper()

	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}

	changed, _ = changeTime(info)
	return info, changed
}

// awaitNextTick returns when the file system's clock is past a time.
func awaitNextTick(t *testing.T, after time.Time) {
	t.Helper()

	path := filepath.Join(t.TempDir(), "clock")
	for {
		if err := write(path, ""); err != nil {
			t.Fatal(err)
		}
		if _, now := stat(t, path); now.After(after) {
			return
		}
	}
}

func TestMatches(t *testing.T) {
	nothing := func(string) error { return nil }
	rewrite := func(path string) error { return write(path, "10.0.0.2") }
	chmod := func(path string) error { return os.Chmod(path, 0o644) }
	replace := func(path string) error {
		return errors.Join(write(path+".new", "10.0.0.2"), os.Rename(path+".new", path))
	}

	for _, c := range []struct {
		name string
		age  time.Duration // of the last change, when the version is taken
		edit func(path string) error
		want bool
	}{
		{"an untouched file matches", time.Minute, nothing, true},
		{"a write with the same size and date is seen", time.Minute, rewrite, false},
		{"a new mode is seen", time.Minute, chmod, false},
		{"another file with the same size and date is seen", time.Minute, replace, false},
		{"a file that has just changed has no version", time.Second, nothing, false},
		{"a file from the future has no version", -time.Hour, nothing, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "hosts")
			if err := write(path, "10.0.0.1"); err != nil {
				t.Fatal(err)
			}

			info, changed := stat(t, path)
			version := versionAt(info, changed.Add(c.age))

			awaitNextTick(t, changed)
			if err := c.edit(path); err != nil {
				t.Fatal(err)
			}

			info, _ = stat(t, path)
			if got := version.Matches(info); got != c.want {
				t.Errorf("Matches is %v, want %v", got, c.want)
			}
		})
	}
}
