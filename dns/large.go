package dns

import (
	"sync"
	"sync/atomic"

	"github.com/miekg/dns"

	"muster/catalog"
)

const (
	// largeService is the number of instances from which an answer counts as large.
	largeService = 500
	// largeBytes limits the shared cache of large responses. It is in addition to the workers' caches.
	largeBytes = cacheBytes / 4
)

// largeAnswers caches the responses for services with many instances. They are slow to build, so all workers share
// them. The slow path also uses them for queries with EDNS options.
type largeAnswers struct {
	minInstances int // minimum number of instances
	// patched is a test hook. It gets each patched response and a freshly built one.
	patched func(resp, rebuilt *packedResponse)
	count   atomic.Int32

	mu      sync.Mutex
	entries map[string]*largeAnswer
	bytes   int
	uses    uint64
}

// largeAnswer is one entry of largeAnswers.
type largeAnswer struct {
	key  string
	size int    // guarded by largeAnswers.mu
	used uint64 // likewise

	mu     sync.Mutex      // held while the response is built
	resp   *packedResponse // nil if it cannot be cached
	set    *settings
	access *Access
	moment catalog.Moment // when the response was built, or failed to build
	// version is the version of the snapshot that the response was built from.
	version uint64
}

// largeKey appends the question's key in largeAnswers to buf. For limited, see [Cache.limited].
func (q *simpleQuery) largeKey(room []byte, udp, limited bool) []byte {
	kind := byte(0)
	if limited {
		kind |= 1
	}
	if udp && q.qtype == dns.TypeANY { // ANY gets fewer records over UDP
		kind |= 2
	}
	return append(append(room, q.wireKey()...), kind)
}

// find returns the entry for a key, or nil.
func (s *largeAnswers) find(key []byte) *largeAnswer {
	if s.count.Load() == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.entries[string(key)]
	if l != nil {
		s.uses++
		l.used = s.uses
	}
	return l
}

// add returns the entry for a key, and creates it if needed.
func (s *largeAnswers) add(key []byte) *largeAnswer {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.entries[string(key)]
	if l == nil {
		if s.entries == nil {
			s.entries = map[string]*largeAnswer{}
		}
		l = &largeAnswer{key: string(key)}
		s.entries[l.key] = l
	}
	s.uses++
	l.used = s.uses
	s.count.Store(int32(len(s.entries)))
	return l
}

// setSize records an entry's size, and evicts the least recently used entries while the total is over the limit.
func (s *largeAnswers) setSize(l *largeAnswer, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entries[l.key] != l {
		return
	}
	s.bytes += size - l.size
	l.size = size
	for s.bytes > largeBytes {
		oldest := l
		for _, o := range s.entries {
			if o.used < oldest.used {
				oldest = o
			}
		}
		delete(s.entries, oldest.key)
		s.bytes -= oldest.size
	}
	s.count.Store(int32(len(s.entries)))
}

// compileShared is compile, but shares large responses between workers. It returns nil if a large response must be
// rebuilt. The slow path does that, so that the worker is not held up.
func (c *Cache) compileShared(q *simpleQuery) *packedResponse {
	if c.wantsSignatures() {
		return c.compile(q)
	}
	var room [MaxName + 3]byte
	key := q.largeKey(room[:0], c.udp, c.limited())
	if l := c.h.large.find(key); l != nil {
		if !l.mu.TryLock() {
			return nil
		}
		defer l.mu.Unlock()
		if !l.valid(c) {
			return nil
		}
		return l.copyFor(c, q)
	}
	resp := c.compile(q)
	if resp != nil && resp.instances >= c.h.large.minInstances {
		l := c.h.large.add(key)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.put(c, resp)
	}
	return resp
}

// get returns the current response. It patches or rebuilds an outdated one, and returns nil if that fails.
func (l *largeAnswer) get(c *Cache, q *simpleQuery) *packedResponse {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.valid(c) {
		return l.copyFor(c, q)
	}
	c.Begin() // the view may have changed during the wait for the lock
	if !c.usable {
		return nil
	}
	var resp *packedResponse
	if l.set == c.set && l.access == c.access && l.moment.SameState(c.moment) {
		resp = c.patch(l, q)
		if resp != nil && c.h.large.patched != nil {
			c.h.large.patched(resp, c.compile(q))
		}
	}
	if resp == nil {
		resp = c.compile(q)
	}
	l.put(c, resp)
	return l.copyFor(c, q)
}

// valid reports whether building the response again would give the same result.
func (l *largeAnswer) valid(c *Cache) bool {
	if l.set != c.set || l.access != c.access || !l.moment.SameState(c.moment) {
		return false
	}
	return l.resp == nil && l.moment == c.moment || l.resp != nil && l.resp.valid()
}

// copyFor returns a shallow copy of the response with the worker's own metrics cell.
func (l *largeAnswer) copyFor(c *Cache, q *simpleQuery) *packedResponse {
	if l.resp == nil {
		return nil
	}
	own := *l.resp
	own.cell = c.cellOf(&own, q.qtype)
	return &own
}

func (l *largeAnswer) put(c *Cache, resp *packedResponse) {
	l.resp, l.set, l.access, l.moment, l.version = resp, c.set, c.access, c.moment, c.view.Snapshot.Version()
	size := slotBytes
	if resp != nil {
		size = resp.size
	}
	c.h.large.setSize(l, size)
}
