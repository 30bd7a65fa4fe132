package transfer

import (
	"context"
	"encoding/binary"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
)

// serve answers an authorized query: incrementally if the client asks for that and the journal has its serial, and
// otherwise with the whole zone.
func (s *Server) serve(ctx context.Context, w dns.ResponseWriter, q *mdns.Msg, zone *resolve.ExportedZone, trusted bool) {
	began := time.Now()
	now := s.State.Changes().Snapshot()
	row, _ := now.Zone()
	if row == nil { // a restore removed it
		s.reply(w, q, mdns.RcodeServerFailure)
		return
	}
	out := newStream(ctx, w, q)
	kind, serial := "full", row.Serial()
	if has, asked := serialOf(q); asked {
		if trusted && catalog.SerialBefore(serial, has) {
			s.reportAhead(has)
		}
		steps, known := s.State.ZoneJournal().Since(has)
		switch {
		case w.UDP() || !catalog.SerialBefore(has, serial): // over UDP this makes the client retry over TCP (RFC 1995 section 2)
			out.add(zone.SOA(serial))
			s.report(out, zone, "none", serial, began)
			return
		case known && sendIncremental(out, zone, steps):
			s.report(out, zone, "differences", steps[len(steps)-1].Serial, began)
			return
		}
	} else if w.UDP() {
		s.reply(w, q, mdns.RcodeRefused)
		return
	}
	soa := zone.SOA(serial)
	out.add(soa)
	zone.Records(now, out.add)
	out.add(soa)
	s.report(out, zone, kind, serial, began)
}

// serialOf returns the client's serial from an IXFR query.
func serialOf(q *mdns.Msg) (serial uint32, ok bool) {
	if q.Question[0].Qtype != mdns.TypeIXFR || len(q.Ns) != 1 {
		return 0, false
	}
	soa, ok := q.Ns[0].(*mdns.SOA)
	if !ok {
		return 0, false
	}
	return soa.Serial, true
}

// sendIncremental sends the changes from the first version to the last as one step. It reports false, and sends
// nothing, if a full transfer is cheaper.
func sendIncremental(out *stream, zone *resolve.ExportedZone, steps []state.ZoneVersion) bool {
	var parts state.ZoneDelta
	for _, s := range steps[1:] {
		parts.Add(s.Delta)
	}
	from, to := steps[0], steps[len(steps)-1]
	gone, added, ok := zone.Diff(from.Snapshot, to.Snapshot, parts)
	if !ok {
		return false
	}
	soa := zone.SOA(to.Serial)
	out.add(soa)
	out.add(zone.SOA(from.Serial))
	for _, rr := range gone {
		out.add(rr)
	}
	out.add(soa)
	for _, rr := range added {
		out.add(rr)
	}
	out.add(soa)
	return true
}

func (s *Server) report(out *stream, zone *resolve.ExportedZone, kind string, serial uint32, began time.Time) {
	if err := out.end(); err != nil {
		s.Logger.Info("zone transfer aborted", "zone", zone.Origin(), "client", out.w.Client(), "error", err)
		return
	}
	s.Metrics.Transferred(kind)
	s.Logger.Debug("zone transferred", "zone", zone.Origin(), "client", out.w.Client(), "content", kind, "serial", serial,
		"records", out.records, "bytes", out.bytes, "took", time.Since(began).Round(time.Microsecond))
}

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

// packer packs records into one message. Consecutive records often have the same owner, so it caches the last one.
type packer struct {
	names map[string]int
	owner string // the last owner; at is a compression pointer to it
	at    uint16
}

// pack packs a record at buf[off:] and returns the end. After an error the caller must start a new message.
func (p *packer) pack(rr mdns.RR, buf []byte, off int) (end int, err error) {
	switch rr.(type) {
	case *mdns.A, *mdns.AAAA, *mdns.SRV:
	default:
		return mdns.PackRR(rr, buf, off, p.names, true)
	}
	if off, err = p.packOwner(rr.Header().Name, buf, off); err != nil {
		return 0, err
	}
	end, ok := wire.PackWithoutOwner(rr, buf, off)
	if !ok {
		return 0, mdns.ErrBuf
	}
	return end, nil
}

func (p *packer) packOwner(name string, buf []byte, off int) (end int, err error) {
	if name == p.owner {
		if off+2 > len(buf) {
			return 0, mdns.ErrBuf
		}
		binary.BigEndian.PutUint16(buf[off:], p.at)
		return off + 2, nil
	}
	end, err = mdns.PackDomainName(name, buf, off, p.names, true)
	if err != nil {
		return 0, err
	}
	p.owner, p.at = name, 0xc000|uint16(off)
	if end-off == 2 { // the owner was packed as a pointer
		p.at = binary.BigEndian.Uint16(buf[off:])
	}
	return end, nil
}
