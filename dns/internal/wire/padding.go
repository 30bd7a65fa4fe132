package wire

import (
	"encoding/binary"

	"github.com/miekg/dns"
)

// paddedBlock is the block size of padded replies (RFC 8467 section 4.1).
const paddedBlock = 468

// AppendPadded appends a reply, padded if its query was (RFC 7830). It does not pad a reply that does not end in an OPT
// record, which means that the reply has a TSIG.
func AppendPadded(b, reply, query []byte) []byte {
	start := len(b)
	b = append(b, reply...)
	h, ok := ReadHeader(query)
	if !ok || !FindEDNS(h, query).padding {
		return b
	}
	at, least := lastOPT(reply), len(reply)+optionHeader
	if at == 0 || least > dns.MaxMsgSize {
		return b
	}
	size := min((least+paddedBlock-1)/paddedBlock*paddedBlock, dns.MaxMsgSize)
	binary.BigEndian.PutUint16(b[start+at+EmptyOPTSize-2:], uint16(size-at-EmptyOPTSize))
	return append(appendOptionHeader(b, dns.EDNS0PADDING, size-least), make([]byte, size-least)...)
}

// lastOPT returns the offset of the OPT record that ends a message, or 0.
func lastOPT(msg []byte) int {
	h, ok := ReadHeader(msg)
	if !ok {
		return 0
	}
	off, ok := SkipQuestions(msg, h.Counts[0])
	if !ok {
		return 0
	}
	at := 0
	for range int(h.Counts[1]) + int(h.Counts[2]) + int(h.Counts[3]) {
		var r Record
		start := off
		if r, off, ok = NextRecord(msg, off); !ok {
			return 0
		}
		at = 0
		if r.Type == dns.TypeOPT {
			at = start
		}
	}
	if off != len(msg) {
		return 0
	}
	return at
}
