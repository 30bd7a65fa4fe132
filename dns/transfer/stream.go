package transfer

import (
	"context"
	"encoding/binary"

	mdns "github.com/miekg/dns"

	"muster/dns"
)

const (
	headerSize = 12
	// tsigSpace is reserved in each message for its signature.
	tsigSpace = 512
	// fullMessage is the size limit of a message without its signature.
	fullMessage = mdns.MaxMsgSize - 1 - tsigSpace
	// pointerLimit is how far compression pointers reach. A message ends there, because later names could not be
	// compressed.
	pointerLimit = 1 << 14
)

// stream packs records into messages and sends each when it is full. So a transfer needs the memory of one message,
// however large the zone is.
type stream struct {
	ctx   context.Context
	w     dns.ResponseWriter
	query *mdns.Msg

	buf   []byte
	at    int
	count int // records in the message
	pack  packer
	err   error

	records, bytes int
}

func newStream(ctx context.Context, w dns.ResponseWriter, q *mdns.Msg) *stream {
	s := &stream{ctx: ctx, w: w, query: q, buf: make([]byte, mdns.MaxMsgSize)}
	s.begin(true)
	return s
}

// begin starts a message. Only the first has the question (RFC 5936 section 2.2.1).
func (s *stream) begin(first bool) {
	m := &mdns.Msg{MsgHdr: mdns.MsgHdr{Id: s.query.Id, Response: true, Authoritative: true}}
	if first {
		m.Question = s.query.Question
	}
	head, err := m.PackBuffer(s.buf)
	if err != nil {
		s.err = err
		return
	}
	s.at, s.count, s.pack = len(head), 0, packer{names: map[string]int{}}
	if first {
		s.pack.names[s.query.Question[0].Name] = headerSize
	}
}

// add appends a record. It reports false once the transfer has failed.
func (s *stream) add(rr mdns.RR) bool {
	for s.err == nil {
		end, err := s.pack.pack(rr, s.buf[:fullMessage], s.at)
		if err == nil {
			s.at = end
			s.count++
			s.records++
			if s.at >= pointerLimit {
				s.flush()
				s.begin(false)
			}
			return true
		}
		if s.count == 0 { // skip a record that is too large or has an invalid name
			s.begin(s.records == 0)
			return true
		}
		s.flush()
		s.begin(false)
	}
	return false
}

// flush sends the current message.
func (s *stream) flush() {
	if s.err != nil || s.count == 0 {
		return
	}
	if s.err = s.ctx.Err(); s.err != nil {
		return
	}
	binary.BigEndian.PutUint16(s.buf[6:], uint16(s.count))
	s.bytes += s.at
	s.err = s.w.Write(s.buf[:s.at]) // the buffer has space for a signature
}

// end sends the last message and returns the transfer's error, if any.
func (s *stream) end() error {
	s.flush()
	return s.err
}
