package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft-wal/types"

	"muster/catalog/pkg/checksum"
)

// raft-wal's segment format is a header followed by frames padded to 8 bytes. Each append ends with a commit frame that
// holds the checksum of everything since the previous commit. raft-wal verifies only the last one.
const (
	segmentHeader = 32
	frameHeader   = 8

	frameEntry  = 1
	frameIndex  = 2
	frameCommit = 3
)

// entry is the location and checksum of a log entry in a segment.
type entry struct {
	offset, size uint32 // of the entry's data
	sum          uint32
}

// run is a sequence of consecutive readable entries in a segment.
type run struct {
	first   uint64 // index of its first entry
	entries []entry
	end     int // offset after its last commit frame
}

// next returns the index after the run's last entry.
func (r *run) next() uint64 { return r.first + uint64(len(r.entries)) }

// segmentScan is the readable content of a segment.
type segmentScan struct {
	runs []run // an undamaged segment has one, or none if it is empty
	// indexStart is the offset of raft-wal's index in a full segment, and 0 in any other.
	indexStart int
	// torn is the number of bytes of data after the last run.
	torn int
}

// scan finds every append with a valid checksum in a segment. If the first is not the entry at base, the segment starts
// with damage.
func scan(data []byte, base uint64) segmentScan {
	data = trimZeros(data)
	var found segmentScan
	at, from, next := segmentHeader, 0, base // from is where the next checksummed range starts
	for {
		batch, indexStart, ok := readBatch(data, from, at, next)
		if !ok {
			// A later valid append means that this is damage. A torn append is always the last.
			if from, next, ok = findNextBatch(data, at, next); !ok {
				break
			}
			found.runs = append(found.runs, run{first: next})
			at = from
			continue
		}
		if len(found.runs) == 0 {
			found.runs = []run{{first: next}}
		}
		r := &found.runs[len(found.runs)-1]
		r.entries = append(r.entries, batch.entries...)
		r.end = batch.end
		next = r.next()
		at, from = r.end, r.end
		if indexStart > 0 {
			found.indexStart = indexStart
			break
		}
	}
	found.torn = len(data) - found.end()
	return found
}

// end returns the offset after the last commit frame.
func (s *segmentScan) end() int {
	if len(s.runs) == 0 {
		return 0
	}
	return s.runs[len(s.runs)-1].end
}

// table returns all entries from base on as one run. Unreadable entries are zero.
func (s *segmentScan) table(base uint64) run {
	t := run{first: base}
	for _, r := range s.runs {
		t.entries = append(t.entries, make([]entry, r.first-t.next())...)
		t.entries = append(t.entries, r.entries...)
	}
	return t
}

var zeros [64 << 10]byte

// trimZeros removes a segment's unused preallocated space, in multiples of the 8-byte frame alignment.
func trimZeros(data []byte) []byte {
	for _, unit := range []int{len(zeros), 8} {
		for n := len(data) - unit; n >= 0 && bytes.Equal(data[n:], zeros[:unit]); n = len(data) - unit {
			data = data[:n]
		}
	}
	return data
}

// readBatch reads one append. Its frames start at offset at, its checksummed range starts at from, and its first entry
// must have the index first.
func readBatch(data []byte, from, at int, first uint64) (batch run, indexStart int, ok bool) {
	batch.first = first
	for at+frameHeader <= len(data) {
		kind, length := data[at], int(binary.LittleEndian.Uint32(data[at+4:]))
		body := at + frameHeader
		if kind == frameCommit {
			ok := len(batch.entries) > 0 && checksum.Sum(data[from:at]) == uint32(length)
			batch.end = body
			return batch, indexStart, ok
		}
		if length > len(data)-body {
			break
		}
		switch kind {
		case frameEntry:
			payload := data[body : body+length]
			if index, n := binary.Uvarint(payload); n <= 0 || index != batch.next() {
				return run{}, 0, false
			}
			batch.entries = append(batch.entries, entry{uint32(body), uint32(length), checksum.Sum(payload)})
		case frameIndex:
			indexStart = body
		default:
			return run{}, 0, false
		}
		at = body + (length+7)&^7
	}
	return run{}, 0, false
}

// findNextBatch searches for the next valid append after damage. An append starts right after a commit frame.
func findNextBatch(data []byte, at int, after uint64) (from int, first uint64, ok bool) {
	for ; at+2*frameHeader < len(data); at += 8 {
		if binary.LittleEndian.Uint32(data[at:]) != frameCommit || data[at+frameHeader] != frameEntry {
			continue
		}
		from = at + frameHeader
		first, n := binary.Uvarint(data[from+frameHeader:])
		if n <= 0 || first <= after {
			continue
		}
		if _, _, ok := readBatch(data, from, from, first); ok {
			return from, first, true
		}
	}
	return 0, 0, false
}

// readAll reads a whole file into buf, growing it as needed.
func readAll(f types.ReadableFile, buf []byte) ([]byte, error) {
	if cap(buf) == 0 {
		buf = make([]byte, segmentBytes+1<<20) // enough for most segments
	}
	buf = buf[:cap(buf)]
	at := 0
	for {
		if at == len(buf) {
			buf = append(buf, make([]byte, max(len(buf)/2, 1<<20))...)
		}
		n, err := f.ReadAt(buf[at:], int64(at))
		at += n
		if errors.Is(err, io.EOF) {
			return buf[:at], nil
		}
		if err != nil {
			return buf[:at], fmt.Errorf("read at offset %d: %w", at, err)
		}
	}
}
