package upstream

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/internal/wire"
)

const (
	// maxPositive and maxNegative cap how long a reply is cached (RFC 8767 section 4, RFC 2308 section 5).
	maxPositive, maxNegative = 24 * time.Hour, time.Hour
	// failoverPositive and failoverNegative cap the TTLs of a reply that stands in for a preferred upstream's. That one
	// may know better, and no flush reaches the caches of our clients.
	failoverPositive, failoverNegative = 30 * time.Second, 5 * time.Second
	// failureTTL is how long a failure of all upstreams is cached. RFC 9520 section 3.2 requires at least one second.
	failureTTL = 2 * time.Second
	// staleTTL is the TTL of expired records, in seconds (RFC 8767 section 4).
	staleTTL = 30
)

// Reply is the upstreams' reply to a question, or the error. Clients share its slices, which never change.
type Reply struct {
	msg       []byte         // compressed, with its question in lower case and without hop-by-hop records
	ttls      []uint16       // offsets of the TTLs in msg
	err       error          // see Err
	from      netip.AddrPort // the upstream that sent it
	ttl       time.Duration  // how long it may be cached
	age       uint32         // seconds in the cache, rounded up so that no record outlives its TTL
	negative  bool           // NXDOMAIN, NODATA or a failure
	truncated bool           // TC is set
	failover  bool           // a preferred upstream gave no answer
	stale     bool           // see Stale
}

// readReply parses a reply that matches a question, and packs it in the form that is cached. It modifies msg and does
// not keep it.
func readReply(msg []byte, q Question) (Reply, error) {
	if !isFinal(rcodeOf(msg)) {
		return Reply{}, refusal(rcodeOf(msg))
	}
	copy(msg[headerSize:], q.name)
	m := new(dns.Msg)
	if err := m.Unpack(msg); err != nil {
		return Reply{}, fmt.Errorf("reply cannot be read: %w", err)
	}
	if !isFinal(m.Rcode) { // the OPT record extends it
		return Reply{}, refusal(m.Rcode)
	}
	m.Extra = slices.DeleteFunc(m.Extra, isHopByHop)
	var f Reply
	f.ttl, f.negative = cacheTTL(m, q.qtype)
	for _, rr := range slices.Concat(m.Answer, m.Ns, m.Extra) {
		h := rr.Header()
		h.Ttl = ttlOf(rr, f.negative)
		if catalog.EqualFold(h.Name, m.Question[0].Name) {
			h.Name = m.Question[0].Name // packed as a pointer, so it takes each client's letter case
		}
	}
	m.Compress = true
	packed, err := m.Pack()
	if err != nil {
		return Reply{}, fmt.Errorf("reply cannot be read: %w", err)
	}
	if len(packed) > dns.MaxMsgSize {
		return Reply{}, errors.New("reply is too large")
	}
	f.msg = bytes.Clone(packed) // Pack leaves room for the uncompressed form
	for off := headerSize + len(q.name) + 4; off < len(packed); {
		record, end, ok := wire.NextRecord(packed, off)
		if !ok {
			return Reply{}, errors.New("reply cannot be read: a record is malformed")
		}
		f.ttls, off = append(f.ttls, uint16(end-len(record.Data)-6)), end // TTL and RDLENGTH precede the data
	}
	return f, nil
}

// isHopByHop reports whether a record belongs to one exchange and must not be passed on.
func isHopByHop(rr dns.RR) bool {
	t := rr.Header().Rrtype
	return t == dns.TypeOPT || t == dns.TypeTSIG || t == dns.TypeSIG
}

// readTruncated parses a truncated reply after TCP has failed. It is not cached, because the next attempt may get the
// whole reply.
func readTruncated(msg []byte, q Question) (Reply, error) {
	f, err := readReply(msg, q)
	if _, refused := errors.AsType[refusal](err); err != nil && !refused { // cut in the middle of a record
		msg = bytes.Clone(msg[:headerSize+len(q.name)+4])
		clear(msg[6:headerSize])
		f, err = readReply(msg, q)
	}
	if err != nil {
		return Reply{}, err
	}
	f.ttl, f.truncated = 0, true
	return f, nil
}

// refusal is an rcode other than NOERROR and NXDOMAIN.
type refusal int

func (r refusal) Error() string { return "says " + wire.RcodeName(int(r)) }

// cacheTTL returns how long a reply may be cached: its lowest TTL. A negative reply is cached only if it has an SOA
// record (RFC 2308 section 5).
func cacheTTL(m *dns.Msg, qtype uint16) (life time.Duration, negative bool) {
	negative = isNegative(m, qtype)
	least, signed := uint32(wire.MaxTTL), !negative
	for _, section := range [][]dns.RR{m.Answer, m.Ns, m.Extra} {
		for _, rr := range section {
			least = min(least, ttlOf(rr, negative))
		}
	}
	for _, rr := range m.Ns {
		signed = signed || rr.Header().Rrtype == dns.TypeSOA
	}
	if !signed {
		return 0, negative
	}
	limit := maxPositive
	if negative {
		limit = maxNegative
	}
	return min(time.Duration(least)*time.Second, limit), negative
}

// isNegative reports whether a reply has no record of the type asked.
func isNegative(m *dns.Msg, qtype uint16) bool {
	if m.Rcode == dns.RcodeNameError || len(m.Answer) == 0 {
		return true
	}
	return qtype != dns.TypeANY && !slices.ContainsFunc(m.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == qtype })
}

// ttlOf returns a record's TTL, or 0 if it is out of range (RFC 2181 section 8). The SOA record of a negative reply is
// capped by its MINIMUM (RFC 2308 section 3).
func ttlOf(rr dns.RR, negative bool) uint32 {
	ttl := rr.Header().Ttl
	if ttl > wire.MaxTTL {
		return 0
	}
	if soa, ok := rr.(*dns.SOA); ok && negative {
		ttl = min(ttl, soa.Minttl)
	}
	return ttl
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

// mentions reports whether the reply has a record of a name at or below a domain, or an alias for such a name. The
// authority section does not count: it describes the zone.
func (f *Reply) mentions(domain string) bool {
	var m dns.Msg
	if m.Unpack(f.msg) != nil { // a failure has no message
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

// writeRecords copies the record counts and the records to their offsets in msg, and ages the TTLs. The question of msg
// ends at start.
func (f *Reply) writeRecords(msg []byte, start int, age uint32) {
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
}

// Message returns the reply for one client: in the question's letter case, and with TTLs reduced by the age. The caller
// owns it.
func (f Reply) Message(q Question) (*dns.Msg, error) {
	msg, start := make([]byte, len(f.msg)), headerSize+len(q.name)+4
	copy(msg, f.msg[:start])
	copy(msg[headerSize:], q.spelled) // compressed names point into the question, so they take its case too
	f.writeRecords(msg, start, f.age)
	m := new(dns.Msg)
	if err := m.Unpack(msg); err != nil {
		return nil, fmt.Errorf("cached reply cannot be read: %w", err)
	}
	m.AuthenticatedData = m.AuthenticatedData && !f.stale // the signatures may have expired too
	return m, nil
}
