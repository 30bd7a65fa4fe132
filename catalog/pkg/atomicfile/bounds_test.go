package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

func TestOldestDamagedFilesGo(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, age time.Duration) string {
		path := filepath.Join(dir, name)
		at := time.Now().Add(-age)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, at, at)); err != nil {
			t.Fatal(err)
		}
		return path
	}

	stays := map[string]bool{write("intact", 1000*time.Hour): true}
	for n := 1; n <= maxDamaged; n++ {
		stays[write(strconv.Itoa(n)+DamagedSuffix, time.Duration(n)*time.Hour)] = n < maxDamaged
	}

	aside, err := setAside(write("just-found", 1000*time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	stays[aside] = true

	for path, want := range stays {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s stays: %t, want %t", filepath.Base(path), err == nil, want)
		}
	}
}
