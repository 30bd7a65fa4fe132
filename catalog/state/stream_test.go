package state

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/internal/rowstream"
)

// large returns a state whose rows fill several chunks.
func large(t *testing.T) *State {
	s := New()
	for i := range 2000 {
		apply(t, s, instance(fmt.Sprint("n", i), "10.0.0.1", "web1", "web", &catalog.Check{ID: "c", ServiceID: "web1", Status: catalog.Passing, Output: string(make([]byte, 500))}))
	}
	return s
}

// stalling is a writer that blocks until it is released.
type stalling struct {
	bytes.Buffer
	begun, resume chan struct{}
}

func (w *stalling) Write(b []byte) (int, error) {
	if w.Len() == 0 {
		close(w.begun)
		<-w.resume
	}
	return w.Buffer.Write(b)
}

// Readers that join while another is stuck get the same rows without waiting for it.
func TestRowsAreShared(t *testing.T) {
	s := large(t)
	want := discovery(t, s.Snapshot())
	slow := &stalling{begun: make(chan struct{}), resume: make(chan struct{})}
	first := s.Changes().Rows()
	var reading sync.WaitGroup
	reading.Go(func() {
		defer first.Close()
		if err := first.Copy(slow); err != nil {
			t.Error(err)
		}
	})
	<-slow.begun
	apply(t, s, &command.Deregister{Node: "n1"})
	for range 4 {
		r := s.Changes().Rows()
		reading.Go(func() {
			defer r.Close()
			var b bytes.Buffer
			if err := r.Copy(&b); err != nil || !bytes.Equal(b.Bytes(), want) || r != first {
				t.Errorf("%d bytes, %v, shared %v", b.Len(), err, r == first)
			}
		})
	}
	// The stream is too old for new readers, because the changes after it are about to be dropped.
	s.Changes().limit(10, maxChangeBytes)
	for range 5 {
		apply(t, s, &command.Deregister{Node: "n2"})
	}
	late := s.Changes().Rows()
	var b bytes.Buffer
	if err := late.Copy(&b); err != nil || late == first || !bytes.Equal(b.Bytes(), discovery(t, s.Snapshot())) {
		t.Errorf("late: %v, shared %v", err, late == first)
	}
	late.Close()
	close(slow.resume)
	reading.Wait()
	if !bytes.Equal(slow.Bytes(), want) {
		t.Error("the slow one read other rows")
	}
	if r := s.Changes().Rows(); r == late || r == first {
		t.Error("rows that everybody left were kept")
	} else {
		r.Close()
		if err := r.Copy(&b); !errors.Is(err, rowstream.ErrNoReaders) {
			t.Errorf("closed rows: %v", err)
		}
	}
}

// The chunks add up to the persisted state, and changing one row leaves most checksums unchanged.
func TestSums(t *testing.T) {
	s := largeState(t)
	sums := func() (rows, ranges map[uint64]int) {
		t.Helper()
		rows, ranges = map[uint64]int{}, map[uint64]int{}
		var all []byte
		inRanges := 0
		if err := s.Snapshot().Chunks(func(p rowstream.Chunk) error {
			size := p.Head
			for _, r := range p.Rows {
				size += int(r.Size)
				rows[r.Sum]++
			}
			for _, r := range p.Ranges {
				ranges[r.Sum]++
				inRanges += int(r.Rows)
			}
			if behind := len(p.Data) - size; behind != 0 && behind != 1+8 && behind != 1+8+32 && behind != 32 {
				t.Errorf("rows of %d bytes in a piece of %d", size, len(p.Data))
			}
			all = append(all, p.Data...)
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(all, discovery(t, s.Snapshot())) || len(rows) != inRanges {
			t.Errorf("the pieces are not what is persisted, or their %d rows not those of the ranges, %d", len(rows), inRanges)
		}
		return rows, ranges
	}
	others := func(now, before map[uint64]int) (n int) {
		for sum := range now {
			if before[sum] == 0 {
				n++
			}
		}
		return n
	}
	rows, ranges := sums()
	if len(ranges) < len(rows)/rowstream.RangeRows/2 || len(ranges) > 2*len(rows)/rowstream.RangeRows {
		t.Errorf("%d ranges of %d rows", len(ranges), len(rows))
	}
	apply(t, s, &command.SetStatus{Node: "node-0", CheckID: "check:id-0", Status: catalog.Critical})
	nowRows, nowRanges := sums()
	if n, m := others(nowRows, rows), others(nowRanges, ranges); n != 4 || m == 0 || m > 2*n { // the check, and the version rows of checks, node and service
		t.Errorf("%d rows and %d ranges are others after a change", n, m)
	}
}
