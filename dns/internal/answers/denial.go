package answers

import (
	"encoding/binary"

	"github.com/miekg/dns"

	"muster/dns/internal/wire"
	"muster/dns/resolve"
)

// Denial is the NXDOMAIN reply for one zone and one kind of reason, without the query name. It is cut from
// the resolver's answer to the first such name.
type Denial struct {
	Zone string // origin in wire format
	Kind resolve.Kind

	head     [wire.HeaderSize]byte
	SOA      []byte   // the authority section
	pointers []uint16 // offsets in soa of compression pointers to the origin in the question
	serial   int      // offset in soa of the serial
	Code     uint16   // of the extended error
}

// NewDenial cuts a template from the response to q. It returns nil if that has an unexpected layout.
func NewDenial(q *Query, resp *Response, origin string, stale bool) *Denial {
	errors := uint32(wire.ErrorSize)
	if stale {
		errors += wire.ErrorSize
	}
	if resp == nil || resp.Slow || resp.Rcode() != dns.RcodeNameError || resp.errors-resp.fixed != errors ||
		resp.serial == 0 || binary.BigEndian.Uint64(resp.data[4:]) != 1<<48|1<<16 { // one question, one authority record
		return nil
	}
	n := q.End()
	d := Denial{
		Zone: origin, Kind: resp.Reason.Kind, head: [wire.HeaderSize]byte(resp.data), SOA: resp.data[n:resp.fixed], serial: int(resp.serial) - n,
		Code: resp.Reason.Code(),
	}
	if !d.findPointers(q) {
		return nil
	}
	return &d
}

// origin returns a compression pointer to the zone's origin in the question (RFC 1035 section 4.1.4).
func (d *Denial) origin(q *Query) uint16 {
	return 0xc000 | uint16(wire.HeaderSize+q.NameLen-len(d.Zone))
}

// findPointers locates the compression pointers in the SOA record's owner, MNAME and RNAME. It fails unless all point
// to the origin.
func (d *Denial) findPointers(q *Query) bool {
	at := 0
	for _, between := range []int{wire.RecordFixed, 0, 0} {
		end, compressed, ok := wire.SkipName(d.SOA, at)
		if !ok {
			return false
		}
		if compressed {
			if binary.BigEndian.Uint16(d.SOA[end-2:]) != d.origin(q) {
				return false
			}
			d.pointers = append(d.pointers, uint16(end-2))
		}
		at = end + between
	}
	return at == d.serial
}

// Write replaces the query in msg by its reply and returns the size. If the reply does not fit, Write returns 0 and
// leaves msg unchanged.
func (d *Denial) Write(msg []byte, q *Query, to *ReplyParams, errors []byte) int {
	n := q.End()
	if n+len(d.SOA)+q.OPTSize(errors) > to.Limit {
		return 0
	}
	writeHeader(msg, d.head[:], to.Recursion)
	soa := msg[n:]
	n += copy(soa, d.SOA)
	for _, at := range d.pointers {
		binary.BigEndian.PutUint16(soa[at:], d.origin(q))
	}
	binary.BigEndian.PutUint32(soa[d.serial:], to.Serial)
	return q.PutOPT(msg, n, errors)
}
