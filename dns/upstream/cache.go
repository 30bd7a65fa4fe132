package upstream

import (
	"bytes"
	"cmp"
	"container/list"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
)

// entryOverhead is an entry's memory beyond its key and reply: structs, map slot and allocator slack.
const entryOverhead = 320

// replyCache caches upstream replies for their TTL, within a size limit. Negative replies and failures have a separate
// quarter, so that random names evict only each other. Callers pass the time. It is safe for concurrent use.
type replyCache struct {
	mu       sync.Mutex
	positive partition
	negative partition
}

// newReplyCache returns a cache with a limit in bytes. With 0 it stores nothing.
func newReplyCache(bytes int) *replyCache {
	return &replyCache{positive: newPartition(bytes - bytes/4), negative: newPartition(bytes / 4)}
}

// get returns the cached reply with its age.
func (c *replyCache) get(key string, now time.Time) (Reply, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f, ok := c.positive.get(key, now); ok {
		return f, true
	}
	return c.negative.get(key, now)
}

// put replaces the cached reply, and returns the cache's new size in bytes.
func (c *replyCache) put(key string, f Reply, now time.Time) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.positive.remove(key)
	c.negative.remove(key)
	if f.negative {
		c.negative.put(key, f, now)
	} else {
		c.positive.put(key, f, now)
	}
	return c.positive.size + c.negative.size
}

// partition is an LRU cache with its own size limit.
type partition struct {
	max, size int // bytes
	entries   map[string]*list.Element
	order     *list.List // of *cacheEntry, most recently used first
}

type cacheEntry struct {
	key   string
	reply Reply
	put   time.Time
}

func newPartition(bytes int) partition {
	return partition{max: bytes, entries: map[string]*list.Element{}, order: list.New()}
}

func (s *partition) get(key string, now time.Time) (Reply, bool) {
	e, ok := s.entries[key]
	if !ok {
		return Reply{}, false
	}
	kept := e.Value.(*cacheEntry)
	age := now.Sub(kept.put)
	if age < 0 || age >= kept.reply.ttl { // after the clock was set back, the age is unknown
		s.remove(key)
		return Reply{}, false
	}
	s.order.MoveToFront(e)
	f := kept.reply
	f.age = uint32((age + time.Second - 1) / time.Second)
	return f, true
}

func (s *partition) put(key string, f Reply, now time.Time) {
	e := &cacheEntry{key: key, reply: f, put: now}
	if f.ttl <= 0 || e.bytes() > s.max/8 { // one entry must not evict many
		return
	}
	s.entries[key] = s.order.PushFront(e)
	s.size += e.bytes()
	for s.size > s.max {
		s.remove(s.order.Back().Value.(*cacheEntry).key)
	}
}

func (s *partition) remove(key string) {
	if e, ok := s.entries[key]; ok {
		s.size -= s.order.Remove(e).(*cacheEntry).bytes()
		delete(s.entries, key)
	}
}

func (e *cacheEntry) bytes() int {
	n := entryOverhead + len(e.key) + cap(e.reply.msg)
	if e.reply.err != nil {
		n += len(e.reply.err.Error())
	}
	return n
}

const (
	// maxPositive and maxNegative cap how long a reply is cached (RFC 8767 section 4, RFC 2308 section 5).
	maxPositive, maxNegative = 24 * time.Hour, time.Hour
	// failureTTL is how long a failure of all upstreams is cached. RFC 9520 section 3.2 requires at least one second.
	failureTTL = 2 * time.Second
	// maxTTL is the largest valid TTL (RFC 2181 section 8).
	maxTTL = 1<<31 - 1
)

// Reply is the upstreams' reply to a question, or the error. It is immutable, because clients share it.
type Reply struct {
	msg       []byte        // the reply, with its question in lower case
	err       error         // see Err
	ttl       time.Duration // how long it may be cached
	negative  bool          // NXDOMAIN, NODATA or a failure
	truncated bool          // TC is set
	age       uint32        // seconds in the cache, rounded up so that no record outlives its TTL
}

// readReply parses a reply that matches a question. It takes ownership of msg.
func readReply(msg []byte, q Question) (Reply, error) {
	m := new(dns.Msg)
	if err := m.Unpack(msg); err != nil {
		return Reply{}, fmt.Errorf("reply cannot be read: %w", err)
	}
	if m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError {
		return Reply{}, refusal(m.Rcode)
	}
	copy(msg[headerSize:], q.name)
	f := Reply{msg: msg}
	f.ttl, f.negative = cacheTTL(m, q.qtype)
	return f, nil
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

func (r refusal) Error() string {
	if r == dns.RcodeBadVers {
		return "says BADVERS" // miekg/dns calls 16 BADSIG
	}
	return "says " + cmp.Or(dns.RcodeToString[int(r)], strconv.Itoa(int(r)))
}

// cacheTTL returns how long a reply may be cached: its lowest TTL. A negative reply is cached only if it has an SOA
// record (RFC 2308 section 5).
func cacheTTL(m *dns.Msg, qtype uint16) (life time.Duration, negative bool) {
	negative = isNegative(m, qtype)
	least, signed := uint32(maxTTL), !negative
	for _, section := range [][]dns.RR{m.Answer, m.Ns, withoutHop(m.Extra)} {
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
	if ttl > maxTTL {
		return 0
	}
	if soa, ok := rr.(*dns.SOA); ok && negative {
		ttl = min(ttl, soa.Minttl)
	}
	return ttl
}

// Err returns why there is no reply.
func (f Reply) Err() error { return f.err }

// Message returns the reply for one client: in the question's letter case, with TTLs reduced by the age, and without
// hop-by-hop records. The caller owns it.
func (f Reply) Message(q Question) (*dns.Msg, error) {
	// Compressed names point into the question, so they take its case too.
	msg := bytes.Clone(f.msg)
	copy(msg[headerSize:], q.spelled)
	m := new(dns.Msg)
	if err := m.Unpack(msg); err != nil {
		return nil, fmt.Errorf("cached reply cannot be read: %w", err)
	}
	m.Extra = withoutHop(m.Extra)
	for _, section := range [][]dns.RR{m.Answer, m.Ns, m.Extra} {
		for _, rr := range section {
			h := rr.Header()
			ttl := ttlOf(rr, f.negative)
			h.Ttl = ttl - min(f.age, ttl)
			if catalog.EqualFold(h.Name, q.text) {
				h.Name = q.text
			}
		}
	}
	return m, nil
}

// withoutHop drops the hop-by-hop records OPT, TSIG and SIG.
func withoutHop(extra []dns.RR) []dns.RR {
	var out []dns.RR
	for _, rr := range extra {
		if t := rr.Header().Rrtype; t != dns.TypeOPT && t != dns.TypeTSIG && t != dns.TypeSIG {
			out = append(out, rr)
		}
	}
	return out
}
