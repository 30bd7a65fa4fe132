package upstream

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"muster/dns/internal/wire"
)

const (
	// maxPositive and maxNegative cap how long a reply is cached (RFC 8767 section 4, RFC 2308 section 5).
	maxPositive, maxNegative = 24 * time.Hour, time.Hour
	// failoverPositive and failoverNegative cap the TTLs of a reply that stands in for a preferred upstream's. That one
	// may know better, and no flush reaches the caches of our clients.
	failoverPositive, failoverNegative = 30 * time.Second, 5 * time.Second
	// failureTTL is how long a failure of all upstreams is cached when it repeats. RFC 9520 section 3.2 requires at least
	// one second.
	failureTTL = 2 * time.Second
	// staleTTL is the TTL of expired records, in seconds (RFC 8767 section 4).
	staleTTL = 30
)

// Reply is the upstreams' reply to a question, or the error. Clients share its slices, which never change.
type Reply struct {
	msg       []byte         // compressed, with its question in lower case and without hop-by-hop records
	ttls      []uint16       // offsets of the TTLs in msg
	errors    []byte         // the upstream's extended errors, as packed options
	err       error          // see Err
	from      netip.AddrPort // the upstream that sent it
	ttl       time.Duration  // how long it may be cached
	age       uint32         // seconds in the cache, rounded up so that no record outlives its TTL
	addresses span           // indexes in ttls of the A or AAAA records that answer the question
	alias     bool           // the answer section has a CNAME
	negative  bool           // NXDOMAIN, NODATA or a failure
	truncated bool           // TC is set
	failover  bool           // a preferred upstream gave no answer
	overdue   bool           // it came after the timeout
	cached    bool           // it comes from the cache, so its addresses are rotated
	stale     bool           // see Stale
}

// span is n consecutive indexes.
type span struct{ first, n uint16 }

var (
	errMalformed = errors.New("reply cannot be read: a record is malformed")
	errReferral  = refusal("does not recurse, and refers to other servers")
)

// refusal is a reply that is no answer, such as an rcode other than NOERROR and NXDOMAIN.
type refusal string

func (r refusal) Error() string { return string(r) }

var repackers = sync.Pool{New: func() any { return new(wire.Repacker) }}

// readReply copies a reply that matches a question into the form that is cached. The data of its records stays as it is
// (RFC 3597). It modifies msg and does not keep it. With an error, the Reply has only the extended errors.
func readReply(msg []byte, q Question) (f Reply, err error) {
	head, _ := wire.ReadHeader(msg)
	start, rcode := headerSize+len(q.name)+4, rcodeOf(msg)
	var has contents
	if head.Counts[0] == 1 { // only an error comes without the question
		copy(msg[headerSize:], q.name)
		p := repackers.Get().(*wire.Repacker)
		defer repackers.Put(p)
		p.Reset(msg[:start])
		has, err = f.copyRecords(p, msg, head, q.qtype)
		f.msg = bytes.Clone(p.Msg)
	}
	switch rcode |= has.extendedRcode; {
	case !isFinal(rcode):
		err = refusal("says " + wire.RcodeName(rcode))
	case err != nil:
	case len(f.msg) > dns.MaxMsgSize:
		err = errors.New("reply is too large")
	case rcode == dns.RcodeSuccess && head.Counts[1] == 0 && has.ns && has.soa == 0 && msg[2]&wire.BitAA == 0 && msg[3]&wire.BitRA == 0:
		err = errReferral
	}
	if err != nil {
		return Reply{errors: f.errors}, err
	}
	f.negative = rcode == dns.RcodeNameError || !has.answer
	f.setTTL(has)
	return f, nil
}

// contents is what the records of a reply say about it.
type contents struct {
	answer        bool   // it has a record of the type asked
	ns            bool   // the authority section has an NS record
	soa           int    // offset of the TTL of the SOA record in the authority section, or 0
	minimum       uint32 // that record's MINIMUM
	extendedRcode int    // the bits that the OPT record adds
}

// copyRecords copies all but the hop-by-hop records to p, and notes where they are.
func (f *Reply) copyRecords(p *wire.Repacker, msg []byte, head wire.Header, qtype uint16) (has contents, err error) {
	const answer, authority, additional = 1, 2, 3
	off := len(p.Msg)
	f.ttls = make([]uint16, 0, min(int(head.Counts[answer])+int(head.Counts[authority])+int(head.Counts[additional]), len(msg)/wire.RecordFixed))
	for section := answer; section <= additional; section++ {
		before := len(f.ttls)
		for range head.Counts[section] {
			r, end, ok := wire.NextRecord(msg, off)
			if !ok {
				return has, errMalformed
			}
			at := off
			if off = end; r.Type == dns.TypeOPT {
				has.extendedRcode, f.errors = int(r.TTL>>24)<<4, wire.AppendErrorsOf(f.errors[:0], r.Data)
				continue
			}
			if section == additional && (r.Type == dns.TypeTSIG || r.Type == dns.TypeSIG) {
				continue
			}
			if at, ok = p.Copy(msg, at, true); !ok || !wellSized(r) {
				return has, errMalformed
			}
			if r.TTL > wire.MaxTTL { // RFC 2181 section 8
				clear(p.Msg[at : at+4])
			}
			switch {
			case section == answer:
				has.answer, f.alias = has.answer || r.Type == qtype || qtype == dns.TypeANY, f.alias || r.Type == dns.TypeCNAME
				if r.Type == qtype && isAddress(r) {
					f.noteAddress(p.Msg)
				}
			case section == authority && r.Type == dns.TypeSOA:
				has.soa, has.minimum = at, binary.BigEndian.Uint32(r.Data[len(r.Data)-4:])
			case section == authority && r.Type == dns.TypeNS:
				has.ns = true
			}
			f.ttls = append(f.ttls, uint16(at))
		}
		binary.BigEndian.PutUint16(p.Msg[4+2*section:], uint16(len(f.ttls)-before))
	}
	return has, nil
}

func isAddress(r wire.Record) bool {
	return r.Class == dns.ClassINET && (r.Type == dns.TypeA || r.Type == dns.TypeAAAA)
}

// wellSized checks the size of the data that muster reads itself.
func wellSized(r wire.Record) bool {
	switch {
	case isAddress(r) && r.Type == dns.TypeA:
		return len(r.Data) == 4
	case isAddress(r):
		return len(r.Data) == 16
	}
	return r.Type != dns.TypeSOA || len(r.Data) >= 2+5*4
}

// noteAddress adds the last record of msg to the addresses. They are the first run of records with one owner.
func (f *Reply) noteAddress(msg []byte) {
	a := &f.addresses
	if a.n == 0 {
		*a = span{uint16(len(f.ttls)), 1}
		return
	}
	if int(a.first+a.n) == len(f.ttls) && bytes.Equal(f.owner(msg, int(a.first)), f.owner(msg, len(f.ttls))) {
		a.n++
	}
}

// owner returns the name of record i. All records before it must be in f.ttls.
func (f *Reply) owner(msg []byte, i int) []byte {
	off, _ := wire.SkipQuestions(msg, 1)
	if i > 0 {
		data := int(f.ttls[i-1]) + 6
		off = data + int(binary.BigEndian.Uint16(msg[data-2:]))
	}
	name, _, _ := wire.AppendName(make([]byte, 0, 64), msg, off) // it is our own copy
	return name
}

// setTTL sets how long a reply may be cached: its lowest TTL. A negative reply is cached only if it has an SOA record,
// whose MINIMUM caps its TTL (RFC 2308 sections 3 and 5).
func (f *Reply) setTTL(has contents) {
	f.ttl = maxPositive
	if f.negative {
		if f.ttl = 0; has.soa == 0 {
			return
		}
		f.ttl = maxNegative
		binary.BigEndian.PutUint32(f.msg[has.soa:], min(binary.BigEndian.Uint32(f.msg[has.soa:]), has.minimum))
	}
	for _, at := range f.ttls {
		f.ttl = min(f.ttl, time.Duration(binary.BigEndian.Uint32(f.msg[at:]))*time.Second)
	}
}

// readTruncated parses a truncated reply after TCP has failed. It is not cached, because the next attempt may get the
// whole reply.
func readTruncated(msg []byte, q Question) (Reply, error) {
	f, err := readReply(msg, q)
	if errors.Is(err, errMalformed) { // cut in the middle of a record
		clear(msg[6:headerSize])
		f, err = readReply(msg, q)
	}
	if err != nil {
		return f, err
	}
	f.ttl, f.truncated = 0, true
	return f, nil
}

// asFailover marks a reply as standing in for that of a preferred upstream, and shortens its TTLs.
func (f Reply) asFailover() Reply {
	limit := failoverPositive
	if f.negative {
		limit = failoverNegative
	}
	f.failover, f.ttl, f.msg = true, min(f.ttl, limit), bytes.Clone(f.msg)
	for _, at := range f.ttls {
		binary.BigEndian.PutUint32(f.msg[at:], min(binary.BigEndian.Uint32(f.msg[at:]), uint32(limit/time.Second)))
	}
	return f
}

// beats reports whether a fresh reply is better than one that arrives after it. An overdue one may be the older.
func (f *Reply) beats(next *Reply) bool {
	switch {
	case f.err != nil:
		return false
	case next.err != nil:
		return true
	case f.failover != next.failover:
		return next.failover
	}
	return next.overdue && !f.overdue
}

// mentions reports whether the reply has a record of a name at or below a domain, or an alias for such a name. The
// authority section does not count: it describes the zone.
func (f *Reply) mentions(domain string) bool {
	m, ok := wire.UnpackExact(f.msg)
	if !ok { // a failure has no message
		return false
	}
	return slices.ContainsFunc(slices.Concat(m.Answer, m.Extra), func(rr dns.RR) bool {
		alias, isAlias := rr.(*dns.CNAME)
		return dns.IsSubDomain(domain, rr.Header().Name) || isAlias && dns.IsSubDomain(domain, alias.Target)
	})
}

// Err returns why there is no reply.
func (f Reply) Err() error { return f.err }

// Stale reports whether the reply has expired, and is used because no upstream gave a new one.
func (f Reply) Stale() bool { return f.stale }

// Size returns the size of what Write writes.
func (f Reply) Size() int { return len(f.msg) }

// ExtendedErrors returns the upstream's extended errors (RFC 8914) as packed options. A failure has them too.
func (f Reply) ExtendedErrors() []byte { return f.errors }

// HasAlias reports whether the answer section has a CNAME.
func (f Reply) HasAlias() bool { return f.alias }

// Write turns a query into its reply in place, and returns the reply's size. It allocates nothing. If the reply does not
// fit, it returns 0 and leaves msg unchanged.
//
// msg begins with the query's header and its one question, and len(msg) limits the reply. do is the query's DO bit.
//
// The reply is compressed and has no OPT record: the caller appends its own and counts it. It keeps the query's ID, RD,
// CD and letter case, and has RA. It has AD if the upstream set it and the query has AD or DO.
func (f *Reply) Write(msg []byte, do bool) int { return f.write(msg, do, f.age, f.cached) }

func (f *Reply) write(msg []byte, do bool, age uint32, rotate bool) int {
	const bitQR, rcodeMask = 1 << 7, 0xf
	if len(f.msg) > len(msg) {
		return 0
	}
	passed := byte(rcodeMask)
	if (do || msg[3]&wire.BitAD != 0) && !f.stale { // the signatures of an expired reply may have expired too
		passed |= wire.BitAD
	}
	msg[2] = bitQR | msg[2]&wire.BitRD | f.msg[2]&wire.BitTC
	msg[3] = wire.BitRA | msg[3]&wire.BitCD | f.msg[3]&passed
	start, _ := wire.SkipQuestions(f.msg, 1)
	copy(msg[6:headerSize], f.msg[6:])
	copy(msg[start:], f.msg[start:])
	for _, at := range f.ttls {
		ttl := binary.BigEndian.Uint32(msg[at:])
		ttl -= min(age, ttl)
		if f.stale {
			ttl = staleTTL
		}
		binary.BigEndian.PutUint32(msg[at:], ttl)
	}
	if a := f.addresses; a.n > 1 && rotate { // many programs use only the first address
		ttls := f.ttls[a.first:][:a.n]
		by, size := rand.IntN(len(ttls)), int(f.msg[int(ttls[0])+5])
		for i, at := range ttls {
			copy(msg[int(at)+6:][:size], f.msg[int(ttls[(i+by)%len(ttls)])+6:])
		}
	}
	return len(f.msg)
}

// Message is Write for a reply that has to be edited. The caller owns it.
func (f Reply) Message(q Question) (*dns.Msg, error) {
	msg := bytes.Clone(f.msg)
	copy(msg[headerSize:], q.spelled) // compressed names point into the question, so they take its case too
	f.Write(msg, true)
	m, ok := wire.UnpackExact(msg)
	if !ok {
		return nil, errors.New("cached reply cannot be read")
	}
	return m, nil
}
