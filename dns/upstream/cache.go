package upstream

import (
	"container/list"
	"sync"
	"time"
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
