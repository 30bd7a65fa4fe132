package archive

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"muster/catalog/command"
	"muster/catalog/state"
)

func TestSaveReplacesWholeOrNotAtAll(t *testing.T) {
	s := sample(t)
	old := archived(t, s)
	apply(t, s, &command.SetKey{Key: []byte("new")})
	fresh := archived(t, s)
	path := filepath.Join(t.TempDir(), "a.snap")
	for _, tc := range []struct {
		what        string
		data, after []byte
	}{
		{"nothing", nil, nil},
		{"damaged, no file yet", fresh[:len(fresh)-1], nil},
		{"first", old, old},
		{"damaged", fresh[:len(fresh)/2], old},
		{"more than it", append(bytes.Clone(fresh), 1), old},
		{"second", fresh, fresh},
	} {
		m, _, err := Save(path, bytes.NewReader(tc.data))
		if saved := bytes.Equal(tc.data, tc.after) && tc.after != nil; saved != (err == nil) || saved != (m.Format == Format) {
			t.Errorf("%s: %+v, %v", tc.what, m, err)
		}
		if got, _ := os.ReadFile(path); !bytes.Equal(got, tc.after) {
			t.Errorf("%s: the file holds something else", tc.what)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if left, _ := os.ReadDir(filepath.Dir(path)); len(left) != 1 {
		t.Errorf("left behind: %v", left)
	}
}

// A backup is not replaced by one that has less, such as that of a cluster which was built anew.
func TestSaveKeepsWhatTheNewOneLacks(t *testing.T) {
	full := sample(t)
	apply(t, full, &command.SetKey{Key: []byte("new")})
	emptied := state.New()
	emptied.Advance(1000)
	for what, tc := range map[string]struct {
		old, fresh *state.State
		kept       bool
	}{
		"newer":       {sample(t), full, false},
		"the same":    {full, full, false},
		"older":       {full, sample(t), true},
		"empty":       {full, emptied, true},
		"after empty": {emptied, emptied, false},
	} {
		path := filepath.Join(t.TempDir(), "a.snap")
		old, fresh := archived(t, tc.old), archived(t, tc.fresh)
		for turn := range 2 { // the second time the name is taken, by the same snapshot
			if err := os.WriteFile(path, old, 0o600); err != nil {
				t.Fatal(err)
			}
			_, kept, err := Save(path, bytes.NewReader(fresh))
			if err != nil || (kept != nil) != tc.kept {
				t.Fatalf("%s, turn %d: kept %+v, %v", what, turn, kept, err)
			}
			if got, _ := os.ReadFile(path); !bytes.Equal(got, fresh) {
				t.Errorf("%s: the new snapshot is not in its file", what)
			}
			if kept == nil {
				continue
			}
			if got, _ := os.ReadFile(kept.Path); !bytes.Equal(got, old) || kept.Index != tc.old.Applied() {
				t.Errorf("%s: %s does not hold the former snapshot", what, kept.Path)
			}
		}
	}
}
