package view

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"

	"muster/catalog/internal/rowstream"
	"muster/catalog/state"
)

// errStopped ends the iteration over the local rows early.
var errStopped = errors.New("no more rows are wanted")

// localCopy is the follower's side of a diff. It reads the rows twice: to compute checksums, and to reuse some rows.
type localCopy struct {
	rows   *state.Snapshot
	sums   []byte // row checksums in wire format
	ranges []byte // range checksums in wire format

	nextChunk func() (rowstream.Chunk, bool)
	stop      func()
	chunk     rowstream.Chunk // the rest of the current chunk
	next      uint32          // number of its first row
	err       error
}

func newLocalCopy(rows *state.Snapshot) (*localCopy, error) {
	c := &localCopy{rows: rows}
	err := rows.Chunks(func(p rowstream.Chunk) error {
		for _, r := range p.Rows {
			c.sums = binary.BigEndian.AppendUint64(c.sums, r.Sum)
		}
		for _, r := range p.Ranges {
			c.ranges = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(c.ranges, r.Sum), r.Rows)
		}
		return nil
	})
	c.ranges = c.ranges[:min(len(c.ranges), maxMessageBytes/rangeBytes*rangeBytes)] // rows beyond the limit are sent in full
	return c, err
}

// answer returns the checksums that the source asks for. An empty question asks for all ranges. Otherwise it lists the
// ranges whose rows are wanted.
func (c *localCopy) answer(question []byte) ([]byte, error) {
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

// open starts reading the rows. The caller must call stop.
func (c *localCopy) open() {
	c.nextChunk, c.stop = iter.Pull(func(yield func(rowstream.Chunk) bool) {
		err := c.rows.Chunks(func(p rowstream.Chunk) error {
			if !yield(p) {
				return errStopped
			}
			return nil
		})
		if !errors.Is(err, errStopped) {
			c.err = err
		}
	})
}

// take returns a row after those taken before. It is valid until the next call.
func (c *localCopy) take(number uint32) ([]byte, error) {
	for number >= c.next {
		if len(c.chunk.Rows) == 0 {
			var more bool
			if c.chunk, more = c.nextChunk(); !more {
				return nil, errors.Join(c.err, fmt.Errorf("%w: the diff refers to row %d of %d", errInvalid, number, c.next))
			}
			c.chunk.Data = c.chunk.Data[c.chunk.Head:]
			continue
		}
		size := c.chunk.Rows[0].Size
		data := c.chunk.Data[:size]
		c.chunk.Data, c.chunk.Rows = c.chunk.Data[size:], c.chunk.Rows[1:]
		c.next++
		if c.next > number {
			return data, nil
		}
	}
	return nil, fmt.Errorf("%w: the diff refers back to row %d after row %d", errInvalid, number, c.next)
}

// patch is a message that mixes references to local rows with literal rows.
type patch struct {
	rest        []byte
	from, count uint32 // local rows still to copy
	size        int    // literal bytes that follow them
}

// read returns the next rows, or nothing at the end.
func (p *patch) read(ours *localCopy) ([]byte, error) {
	for {
		switch {
		case p.count > 0:
			if ours == nil || ours.nextChunk == nil {
				return nil, fmt.Errorf("%w: a diff without a local copy", errInvalid)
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
