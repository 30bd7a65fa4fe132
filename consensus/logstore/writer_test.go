package logstore

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

func commands(from, to uint64) (logs []*raft.Log) {
	for i := from; i <= to; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: 2, Type: raft.LogCommand, Data: []byte{byte(i)}})
	}
	return logs
}

func TestWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		written := make(chan error)
		var stored []uint64
		w := newAsyncWriter(func(logs []*raft.Log) error {
			err := <-written
			for _, l := range logs {
				stored = append(stored, l.Index)
			}
			return err
		}, func() bool { return true })
		expect := func(last, safe uint64) {
			t.Helper()
			synctest.Wait()
			if got := w.last(); got != last {
				t.Errorf("last entry that is not on disk: %d, want %d", got, last)
			}
			if got := w.clampCommit(9); got != safe {
				t.Errorf("commit 9 was clamped to %d, want %d", got, safe)
			}
		}
		expect(0, 9)
		for _, logs := range [][]*raft.Log{commands(5, 6), commands(7, 9)} {
			if err := w.add(logs); err != nil {
				t.Fatal(err)
			}
		}
		expect(9, 4)
		for index, want := range map[uint64]bool{4: false, 5: true, 9: true, 10: false} {
			var l raft.Log
			if got := w.get(index, &l); got != want || got && (l.Index != index || l.Data[0] != byte(index)) {
				t.Errorf("entry %d: %v, %v", index, got, l)
			}
		}
		if err := w.wait(4); err != nil { // must not block
			t.Error(err)
		}
		reached := make(chan string, 3)
		for name, wait := range map[string]func() error{"6": func() error { return w.wait(6) }, "9": func() error { return w.wait(9) }, "all": w.flush} {
			go func() {
				if err := wait(); err != nil {
					name += ": " + err.Error()
				}
				reached <- name
			}()
		}
		written <- nil // entries 5 and 6, if the writer was faster than the second add
		synctest.Wait()
		if w.last() == 9 {
			expect(9, 6)
			written <- nil
		}
		expect(0, 9)
		if len(stored) != 5 || stored[0] != 5 || stored[4] != 9 || len(reached) != 3 {
			t.Errorf("stored %v, %d of 3 have waited", stored, len(reached))
		}

		broken := errors.New("input/output error")
		if err := w.add(commands(10, 10)); err != nil {
			t.Fatal(err)
		}
		written <- broken
		synctest.Wait()
		for what, err := range map[string]error{"add": w.add(commands(11, 11)), "wait": w.wait(10), "flush": w.flush()} {
			if !errors.Is(err, broken) {
				t.Errorf("%s after a failure: %v", what, err)
			}
		}
		if err := w.wait(9); err != nil {
			t.Errorf("an entry that is on disk: %v", err)
		}
		if got := w.clampCommit(10); got != 9 {
			t.Errorf("after a failure, %d is safe", got)
		}
		w.reset()
		expect(0, 9)
	})
}

// The queue is bounded, so add blocks while it is full.
func TestWriterWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		free := make(chan struct{})
		w := newAsyncWriter(func([]*raft.Log) error { <-free; return nil }, nil)
		added := false
		go func() {
			_ = w.add(commands(1, maxUnwritten))
			_ = w.add(commands(maxUnwritten+1, maxUnwritten+1))
			added = true
		}()
		synctest.Wait()
		if added {
			t.Error("too many entries wait to be written")
		}
		close(free)
		synctest.Wait()
		if err := w.flush(); err != nil || !added {
			t.Errorf("added %v, %v", added, err)
		}
	})
}
