package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"muster/catalog/command"
	"muster/catalog/state"
	"muster/contrib/testkit/testenv"
)

func TestRoundTrip(t *testing.T) {
	for name, st := range map[string]*state.State{"empty": state.New(), "filled": sample(t)} {
		var b bytes.Buffer
		wrote, err := Write(&b, st.Snapshot(), about)
		if err != nil {
			t.Fatal(err)
		}
		data := b.Bytes()
		rows := 0
		m, err := Verify(bytes.NewReader(data), func(state.Row) { rows++ })
		if err != nil || m != wrote {
			t.Errorf("%s: %v, read %+v, wrote %+v", name, err, m, wrote)
		}
		if !m.Created.Equal(about.Created) || m.Index != st.Applied() || m.Counts != st.Snapshot().Counts() || m.Term != 3 || m.Datacenter != "dc1" {
			t.Errorf("%s: %+v", name, m)
		}
		if c := m.Counts; rows < c.Nodes+c.Instances+c.Checks+c.Keys {
			t.Errorf("%s: %d rows were shown of %+v", name, rows, c)
		}
		again := state.New()
		_, stream, err := Open(bytes.NewReader(data))
		if err == nil {
			err = again.Restore(stream)
		}
		if err != nil || !bytes.Equal(persisted(t, again), persisted(t, st)) || again.Applied() != st.Applied() {
			t.Errorf("%s: %v, restored to another state", name, err)
		}
	}
}

// tar and sha256sum accept an archive.
func TestForeignToolsReadIt(t *testing.T) {
	tar := testenv.Program(t, "tar")
	sha256sum := testenv.Program(t, "sha256sum")

	dir := t.TempDir()
	path := filepath.Join(dir, "a.snap")
	if _, _, err := Save(path, bytes.NewReader(archived(t, sample(t)))); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{tar, "-xzf", path}, {sha256sum, "-c", "--strict", "SHA256SUMS"}} {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v: %v\n%s", args, err, out)
		}
	}
}

// full accepts a limited number of bytes, like a full disk.
type full struct{ left int }

func (f *full) Write(b []byte) (int, error) {
	if len(b) > f.left {
		return f.left, errNoSpace
	}
	f.left -= len(b)
	return len(b), nil
}

var errNoSpace = errors.New("no space left")

func TestWriteReportsFullDisk(t *testing.T) {
	s := sample(t)
	for space := range len(archived(t, s)) {
		if _, err := Write(&full{space}, s.Snapshot(), about); !errors.Is(err, errNoSpace) {
			t.Fatalf("space for %d bytes: %v", space, err)
		}
	}
	if _, err := Write(io.Discard, s.Snapshot(), about); err != nil {
		t.Fatal(err)
	}
}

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

// A backup is not replaced by one with less data, such as that of a rebuilt cluster.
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

		"only servers":                 {full, withService(t, "consul"), true},
		"only servers after a service": {withService(t, "web"), withService(t, "consul"), true},
		"only servers twice":           {withService(t, "consul"), withService(t, "consul"), false},
		"one service is left":          {full, withService(t, "web"), false},
	} {
		path := filepath.Join(t.TempDir(), "a.snap")
		old, fresh := archived(t, tc.old), archived(t, tc.fresh)
		for attempt := range 2 { // the second time, the same snapshot already has the name
			if err := os.WriteFile(path, old, 0o600); err != nil {
				t.Fatal(err)
			}
			_, kept, err := Save(path, bytes.NewReader(fresh))
			if err != nil || (kept != nil) != tc.kept {
				t.Fatalf("%s, attempt %d: kept %+v, %v", what, attempt, kept, err)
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

func TestSaveAcceptsKindsOfLaterReleases(t *testing.T) {
	rows := persisted(t, sample(t))
	rows[16] = 200 // the kind of the first record
	meta, err := json.Marshal(Meta{Format: Format, Version: Version, StateBytes: int64(len(rows))})
	if err != nil {
		t.Fatal(err)
	}
	for sum, saved := range map[[sha256.Size]byte]bool{sha256.Sum256(rows): true, sha256.Sum256(nil): false} {
		list := sums(meta, fmt.Sprintf("%x", sum))
		data := gzipped(t, tarred(t, file(metaName, meta), file(stateName, rows), file(sumsName, list)))
		refused(t, "a later kind", data)
		path := filepath.Join(t.TempDir(), "a.snap")
		_, _, err := Save(path, bytes.NewReader(data))
		if got, _ := os.ReadFile(path); (err == nil) != saved || bytes.Equal(got, data) != saved {
			t.Errorf("the checksum matches: %v; saved %d of %d bytes: %v", saved, len(got), len(data), err)
		}
	}
}
