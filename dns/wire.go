package dns

import "encoding/binary"

const (
	// MaxName and MaxLabel are the size limits of a name and a label (RFC 1035 section 2.3.4).
	MaxName, MaxLabel = 255, 63
	// RecordFixed is the size of a record's fields between its owner and its data.
	RecordFixed = 10
)

// SkipName returns the end of the name at off. A compression pointer ends the name and is not followed.
func SkipName(msg []byte, off int) (end int, compressed, ok bool) {
	for start := off; off < len(msg); {
		n := int(msg[off])
		switch {
		case n == 0:
			return off + 1, false, off+1-start <= MaxName
		case n >= 0xc0:
			return off + 2, true, off+2 <= len(msg)
		case n > MaxLabel:
			return 0, false, false // obsolete label types (RFC 6891 section 5)
		}
		off += 1 + n
	}
	return 0, false, false
}

// SkipQuestions returns the end of the question section.
func SkipQuestions(msg []byte, questions uint16) (end int, ok bool) {
	end = HeaderSize
	for range questions {
		name, _, ok := SkipName(msg, end)
		if !ok || name+4 > len(msg) {
			return 0, false
		}
		end = name + 4
	}
	return end, true
}

// Record is a resource record in a message. Data shares the message's memory.
type Record struct {
	root  bool // the owner is the root
	Type  uint16
	Class uint16
	TTL   uint32
	Data  []byte
}

// NextRecord parses the record at off and returns its end.
func NextRecord(msg []byte, off int) (r Record, end int, ok bool) {
	fixed, _, ok := SkipName(msg, off)
	if !ok || len(msg) < fixed+RecordFixed {
		return r, 0, false
	}
	r = Record{
		root: msg[off] == 0, Type: binary.BigEndian.Uint16(msg[fixed:]),
		Class: binary.BigEndian.Uint16(msg[fixed+2:]), TTL: binary.BigEndian.Uint32(msg[fixed+4:]),
	}
	data := fixed + RecordFixed
	end = data + int(binary.BigEndian.Uint16(msg[fixed+8:]))
	if end > len(msg) {
		return r, 0, false
	}
	r.Data = msg[data:end]
	return r, end, true
}
