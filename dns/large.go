package dns

import (
	"sync"
	"sync/atomic"

	"github.com/miekg/dns"

	"muster/catalog/state"
)

const (
	// largeCrowd is from how many instances on an answer is large.
	largeCrowd = 500
	// largeBytes bounds what is kept of large answers beside that which the workers keep themselves.
	largeBytes = cacheBytes / 4
)

// largeAnswers are images of answers about services with many instances. They take long to make, so it is done once for all workers, and
// queries with options, which no worker answers, are answered from them, too.
type largeAnswers struct {
	from int // instances
	// patched is told of each image that was patched, and what it would be if it were made anew. Nil but in tests.
	patched func(im, anew *image)
	count   atomic.Int32

	mu    sync.Mutex
	known map[string]*largeAnswer
	bytes int
	uses  uint64
}

// largeAnswer is one of them.
type largeAnswer struct {
	key  string
	size int    // under the lock of all
	used uint64 // likewise

	mu     sync.Mutex // held while the image is made: others wait for it
	image  *image     // nil: there is none
	set    *settings
	access *Access
	moment state.Generation // at which image was made, or could not be made
	// version is that of the rows of which image was made.
	version uint64
}

// largeKey is what a question is known by here. limited is that of [cache].
func (q *plain) largeKey(room []byte, udp, limited bool) []byte {
	kind := byte(0)
	if limited {
		kind |= 1
	}
	if udp && q.qtype == dns.TypeANY { // which has fewer records then
		kind |= 2
	}
	return append(append(room, q.wireKey()...), kind)
}

// find returns what is known of a question, nil if its answer was not large so far.
func (s *largeAnswers) find(key []byte) *largeAnswer {
	if s.count.Load() == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.known[string(key)]
	if l != nil {
		s.uses++
		l.used = s.uses
	}
	return l
}

// note begins to keep the answer to a question.
func (s *largeAnswers) note(key []byte) *largeAnswer {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.known[string(key)]
	if l == nil {
		if s.known == nil {
			s.known = map[string]*largeAnswer{}
		}
		l = &largeAnswer{key: string(key)}
		s.known[l.key] = l
	}
	s.uses++
	l.used = s.uses
	s.count.Store(int32(len(s.known)))
	return l
}

// weigh takes notice of how many bytes an answer has. When all have too many, those go that were not asked for the longest.
func (s *largeAnswers) weigh(l *largeAnswer, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known[l.key] != l {
		return
	}
	s.bytes += size - l.size
	l.size = size
	for s.bytes > largeBytes {
		oldest := l
		for _, o := range s.known {
			if o.used < oldest.used {
				oldest = o
			}
		}
		delete(s.known, oldest.key)
		s.bytes -= oldest.size
	}
	s.count.Store(int32(len(s.known)))
}

// compileOnce is compile, for all workers together if the answer is large. When such an answer has to be made anew the image is nil: the
// slow path does that, and the worker goes on.
func (c *cache) compileOnce(q *plain) *image {
	if c.signs() {
		return c.compile(q)
	}
	var room [maxName + 3]byte
	key := q.largeKey(room[:0], c.udp, c.limited())
	if l := c.h.large.find(key); l != nil {
		if !l.mu.TryLock() {
			return nil
		}
		defer l.mu.Unlock()
		if !l.holds(c) {
			return nil
		}
		return l.own(c, q)
	}
	im := c.compile(q)
	if im != nil && im.crowd >= c.h.large.from {
		l := c.h.large.note(key)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.put(c, im)
	}
	return im
}

// get returns the image as it is now, made anew if something has changed; nil if it cannot be made.
func (l *largeAnswer) get(c *cache, q *plain) *image {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.holds(c) {
		return l.own(c, q)
	}
	c.begin() // it may have waited for the lock
	if !c.open {
		return nil
	}
	var im *image
	if l.set == c.set && l.access == c.access && l.moment.SameState(c.moment) {
		im = c.patch(l, q)
		if im != nil && c.h.large.patched != nil {
			c.h.large.patched(im, c.compile(q))
		}
	}
	if im == nil {
		im = c.compile(q)
	}
	l.put(c, im)
	return l.own(c, q)
}

// holds reports whether there would be no other image now.
func (l *largeAnswer) holds(c *cache) bool {
	if l.set != c.set || l.access != c.access || !l.moment.SameState(c.moment) {
		return false
	}
	return l.image == nil && l.moment == c.moment || l.image != nil && l.image.holds()
}

// own returns the image for a worker. What is large in it is shared.
func (l *largeAnswer) own(c *cache, q *plain) *image {
	if l.image == nil {
		return nil
	}
	own := *l.image
	own.cell = c.cellOf(&own, q.qtype)
	return &own
}

func (l *largeAnswer) put(c *cache, im *image) {
	l.image, l.set, l.access, l.moment, l.version = im, c.set, c.access, c.moment, c.view.Snapshot.Version()
	size := slotBytes
	if im != nil {
		size = im.size
	}
	c.h.large.weigh(l, size)
}
