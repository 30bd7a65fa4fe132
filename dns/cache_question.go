package dns

import "encoding/binary"

// simpleQuery is a query in the form that nearly every client sends: one question of class IN, and at most an OPT
// record without options. All others take the slow path.
type simpleQuery struct {
	key   [MaxName + 2]byte // lower-case name in wire format, then the type
	name  int               // length of the name
	qtype uint16
	edns  EDNS
}

// wireKey returns the cache key: query name and type.
func (q *simpleQuery) wireKey() []byte { return q.key[:q.name+2] }

// end returns the offset after the question.
func (q *simpleQuery) end() int { return HeaderSize + q.name + 4 }

// read parses a query and reports whether it is simple. readQuery must accept every such query with the same result.
func (q *simpleQuery) read(msg []byte) bool {
	const smallest = HeaderSize + 1 + 4
	if len(msg) < smallest ||
		msg[2]&0xf8 != 0 || msg[3]&0x0f != 0 || // QR, opcode or rcode is set
		binary.BigEndian.Uint32(msg[4:]) != 1<<16 || // one question, no answers
		binary.BigEndian.Uint32(msg[8:])&^1 != 0 { // no authority, at most one additional record
		return false
	}
	end := HeaderSize
	for msg[end] != 0 {
		if msg[end] > MaxLabel {
			return false
		}
		if end += 1 + int(msg[end]); end >= len(msg) {
			return false
		}
	}
	end++
	q.name = end - HeaderSize
	if q.name > MaxName || len(msg) < end+4 || binary.BigEndian.Uint16(msg[end+2:]) != 1 {
		return false
	}
	foldInto(q.key[:], msg[HeaderSize:end])
	q.key[q.name], q.key[q.name+1] = msg[end], msg[end+1]
	q.qtype = binary.BigEndian.Uint16(msg[end:])
	return q.readOPT(msg[end+4:], msg[11] == 1)
}

// readOPT parses what follows the question: an OPT record if the header announces one, otherwise nothing.
func (q *simpleQuery) readOPT(rest []byte, expected bool) bool {
	q.edns = EDNS{}
	if !expected {
		return len(rest) == 0
	}
	if len(rest) != EmptyOPTSize || rest[0] != 0 || rest[1] != 0 || rest[2] != 41 ||
		rest[5] != 0 || rest[6] != 0 || // extended code, version
		rest[9] != 0 || rest[10] != 0 { // options
		return false
	}
	q.edns.Present, q.edns.Size, q.edns.DO = true, binary.BigEndian.Uint16(rest[3:]), rest[7]&0x80 != 0
	return true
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

// IsSimpleQuery reports whether a message has the form that a [Cache] can answer: one question of class IN, and no EDNS
// options.
func IsSimpleQuery(msg []byte) bool { return new(simpleQuery).read(msg) }
