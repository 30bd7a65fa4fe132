package rowstream

import (
	"crypto/sha256"
	"encoding/binary"
	"sync"
)

// Checksums let two agents find their differing rows without sending them. There is one for each row and one for each
// range of rows. A row's own checksum decides whether it ends a range, so adding, changing or removing a row affects
// only one or two ranges.

// Chunk is a part of the encoded rows.
type Chunk struct {
	Data   []byte
	Head   int // length of the stream's header; only the first chunk has it
	Rows   []RowSum
	Ranges []RangeSum // the ranges that end in this chunk
}

// RowSum is the checksum of one row.
type RowSum struct {
	Size uint32 // bytes
	Sum  uint64
}

// RangeSum is the checksum of consecutive rows.
type RangeSum struct {
	Rows uint16
	Sum  uint64
}

const (
	RangeRows    = 64 // average rows in a range
	maxRangeRows = 16 * RangeRows
)

// Summer adds row and range checksums to a persister's output.
type Summer struct {
	do    func(Chunk) error
	chunk Chunk
	open  []byte // checksums of the rows in the open range
}

// NewSummer returns a Summer that calls do for each write. A chunk is valid only during the call.
func NewSummer(do func(Chunk) error) *Summer { return &Summer{do: do} }

// Head notes the length of the stream's header.
func (s *Summer) Head(size int) { s.chunk.Head = size }

// Row notes a row of the next write.
func (s *Summer) Row(record []byte) {
	all := sha256.Sum256(record)
	sum := binary.BigEndian.Uint64(all[:])
	s.chunk.Rows = append(s.chunk.Rows, RowSum{uint32(len(record)), sum})
	s.open = append(s.open, all[:8]...)
	if sum%RangeRows == 0 || len(s.open) == 8*maxRangeRows {
		s.EndRange()
	}
}

// EndRange closes the open range.
func (s *Summer) EndRange() {
	if len(s.open) > 0 {
		sum := sha256.Sum256(s.open)
		s.chunk.Ranges = append(s.chunk.Ranges, RangeSum{uint16(len(s.open) / 8), binary.BigEndian.Uint64(sum[:])})
		s.open = s.open[:0]
	}
}

// Write passes on the data together with the checksums of its rows.
func (s *Summer) Write(data []byte) (int, error) {
	s.chunk.Data = data
	err := s.do(s.chunk)
	s.chunk = Chunk{Rows: s.chunk.Rows[:0], Ranges: s.chunk.Ranges[:0]}
	return len(data), err
}

// RowPositions maps checksums to row numbers in a stream.
type RowPositions struct {
	Count  int
	Rows   map[uint64]uint32
	Ranges map[uint64]uint32 // the number of each range's first row
}

// lazyPositions holds RowPositions that are computed on first use.
type lazyPositions struct {
	once sync.Once
	all  RowPositions
	err  error
}

// Positions returns the positions of all rows. It waits until the stream is complete.
func (r *Stream) Positions() (*RowPositions, error) {
	r.positions.once.Do(func() {
		var all []Chunk
		p := &r.positions.all
		r.positions.err = r.Each(func(chunk Chunk) error {
			all = append(all, chunk)
			p.Count += len(chunk.Rows)
			return nil
		})
		p.Rows, p.Ranges = make(map[uint64]uint32, p.Count), make(map[uint64]uint32, p.Count/RangeRows)
		row, first := uint32(0), uint32(0)
		for _, chunk := range all {
			for _, one := range chunk.Rows {
				p.Rows[one.Sum] = row
				row++
			}
			for _, one := range chunk.Ranges {
				p.Ranges[one.Sum] = first
				first += uint32(one.Rows)
			}
		}
	})
	return &r.positions.all, r.positions.err
}
