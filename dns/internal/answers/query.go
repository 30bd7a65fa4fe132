package answers

import (
	"encoding/binary"

	"muster/dns/internal/wire"
)

// Query is a query in the form that nearly every client sends: one question of class IN, and at most a valid
// OPT record. All others take the slow path.
type Query struct {
	Key     [wire.MaxName + 2]byte // lower-case name in wire format, then the type
	NameLen int                    // length of the name
	Qtype   uint16
	RD      bool      // recursion desired
	EDNS    wire.EDNS // its options share the query's memory, which the reply overwrites

	Options []byte // the reply's options, except for extended errors
}

// OPTSize returns the size of the reply's OPT record with the packed extended errors, or 0 if there is none.
func (q *Query) OPTSize(errors []byte) int {
	if !q.EDNS.Present {
		return 0
	}
	return wire.EmptyOPTSize + len(q.Options) + len(errors)
}

// PutOPT ends the reply in msg[:n] with its OPT record, if the query had one, and returns the reply's size. msg must
// have room for it.
func (q *Query) PutOPT(msg []byte, n int, errors []byte) int {
	if !q.EDNS.Present {
		return n
	}
	wire.AddCount(msg[10:], 1)
	return len(wire.AppendOPT(msg[:n], q.EDNS.DO, q.Options, errors))
}

// WireKey returns the cache key: query name and type.
func (q *Query) WireKey() []byte { return q.Key[:q.NameLen+2] }

// End returns the offset after the question.
func (q *Query) End() int { return wire.HeaderSize + q.NameLen + 4 }

// Read parses a query and reports whether it is simple. The slow path must accept every such query with the same result.
func (q *Query) Read(msg []byte) bool {
	const smallest = wire.HeaderSize + 1 + 4
	if len(msg) < smallest ||
		msg[2]&0xf8 != 0 || msg[3]&0x0f != 0 || // QR, opcode or rcode is set
		binary.BigEndian.Uint32(msg[4:]) != 1<<16 || // one question, no answers
		binary.BigEndian.Uint32(msg[8:])&^1 != 0 { // no authority, at most one additional record
		return false
	}
	end := wire.HeaderSize
	for msg[end] != 0 {
		if msg[end] > wire.MaxLabel {
			return false
		}
		if end += 1 + int(msg[end]); end >= len(msg) {
			return false
		}
	}
	end++
	q.NameLen = end - wire.HeaderSize
	if q.NameLen > wire.MaxName || len(msg) < end+4 || binary.BigEndian.Uint16(msg[end+2:]) != 1 {
		return false
	}
	foldInto(q.Key[:], msg[wire.HeaderSize:end])
	q.Key[q.NameLen], q.Key[q.NameLen+1] = msg[end], msg[end+1]
	q.Qtype = binary.BigEndian.Uint16(msg[end:])
	q.RD = msg[2]&wire.BitRD != 0
	return q.readOPT(msg[end+4:], msg[11] == 1)
}

// readOPT parses what follows the question: an OPT record if the header announces one, otherwise nothing.
func (q *Query) readOPT(rest []byte, expected bool) bool {
	q.EDNS = wire.EDNS{}
	if !expected {
		return len(rest) == 0
	}
	if len(rest) < wire.EmptyOPTSize || rest[0] != 0 || rest[1] != 0 || rest[2] != 41 ||
		rest[5] != 0 || rest[6] != 0 || // extended code, version
		int(binary.BigEndian.Uint16(rest[9:])) != len(rest)-wire.EmptyOPTSize {
		return false
	}
	q.EDNS.Present, q.EDNS.Size, q.EDNS.DO = true, binary.BigEndian.Uint16(rest[3:]), rest[7]&0x80 != 0
	if len(rest) > wire.EmptyOPTSize {
		q.EDNS.ReadOptions(rest[wire.EmptyOPTSize:])
	}
	return !q.EDNS.Malformed
}

// foldInto copies a name in wire format and lower-cases it. Label lengths are below 'A', so they are unchanged.
func foldInto(dst, name []byte) {
	i := 0
	for ; i+8 <= len(name); i += 8 {
		x := binary.LittleEndian.Uint64(name[i:])
		// In each byte, bit 7 of (low7 + 0x80-c) is set if low7 >= c.
		const ones, low7 = 0x0101010101010101, 0x7f7f7f7f7f7f7f7f
		low := x & low7
		letters := (low + ones*(0x80-'A')) &^ (low + ones*(0x80-'Z'-1)) &^ x & (ones << 7)
		binary.LittleEndian.PutUint64(dst[i:], x|letters>>2)
	}
	for ; i < len(name); i++ {
		c := name[i]
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst[i] = c
	}
}
