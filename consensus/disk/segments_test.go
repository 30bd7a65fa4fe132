package disk

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
)

// The end of the log is truncated, as a follower does with a deposed leader's entries, and the log is reopened.
func TestTruncateEndAndReopen(t *testing.T) {
	type step struct {
		append string // one entry for each letter
		cut    uint64 // delete the entries from this index on
		head   uint64 // delete the entries up to this index
	}
	for _, tc := range []struct {
		name  string
		steps []step
		want  string // the remaining entries
	}{
		{"one entry", []step{{append: "abc"}, {cut: 3}, {append: "D"}}, "abD"},
		{"and nothing after it", []step{{append: "abc"}, {cut: 3}}, "ab"},
		{"everything", []step{{append: "abc"}, {cut: 1}, {append: "DE"}}, "DE"},
		{"twice", []step{{append: "abc"}, {cut: 2}, {append: "DE"}, {cut: 3}, {append: "F"}}, "aDF"},
		{"deeper the second time", []step{{append: "abcd"}, {cut: 4}, {append: "E"}, {cut: 2}, {append: "F"}}, "aF"},
		{"and then at its head", []step{{append: "abcd"}, {cut: 4}, {append: "E"}, {head: 2}}, "cE"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			open := func() *Log {
				c, err := check(dir, fs.New(), hclog.NewNullLogger())
				if err != nil || c.damage != nil {
					t.Fatal(err, c.damage)
				}
				log, err := c.open()
				if err != nil {
					t.Fatal(err)
				}
				return log
			}
			for _, s := range tc.steps {
				log := open() // restart before every step
				if err := applyStep(log, s.append, s.cut, s.head); err != nil {
					t.Fatalf("%+v: %v", s, err)
				}
				if err := log.Close(); err != nil {
					t.Fatal(err)
				}
			}
			log := open()
			defer log.Close()
			if got, err := contents(log); err != nil || got != tc.want {
				t.Errorf("log holds %q (%v), want %q", got, err, tc.want)
			}
		})
	}
}

func applyStep(log raft.LogStore, add string, cut, head uint64) error {
	last, err := log.LastIndex()
	if err != nil {
		return err
	}
	if cut > 0 {
		return log.DeleteRange(cut, last)
	}
	if head > 0 {
		return log.DeleteRange(1, head)
	}
	for i := range len(add) {
		last++
		if err := log.StoreLog(&raft.Log{Index: last, Term: 1, Data: []byte(add[i : i+1])}); err != nil {
			return err
		}
	}
	return nil
}

// contents returns the data of all entries, and checks that none is found outside of the log's range.
func contents(log raft.LogStore) (string, error) {
	first, err1 := log.FirstIndex()
	last, err2 := log.LastIndex()
	if err := errors.Join(err1, err2); err != nil {
		return "", err
	}
	var l raft.Log
	for _, outside := range []uint64{first - 1, last + 1} {
		if err := log.GetLog(outside, &l); !errors.Is(err, raft.ErrLogNotFound) {
			return "", fmt.Errorf("entry %d, outside of the log: %v", outside, err)
		}
	}
	text := ""
	for i := first; i <= last && first > 0; i++ {
		if err := log.GetLog(i, &l); err != nil {
			return text, fmt.Errorf("entry %d: %w", i, err)
		}
		text += string(l.Data)
	}
	return text, nil
}
