package catalog

import (
	"crypto/sha256"
	"encoding/binary"
	"sync"
)

// Checksums let two agents find their differing rows without sending them. There is one for each row and one for each
// range of rows. A row's own checksum decides whether it ends a range, so adding, changing or removing a row affects
// only one or two ranges.

// Chunk is a part of the output of [Snapshot.PersistDiscovery].
type Piece struct {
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
	rangeRows    = 64 // average rows in a range
	maxRangeRows = 16 * rangeRows
)

// Chunks calls do with the output of PersistDiscovery, until do returns an error. A chunk is valid only during the
// call.
func (s *Snapshot) Pieces(do func(Piece) error) error { return s.pieces(Level, do) }

func (s *Snapshot) pieces(level int, do func(Piece) error) error {
	return s.persistDiscovery(&summer{do: do}, level)
}

// chunkSummer adds row and range checksums to a persister's output.
type summer struct {
	do    func(Piece) error
	piece Piece
	open  []byte // checksums of the rows in the open range
}

func (s *summer) row(record []byte) {
	all := sha256.Sum256(record)
	sum := binary.BigEndian.Uint64(all[:])
	s.piece.Rows = append(s.piece.Rows, RowSum{uint32(len(record)), sum})
	s.open = append(s.open, all[:8]...)
	if sum%rangeRows == 0 || len(s.open) == 8*maxRangeRows {
		s.end()
	}
}

// end closes the open range.
func (s *summer) end() {
	if len(s.open) > 0 {
		sum := sha256.Sum256(s.open)
		s.piece.Ranges = append(s.piece.Ranges, RangeSum{uint16(len(s.open) / 8), binary.BigEndian.Uint64(sum[:])})
		s.open = s.open[:0]
	}
}

// Write passes on the data together with the checksums of its rows.
func (s *summer) Write(data []byte) (int, error) {
	s.piece.Data = data
	err := s.do(s.piece)
	s.piece = Piece{Rows: s.piece.Rows[:0], Ranges: s.piece.Ranges[:0]}
	return len(data), err
}

// RowPositions maps checksums to row numbers in a stream.
type Places struct {
	Count  int
	Rows   map[uint64]uint32
	Ranges map[uint64]uint32 // the number of each range's first row
}

// lazyPositions holds RowPositions that are computed on first use.
type places struct {
	once sync.Once
	all  Places
	err  error
}

// Positions returns the positions of all rows. It waits until the stream is complete.
func (r *Rows) Places() (*Places, error) {
	r.places.once.Do(func() {
		var all []Piece
		p := &r.places.all
		r.places.err = r.Each(func(piece Piece) error {
			all = append(all, piece)
			p.Count += len(piece.Rows)
			return nil
		})
		p.Rows, p.Ranges = make(map[uint64]uint32, p.Count), make(map[uint64]uint32, p.Count/rangeRows)
		row, first := uint32(0), uint32(0)
		for _, piece := range all {
			for _, one := range piece.Rows {
				p.Rows[one.Sum] = row
				row++
			}
			for _, one := range piece.Ranges {
				p.Ranges[one.Sum] = first
				first += uint32(one.Rows)
			}
		}
	})
	return &r.places.all, r.places.err
}
