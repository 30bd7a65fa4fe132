package atomicfile

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// So many files take another path than a few do. The stage migration cuts the power after it.
func TestPlaceWritesManyFiles(t *testing.T) {
	dir := t.TempDir()
	files := make([]File, manyFiles)
	for i := range files {
		files[i] = File{Path: filepath.Join(dir, fmt.Sprint(i)), Data: fmt.Append(nil, "content ", i)}
	}

	if err := Place(files); err != nil {
		t.Fatal(err)
	}

	for _, f := range files {
		if got, err := os.ReadFile(f.Path); err != nil || string(got) != string(f.Data) {
			t.Errorf("%s has %q, %v; want %q", f.Path, got, err, f.Data)
		}
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != len(files) {
		t.Errorf("the directory has %d entries, %v; want %d", len(entries), err, len(files))
	}
}
