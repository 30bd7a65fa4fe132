package view

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"

	"muster/catalog/state"
)

// errBetween ends the look at our own rows when no more of them are wanted.
var errBetween = errors.New("no more rows are wanted")

// copied is a copy that a source compares with its rows. It is read twice: to sum the rows, and then to take some of them.
type copied struct {
	rows   *state.Snapshot
	sums   []byte // of all rows, as the source gets them
	ranges []byte // likewise

	pieces func() (state.Chunk, bool)
	stop   func()
	piece  state.Chunk // what is left of the present one
	next   uint32      // number of its first row
	err    error
}

func compared(rows *state.Snapshot) (*copied, error) {
	c := &copied{rows: rows}
	err := rows.Pieces(func(p state.Chunk) error {
		for _, r := range p.Rows {
			c.sums = binary.BigEndian.AppendUint64(c.sums, r.Sum)
		}
		for _, r := range p.Ranges {
			c.ranges = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(c.ranges, r.Sum), r.Rows)
		}
		return nil
	})
	c.ranges = c.ranges[:min(len(c.ranges), maxMessageBytes/rangeBytes*rangeBytes)] // what is not told is sent
	return c, err
}

// answer answers a question of the source: none asks for all ranges, else it names those whose rows it asks for.
func (c *copied) answer(question []byte) ([]byte, error) {
	if len(question) == 0 {
		return c.ranges, nil
	}
	all, err := parseRanges(c.ranges)
	if err != nil {
		return nil, err
	}
	var reply []byte
	for ; len(question) >= 4; question = question[4:] {
		i := int(binary.BigEndian.Uint32(question))
		if i >= len(all.sums) {
			return nil, fmt.Errorf("%w: a question about range %d of %d", errInvalid, i, len(all.sums))
		}
		from, to := all.rows(i)
		if reply = append(reply, c.sums[sumBytes*from:sumBytes*to]...); len(reply) > maxMessageBytes {
			return reply[:maxMessageBytes], nil
		}
	}
	return reply, nil
}

// open begins to read the rows. Close must be called then.
func (c *copied) open() {
	c.pieces, c.stop = iter.Pull(func(yield func(state.Chunk) bool) {
		err := c.rows.Pieces(func(p state.Chunk) error {
			if !yield(p) {
				return errBetween
			}
			return nil
		})
		if !errors.Is(err, errBetween) {
			c.err = err
		}
	})
}

// take returns a row that lies behind those taken before. It is good until the next call.
func (c *copied) take(number uint32) ([]byte, error) {
	for number >= c.next {
		if len(c.piece.Rows) == 0 {
			var more bool
			if c.piece, more = c.pieces(); !more {
				return nil, errors.Join(c.err, fmt.Errorf("%w: row %d of %d of our own", errInvalid, number, c.next))
			}
			c.piece.Data = c.piece.Data[c.piece.Head:]
			continue
		}
		size := c.piece.Rows[0].Size
		data := c.piece.Data[:size]
		c.piece.Data, c.piece.Rows = c.piece.Data[size:], c.piece.Rows[1:]
		c.next++
		if c.next > number {
			return data, nil
		}
	}
	return nil, fmt.Errorf("%w: row %d of our own, behind %d", errInvalid, number, c.next)
}

// patch is a message that says which rows are ours already, and has the others.
type patch struct {
	rest        []byte
	from, count uint32 // rows of ours to go on with
	size        int    // bytes to go on with behind them
}

// read returns the next rows, none at the end.
func (p *patch) read(ours *copied) ([]byte, error) {
	for {
		switch {
		case p.count > 0:
			if ours == nil || ours.pieces == nil {
				return nil, fmt.Errorf("%w: rows that differ from those of nobody", errInvalid)
			}
			data, err := ours.take(p.from)
			p.from, p.count = p.from+1, p.count-1
			return data, err
		case p.size > 0:
			data := p.rest[:p.size]
			p.rest, p.size = p.rest[p.size:], 0
			return data, nil
		case len(p.rest) == 0:
			return nil, nil
		case len(p.rest) < patchHead || uint64(len(p.rest)-patchHead) < uint64(binary.BigEndian.Uint32(p.rest[8:])):
			return nil, fmt.Errorf("%w: a patch is cut off", errInvalid)
		}
		p.from, p.count, p.size = binary.BigEndian.Uint32(p.rest), binary.BigEndian.Uint32(p.rest[4:]), int(binary.BigEndian.Uint32(p.rest[8:]))
		p.rest = p.rest[patchHead:]
	}
}
