package dns

import (
	"bufio"
	"encoding/binary"
	"runtime"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// tcpCache answers plain queries over TCP from a cache. Connections take turns at it,
// which nobody holds for longer than it takes to copy answers.
type tcpCache struct {
	mu    sync.Mutex
	cache *cache
	idle  time.Duration // how long a silent connection stays open
	msg   [dns.MaxMsgSize]byte
}

// mostWished is how long a query may be that has wishes, so that the cache is asked. Those that pad
// themselves fill 128 octets (RFC 8467 section 4.1).
const mostWished = 512

// mostReplies is how many octets of replies a connection collects before it sends them.
const mostReplies = 64 << 10

// newTCPCaches returns as many caches as can be asked at once.
func newTCPCaches(h *Handler, idle time.Duration) []*tcpCache {
	caches := make([]*tcpCache, runtime.GOMAXPROCS(0))
	for i := range caches {
		caches[i] = &tcpCache{cache: h.newCache(false, len(caches)), idle: idle}
	}
	return caches
}

// serve answers a query, and those that follow it whole in r, as long as they are
// plain but for wishes and their answers at hand. It appends the framed replies to out and
// takes off r what it has answered. It is not ok when not even the first query has a reply. r may be nil.
func (d *tcpCache) serve(query []byte, r *bufio.Reader, c *tcpConn, out []byte) (replies []byte, ok bool) {
	var room [mostWished]byte
	query, wished := withoutWishes(query, room[:])
	if !IsSimpleQuery(query) {
		return nil, false // spares the others the wait
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cache.begin()
	defer d.cache.idle()
	defer d.cache.end()
	size, ok := d.cache.answer(d.msg[:], copy(d.msg[:], query), c.client)
	if !ok {
		return nil, false
	}
	for {
		wished.padding = wished.padding && c.secure
		size = wished.fulfil(d.msg[:], size, d.idle)
		out = binary.BigEndian.AppendUint16(out, uint16(size))
		out = append(out, d.msg[:size]...)
		next := peekQuery(r)
		if next == nil || len(out) > mostReplies {
			return out, true
		}
		framed := 2 + len(next)
		next, wished = withoutWishes(next, room[:])
		if size, ok = d.cache.answer(d.msg[:], copy(d.msg[:], next), c.client); !ok {
			return out, true
		}
		_, _ = r.Discard(framed) // it was there a moment ago
	}
}

// peekQuery returns the next query if all of it has arrived. It is good until r is read from again.
func peekQuery(r *bufio.Reader) []byte {
	if r == nil || r.Buffered() < 2 {
		return nil
	}
	size, _ := r.Peek(2)
	n := int(binary.BigEndian.Uint16(size))
	if n < headSize || r.Buffered() < 2+n {
		return nil
	}
	framed, _ := r.Peek(2 + n)
	return framed[2:]
}
