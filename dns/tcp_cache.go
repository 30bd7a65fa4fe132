package dns

import (
	"bufio"
	"encoding/binary"
	"runtime"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// tcpCache is a cache that connections share. The lock is held only while replies are built, never during I/O.
type tcpCache struct {
	mu    sync.Mutex
	cache *Cache
	idle  time.Duration // announced in the keepalive option
	msg   [dns.MaxMsgSize]byte
}

// maxStrippedQuery is the longest query with hop options that the cache answers. Padded queries have 128 bytes (RFC
// 8467 section 4.1).
const maxStrippedQuery = 512

// maxBatchedReplies is how many bytes of replies a connection collects before it sends them.
const maxBatchedReplies = 64 << 10

// newTCPCaches returns one cache per processor.
func newTCPCaches(h *Handler, idle time.Duration) []*tcpCache {
	caches := make([]*tcpCache, runtime.GOMAXPROCS(0))
	for i := range caches {
		caches[i] = &tcpCache{cache: h.NewCache(false, len(caches)), idle: idle}
	}
	return caches
}

// serve answers a query from the cache, and then the complete queries buffered in r until one needs the slow path. It
// appends the length-prefixed replies to out and discards the answered queries from r. ok is false if the first query
// needs the slow path. r may be nil.
func (d *tcpCache) serve(query []byte, r *bufio.Reader, c *clientConn, out []byte) (replies []byte, ok bool) {
	var room [maxStrippedQuery]byte
	query, hop := StripHopOptions(query, room[:])
	if !IsSimpleQuery(query) {
		return nil, false // without taking the lock
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cache.Begin()
	defer d.cache.Idle()
	defer d.cache.End()
	size, ok := d.cache.Answer(d.msg[:], copy(d.msg[:], query), c.client)
	if !ok {
		return nil, false
	}
	for {
		hop.Padding = hop.Padding && c.secure
		size = hop.Apply(d.msg[:], size, d.idle)
		out = binary.BigEndian.AppendUint16(out, uint16(size))
		out = append(out, d.msg[:size]...)
		next := peekQuery(r)
		if next == nil || len(out) > maxBatchedReplies {
			return out, true
		}
		framed := 2 + len(next)
		next, hop = StripHopOptions(next, room[:])
		if size, ok = d.cache.Answer(d.msg[:], copy(d.msg[:], next), c.client); !ok {
			return out, true
		}
		_, _ = r.Discard(framed) // cannot fail: the bytes are buffered
	}
}

// peekQuery returns the next query if it is completely buffered. The slice is valid until the next read from r.
func peekQuery(r *bufio.Reader) []byte {
	if r == nil || r.Buffered() < 2 {
		return nil
	}
	size, _ := r.Peek(2)
	n := int(binary.BigEndian.Uint16(size))
	if n < HeaderSize || r.Buffered() < 2+n {
		return nil
	}
	framed, _ := r.Peek(2 + n)
	return framed[2:]
}
