package local

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// SavedFiles lists the files in which a store with this directory keeps the registrations that came over HTTP, and their
// tokens. A registration always has the same files, and a store that starts without them no longer has it.
func SavedFiles(dir string) ([]string, error) {
	var paths []string
	for _, sub := range []string{"checks", "services", "tokens"} {
		entries, err := os.ReadDir(filepath.Join(dir, sub))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}

		for _, e := range entries {
			paths = append(paths, filepath.Join(dir, sub, e.Name()))
		}
	}
	return paths, nil
}
