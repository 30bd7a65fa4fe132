package dns

import (
	"bytes"
	"encoding/binary"
)

// glueRecord locates one additional record in a packed response. Its owner is a pointer to the target name, which is
// back bytes into the answer record. If back is 0, the owner needs no patching.
type glueRecord struct {
	from, to uint32
	back     uint16
}

// maxPointer is the highest offset that a compression pointer can reach.
const maxPointer = 1<<14 - 1

// writeGlue appends the glue of the picked records, once per target, until a record does not fit. The picked records
// start at offset first.
func (resp *packedResponse) writeGlue(msg []byte, first, n, limit int, picks []uint32) int {
	c, at, records := resp.selection, first, 0
	defer func() { addCount(msg[10:], records) }()
	for k, i := range picks {
		record := resp.record(i)
		if target := c.targetOf[i]; !c.shared || c.isFirst(target, picks[:k]) {
			for _, g := range c.targets[target] {
				end := 0
				if g.back == 0 || at+int(g.back) <= maxPointer {
					end = resp.putGlue(msg[:limit], n, g, at)
				} else {
					end = resp.putFarGlue(msg[:limit], n, g, record, first, resp.record(picks[0]))
				}
				if end == 0 {
					return n
				}
				n = end
				records++
			}
		}
		at += len(record)
	}
	return n
}

// putGlue appends a glue record for the answer record at offset at. It returns the new end, or 0 if the record does not
// fit.
func (resp *packedResponse) putGlue(msg []byte, n int, g glueRecord, at int) (end int) {
	rr := resp.data[g.from:g.to]
	if n+len(rr) > len(msg) {
		return 0
	}
	copy(msg[n:], rr)
	if g.back > 0 {
		binary.BigEndian.PutUint16(msg[n:], 0xc000|uint16(at+int(g.back)))
	}
	return n + len(rr)
}

// putFarGlue is putGlue for an answer record beyond maxPointer. It spells out the target name up to the common suffix,
// and points to that suffix in the first answer record.
func (resp *packedResponse) putFarGlue(msg []byte, n int, g glueRecord, record []byte, first int, firstUnit []byte) (end int) {
	from, to := targetIn(record)
	_, firstEnd := targetIn(firstUnit)
	name, rest := record[from:to-resp.selection.tail], resp.data[g.from+2:g.to]
	if n+len(name)+2+len(rest) > len(msg) {
		return 0
	}
	n += copy(msg[n:], name)
	if resp.selection.tail > 0 {
		binary.BigEndian.PutUint16(msg[n:], 0xc000|uint16(first+firstEnd-resp.selection.tail))
		n += 2
	}
	return n + copy(msg[n:], rest)
}

// isFirst reports whether no earlier pick has this target.
func (c *selection) isFirst(target uint32, before []uint32) bool {
	for _, i := range before {
		if c.targetOf[i] == target {
			return false
		}
	}
	return true
}

// targetIn returns the bounds of the target name in a packed SRV, SVCB or HTTPS record.
func targetIn(record []byte) (from, to int) {
	from, _, _ = SkipName(record, 0)
	srv := record[from+1] == 33
	if from += RecordFixed + 2; srv { // skip the priority
		from += 4 // skip weight and port
	}
	to, _, _ = SkipName(record, from)
	return from, to
}

// commonTail returns the length of the whole labels that all target names end in, or 0 if they share only the root.
func (c *selection) commonTail(msg []byte) int {
	var tail []byte
	for i := range c.targetOf {
		record := msg[c.at[i]:c.at[i+1]]
		from, to := targetIn(record)
		if i == 0 {
			tail = record[from:to]
		}
		tail = sharedTail(tail, record[from:to])
	}
	if len(tail) < 2 {
		return 0
	}
	return len(tail)
}

func sharedTail(a, b []byte) []byte {
	for !bytes.Equal(a, b) {
		if len(a) >= len(b) {
			a = a[1+a[0]:]
		} else {
			b = b[1+b[0]:]
		}
	}
	return a
}
