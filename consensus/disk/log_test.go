package disk

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
)

// fill appends one entry per letter, each in its own batch.
func fill(t *testing.T, dir, letters string) {
	t.Helper()
	log, _ := openDir(t, dir)
	if err := errors.Join(applyStep(log, letters, 0, 0), log.Close()); err != nil {
		t.Fatal(err)
	}
}

// edit changes the content of the only segment in a directory.
func edit(t *testing.T, dir string, change func([]byte) []byte) {
	t.Helper()
	path := filepath.Join(dir, "wal", "00000000000000000001-0000000000000000.wal")
	data, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, change(data), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A torn last write is removed. Any other fault at the end of the log is damage, which the only voter refuses.
func TestTornOrDamaged(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	// An append of one letter: frame, index, term, type, data, extensions, time; then the commit frame.
	const appended = frameHeader + 24 + frameHeader
	end := func(data []byte) int { return len(trimZeros(data)) }
	noMark := func(t *testing.T, dir string) {
		if err := os.Remove(filepath.Join(dir, "wal", highWaterFile)); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct {
		name   string
		change func([]byte) []byte
		before func(t *testing.T, dir string) // may be nil
		want   string                         // "": refused
	}{
		{"half a write", func(d []byte) []byte { copy(d[end(d):], d[segmentHeader:segmentHeader+12]); return d }, nil, "abc"},
		{"a write without its middle", func(d []byte) []byte {
			copy(d[end(d):], d[segmentHeader:segmentHeader+2*appended])
			return d
		}, nil, "abc"},
		{"rubbish", func(d []byte) []byte { copy(d[end(d):], bytes.Repeat([]byte{3, 0, 0, 0}, 999)); return d }, nil, "abc"},
		{"the last commit is gone", func(d []byte) []byte { clear(d[end(d)-8:]); return d }, nil, ""},
		{"the last append is gone", func(d []byte) []byte { clear(d[end(d)-appended:]); return d }, nil, ""},
		{"everything is gone", func(d []byte) []byte { clear(d); return d }, nil, ""},
		{"the last commit is gone, no mark", func(d []byte) []byte { clear(d[end(d)-8:]); return d }, noMark, "ab"},
		{"the first is damaged, no mark", func(d []byte) []byte { d[segmentHeader+12] ^= 1; return d }, noMark, ""},
		{"the file ends too soon, no mark", func(d []byte) []byte { return d[:end(d)-appended] }, noMark, ""},
		{"the file ends after the last append", func(d []byte) []byte { return d[:end(d)+100] }, nil, "abc"},
		{"the file ends after the last append, no mark", func(d []byte) []byte { return d[:end(d)+100] }, noMark, "abc"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			fill(t, dir, "abc")
			if tc.before != nil {
				tc.before(t, dir)
			}
			edit(t, dir, tc.change)
			log, _, err := Open(dir, Options{Files: fs.New(), Logger: hclog.NewNullLogger()})
			if tc.want == "" {
				if _, ok := errors.AsType[*Damage](err); !ok {
					t.Errorf("Open: %v", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(applyStep(log, "d", 0, 0), log.Close()); err != nil {
				t.Fatal(err)
			}
			log, _ = openDir(t, dir)
			defer log.Close()
			if got, err := contents(log); err != nil || got != tc.want+"d" {
				t.Errorf("log holds %q (%v), want %q", got, err, tc.want+"d")
			}
		})
	}
}

// The test fills a segment and then undoes the rotation, as if by a crash. raft-wal 0.4.0 alone could never write to
// that log again.
func TestCrashBeforeTheNextSegment(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	dir := t.TempDir()
	wal := filepath.Join(dir, "wal")
	fill(t, dir, "ab")
	meta := map[string][]byte{}
	for _, name := range []string{"wal-meta.db", metaCopy} {
		data, err := os.ReadFile(filepath.Join(wal, name))
		if err != nil {
			t.Fatal(err)
		}
		meta[name] = data
	}
	log, _ := openDir(t, dir)
	if err := log.StoreLog(&raft.Log{Index: 3, Term: 1, Data: make([]byte, segmentBytes)}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(applyStep(log, "x", 0, 0), log.Close()); err != nil { // waits for the next segment
		t.Fatal(err)
	}
	next, err := filepath.Glob(filepath.Join(wal, "00000000000000000004-*.wal"))
	if err != nil || len(next) != 1 {
		t.Fatal(next, err)
	}
	if err := os.Remove(next[0]); err != nil {
		t.Fatal(err)
	}
	for name, data := range meta {
		if err := os.WriteFile(filepath.Join(wal, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, letter := range []string{"c", "d"} {
		fill(t, dir, letter)
	}
	log, _ = openDir(t, dir)
	defer log.Close()
	if got, err := contents(log); err != nil || got != "ab"+string(make([]byte, segmentBytes))+"cd" {
		t.Errorf("log holds %d bytes (%v): %.3q", len(got), err, got)
	}
}

// A bit flips while the log is open.
func TestDamageUnderAnOpenLog(t *testing.T) {
	dir := t.TempDir()
	log, _ := openDir(t, dir)
	defer log.Close()
	if err := applyStep(log, "abc", 0, 0); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "wal", "00000000000000000001-0000000000000000.wal")
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{0xff}, segmentHeader+frameHeader+4); err != nil {
		t.Fatal(err)
	}
	log.cache.clear()
	var l raft.Log
	damage, ok := errors.AsType[*Damage](log.GetLog(1, &l))
	if !ok || damage.File != path || damage.Index != 1 {
		t.Errorf("entry 1: %v", damage)
	}
	if err := log.GetLog(2, &l); err != nil || string(l.Data) != "b" {
		t.Errorf("entry 2: %q, %v", l.Data, err)
	}
}
