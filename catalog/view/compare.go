package view

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"muster/catalog/state"
)

// compareTime is how long a follower may take to tell what rows it has.
const compareTime = 30 * time.Second

// ranges are the rows of a follower, as [catalog.RangeSum] sums them.
type ranges struct {
	sums []uint64
	ends []uint32 // number of the row behind each
}

const (
	rangeBytes = 8 + 2 // of a range in a message: sum, rows
	sumBytes   = 8     // of a row
)

func parseRanges(b []byte) (*ranges, error) {
	if len(b)%rangeBytes != 0 {
		return nil, fmt.Errorf("%w: ranges of %d bytes", errInvalid, len(b))
	}
	r, end := &ranges{}, uint32(0)
	for ; len(b) > 0; b = b[rangeBytes:] {
		end += uint32(binary.BigEndian.Uint16(b[8:]))
		r.sums, r.ends = append(r.sums, binary.BigEndian.Uint64(b)), append(r.ends, end)
	}
	return r, nil
}

// rows returns the numbers of the rows of a range: the first one, and the one behind the last.
func (r *ranges) rows(i int) (from, to uint32) {
	if i > 0 {
		from = r.ends[i-1]
	}
	return from, r.ends[i]
}

// ask asks the follower about its rows.
func (f *feed) ask(question []byte) ([]byte, error) {
	if err := f.out.send(kindCompare, question); err != nil {
		return nil, err
	}
	end := func() { _ = f.src.Replies.Close() } // the read tells
	defer time.AfterFunc(compareTime, end).Stop()
	defer context.AfterFunc(f.ctx, end)()
	k, payload, err := newFrames(f.src.Replies).next()
	if err != nil {
		return nil, fmt.Errorf("feed: rows of the follower: %w", noEOF(err))
	}
	if k != kindSums {
		return nil, fmt.Errorf("%w: a reply of kind %d", errInvalid, k)
	}
	return payload, nil
}

func (f *feed) askForRanges() (*ranges, error) {
	reply, err := f.ask(nil)
	if err != nil {
		return nil, err
	}
	return parseRanges(reply)
}

// compare finds out which of our rows the follower has. Those in ranges that differ it has to tell one by one.
func (f *feed) compare(theirs *ranges, rows *state.RowStream) (has, error) {
	told := time.Now()
	if err := rows.Each(func(state.Chunk) error { // they are being made; the follower must not take us for dead
		if time.Since(told) < heartbeat {
			return nil
		}
		told = time.Now()
		return f.queued()
	}); err != nil {
		return nil, err
	}
	places, err := rows.Places()
	if err != nil {
		return nil, err
	}
	found, question, differ := make(has, places.Count), []byte(nil), []int(nil)
	for i, sum := range theirs.sums {
		from, to := theirs.rows(i)
		at, same := places.Ranges[sum]
		if !same || int(at)+int(to-from) > len(found) {
			question, differ = binary.BigEndian.AppendUint32(question, uint32(i)), append(differ, i)
			continue
		}
		for n := range to - from {
			found[at+n] = from + n + 1
		}
	}
	if len(differ) == 0 {
		return found, nil
	}
	reply, err := f.ask(question)
	if err != nil {
		return nil, err
	}
	for _, i := range differ {
		for from, to := theirs.rows(i); from < to && len(reply) >= sumBytes; from++ { // what the follower does not tell it is sent
			if at, same := places.Rows[binary.BigEndian.Uint64(reply)]; same {
				found[at] = from + 1
			}
			reply = reply[sumBytes:]
		}
	}
	return found, nil
}

// has is what a follower has of our rows: the number of each in its own order, from 1 on; 0 for those it lacks.
type has []uint32

// patcher sends rows to a follower that has some of them.
type patcher struct {
	out  *sender
	has  has    // of the rows not sent yet
	next uint32 // rows before it were passed by: the follower reads its copy once
	buf  []byte
	head int // where the last part of buf begins
}

// A patch is made of parts: the number of the first row to copy, how many, how many bytes follow, and these bytes.
const patchHead = 4 + 4 + 4

func (p *patcher) send(piece state.Chunk) error {
	p.buf = p.buf[:0]
	p.begin(0)
	p.buf = append(p.buf, piece.Data[:piece.Head]...)
	data := piece.Data[piece.Head:]
	for i, r := range piece.Rows {
		if n := p.has[i]; n > p.next {
			p.copy(n - 1)
		} else {
			p.buf = append(p.buf, data[:r.Size]...)
		}
		data = data[r.Size:]
	}
	p.has = p.has[len(piece.Rows):]
	p.buf = append(p.buf, data...)
	p.finish()
	return p.out.send(kindPatch, p.buf)
}

func (p *patcher) begin(from uint32) {
	p.head = len(p.buf)
	p.buf = append(binary.BigEndian.AppendUint32(p.buf, from), make([]byte, patchHead-4)...)
}

func (p *patcher) finish() {
	binary.BigEndian.PutUint32(p.buf[p.head+8:], uint32(len(p.buf)-p.head-patchHead))
}

// copy has the follower take a row of its own.
func (p *patcher) copy(row uint32) {
	count := binary.BigEndian.Uint32(p.buf[p.head+4:])
	if len(p.buf)-p.head > patchHead || count > 0 && row != p.next {
		p.finish()
		p.begin(row)
		count = 0
	}
	if count == 0 {
		binary.BigEndian.PutUint32(p.buf[p.head:], row)
	}
	binary.BigEndian.PutUint32(p.buf[p.head+4:], count+1)
	p.next = row + 1
}
