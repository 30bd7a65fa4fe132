package dns

import (
	"encoding/binary"
	"time"

	"muster/dns/balance"
)

// packedResponse is an answer in wire format. It is packed once; each reply copies it and patches what differs. It is
// immutable. The fields that a hit reads come first, and fill one CPU cache line.
type packedResponse struct {
	// data holds four parts in a row:
	//  1. The header, the lower-case question and the records that every reply has.
	//  2. The OPT record.
	//  3. The OPT record with EDE texts, if there are any.
	//  4. The selectable records, of which a reply has some or all.
	data             []byte
	fixed, opt, text uint32 // ends of the first three parts
	keep             uint32 // selectable records per reply, if they fit
	maxRecord        uint16 // size of the largest selectable record; 0 if there are none
	maxSize          uint16 // size of the longest reply; 65535 if it is longer or a limit always drops records
	name             uint8  // length of the query name
	slow             bool   // only the slow path can answer; data has just the question
	serial           uint16 // offset of the SOA serial, which each reply patches; 0 if there is none
	selection        *selection
	cell             int // metrics cell
	instances        int // as in resolve.Answer
	patch            patchInfo

	watches []<-chan struct{} // the response is valid until one of them is closed
	reason  Reason
	size    int       // approximate memory use in bytes
	renew   time.Time // when the first signature is due for renewal, if it is signed
}

// key returns the cache key: query name and type.
func (resp *packedResponse) key() []byte { return resp.data[HeaderSize : HeaderSize+int(resp.name)+2] }

func (resp *packedResponse) rcode() int { return int(resp.data[3] & 0xf) }

// positive reports whether the response has answer records.
func (resp *packedResponse) positive() bool {
	return resp.maxRecord > 0 || resp.data[6]|resp.data[7] != 0
}

// valid reports whether the rows that the response was made from are unchanged.
func (resp *packedResponse) valid() bool {
	for _, m := range resp.watches {
		select {
		case <-m:
			return false
		default:
		}
	}
	return true
}

// replyParams holds the parts of a reply that depend on the client or the time.
type replyParams struct {
	limit     int          // bytes
	serial    uint32       // SOA serial
	recursion bool         // the client may use the recursors
	text      bool         // the client may see EDE texts
	markTC    bool         // set TC when records are left out
	seed      balance.Seed // selects the records if not all are sent
}

// write replaces the query in msg by its reply and returns the size. msg must hold to.limit bytes. If the fixed part
// and one record do not fit, write returns 0 and leaves msg unchanged for the slow path.
func (resp *packedResponse) write(msg []byte, q *simpleQuery, to *replyParams, p *balance.Picker) int {
	var opt []byte
	if q.edns.Present {
		opt = resp.data[resp.fixed:resp.opt]
		if to.text && resp.opt < resp.text && int(resp.fixed+resp.text-resp.opt) <= to.limit {
			opt = resp.data[resp.opt:resp.text]
		}
	}
	room := to.limit - int(resp.fixed) - len(opt)
	if room < int(resp.maxRecord) {
		return 0
	}
	writeHeader(msg, resp.data, to.recursion)
	n := q.end()
	n += copy(msg[n:], resp.data[n:resp.fixed])
	if resp.serial > 0 {
		binary.BigEndian.PutUint32(msg[resp.serial:], to.serial)
	}
	if resp.selection != nil {
		n = resp.writeSelection(msg, n, n+room, to, p)
	} else if resp.maxRecord > 0 {
		n = resp.writeShuffled(msg, n, room, to, p)
	}
	if opt != nil {
		copy(msg[n:], opt)
		if q.edns.DO {
			msg[n+7] |= 1 << 7
		}
		n += len(opt)
		addCount(msg[10:], 1)
	}
	return n
}

// writeHeader turns the query's header in msg into a reply header like the template. It keeps the ID, RD and CD.
func writeHeader(msg, like []byte, recursion bool) {
	msg[2] = msg[2]&BitRD | like[2]
	msg[3] = msg[3]&BitCD | like[3]
	if recursion {
		msg[3] |= BitRA
	}
	copy(msg[4:HeaderSize], like[4:HeaderSize])
}

// writeShuffled appends selectable records of equal size and priority in random order.
func (resp *packedResponse) writeShuffled(msg []byte, n, room int, to *replyParams, p *balance.Picker) int {
	records, each := resp.data[resp.text:], int(resp.maxRecord)
	m := min(int(resp.keep), room/each)
	addCount(msg[6:], m)
	if m < int(resp.keep) && to.markTC {
		msg[2] |= BitTC
	}
	for _, i := range p.Some(len(records)/each, m, to.seed) {
		n += copy(msg[n:], records[int(i)*each:][:each])
	}
	return n
}

// addCount adds n to a big-endian 16-bit field.
func addCount(count []byte, n int) {
	binary.BigEndian.PutUint16(count, binary.BigEndian.Uint16(count)+uint16(n))
}
