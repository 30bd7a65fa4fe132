package state

import (
	"bytes"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// TestSums: the pieces of a state are all that is persisted, and a change of a row leaves most sums as they were.
func TestSums(t *testing.T) {
	s := populous(t)
	sums := func() (rows, ranges map[uint64]int) {
		t.Helper()
		rows, ranges = map[uint64]int{}, map[uint64]int{}
		var all []byte
		inRanges := 0
		if err := s.Snapshot().Pieces(func(p Chunk) error {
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
	if len(ranges) < len(rows)/rangeRows/2 || len(ranges) > 2*len(rows)/rangeRows {
		t.Errorf("%d ranges of %d rows", len(ranges), len(rows))
	}
	apply(t, s, &command.SetStatus{Node: "node-0", CheckID: "check:id-0", Status: catalog.Critical})
	nowRows, nowRanges := sums()
	if n, m := others(nowRows, rows), others(nowRanges, ranges); n != 4 || m == 0 || m > 2*n { // the check, and the marks of checks, node and service
		t.Errorf("%d rows and %d ranges are others after a change", n, m)
	}
}
