package upstream

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"muster/dns/internal/wire"
)

const (
	// entryOverhead is an entry's memory beyond its key and reply: structs, map slot and allocator slack.
	entryOverhead = 352
	// refreshShare is the last part of an entry's life, one in refreshShare, in which a hit starts a refresh.
	refreshShare = 10
	// flushBatch is how many entries a flush examines before it lets lookups in.
	flushBatch = 512
)

// entry is a cached reply. It stays after it has expired, until it is replaced or evicted. Readers use it without the
// cache's lock, so only its atomic fields change.
type entry struct {
	key   string
	reply Reply
	put   time.Time
	place *list.Element // in its partition; guarded by the cache's lock

	used       atomic.Bool  // it was looked up since eviction last passed it
	refreshing atomic.Bool  // its one early refresh has been started
	failed     atomic.Int64 // its age when the upstreams last failed to renew it, as a time.Duration; 0 if never
}

// fresh reports whether the entry is within its TTL. After the clock was set back, the age is negative and means
// nothing.
func (e *entry) fresh(age time.Duration) bool { return age >= 0 && age < e.reply.ttl }

// due reports whether a fresh entry is about to expire and nobody has started to refresh it.
func (e *entry) due(age time.Duration) bool {
	return age >= e.reply.ttl-e.reply.ttl/refreshShare && e.reply.err == nil && !e.refreshing.Load()
}

// usableStale reports whether an expired entry may stand in for an answer. A denial by an upstream of second choice may
// not.
func (e *entry) usableStale(age, maxStale time.Duration) bool {
	f := &e.reply
	return f.err == nil && !(f.failover && f.negative) && age >= f.ttl && age-f.ttl < maxStale
}

// failedLately reports whether the upstreams have just failed to renew the entry.
func (e *entry) failedLately(age time.Duration) bool {
	at := time.Duration(e.failed.Load())
	return at > 0 && age-at < failureTTL
}

// repeats reports whether a failure of a query that begins now repeats the entry's. e may be nil.
func (e *entry) repeats(now time.Time) bool {
	return e != nil && e.reply.err != nil && now.Sub(e.put) < e.reply.ttl+failureTTL
}

// aged returns the reply at an age.
func (e *entry) aged(age time.Duration) Reply {
	f := e.reply
	f.age = e.countdown(age)
	f.stale = age >= f.ttl
	f.cached = true
	return f
}

// countdown returns what the TTLs have lost at an age: one for each second of the clock that has begun. All entries thus
// count down at the same moment. An answer with the addresses of 100 targets would otherwise change 200 times a second.
func (e *entry) countdown(age time.Duration) uint32 {
	age += time.Duration(e.put.Nanosecond())
	return uint32((age + time.Second - 1) / time.Second)
}

func (e *entry) bytes() int {
	n := entryOverhead + len(e.key) + cap(e.reply.msg) + 2*cap(e.reply.ttls) + cap(e.reply.errors)
	if e.reply.err != nil {
		n += len(e.reply.err.Error())
	}
	return n
}

// replyCache holds upstream replies within a size limit. Negative replies and failures have a separate quarter, so that
// random names evict only each other. Callers pass the time. It is safe for concurrent use.
type replyCache struct {
	// epoch counts flushes. A reply to a query that began before a flush is not stored.
	epoch atomic.Uint64

	mu                 sync.RWMutex
	entries            map[string]*entry
	positive, negative partition
}

// partition is a part of the cache with its own size limit.
type partition struct {
	max, size int       // bytes
	queue     list.List // of *entry; eviction begins at the front
}

// newReplyCache returns a cache with a limit in bytes. With 0 it stores nothing.
func newReplyCache(bytes int) *replyCache {
	return &replyCache{entries: map[string]*entry{}, positive: partition{max: bytes - bytes/4}, negative: partition{max: bytes / 4}}
}

// peek returns the entry for a key, which may have expired, or nil.
func (c *replyCache) peek(key []byte) *entry {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.entries[string(key)]
}

// get is peek for a client's query, which protects the entry from the next eviction.
func (c *replyCache) get(key []byte) *entry {
	e := c.peek(key)
	if e != nil && !e.used.Load() { // a store on each hit would pass the cache line between processors
		e.used.Store(true)
	}
	return e
}

// put stores the result of a query that began in an epoch. A failure does not replace an answer that is fresh, or
// expired for less than maxStale. Nothing replaces a fresh answer that beats it.
func (c *replyCache) put(key string, f Reply, epoch uint64, now time.Time, maxStale time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if epoch != c.epoch.Load() {
		return
	}
	if old := c.entries[key]; old != nil {
		age := now.Sub(old.put)
		if f.err != nil && (old.fresh(age) || old.usableStale(age, maxStale)) {
			old.failed.Store(int64(age))
			return
		}
		if old.fresh(age) && old.reply.beats(&f) {
			return
		}
		c.remove(old)
	}
	e := &entry{key: key, reply: f, put: now}
	p := c.partitionOf(e)
	if f.ttl <= 0 && f.err == nil || e.bytes() > p.max/8 { // one entry must not evict many
		return
	}
	for p.size+e.bytes() > p.max {
		c.evict(p)
	}
	c.entries[key], e.place = e, p.queue.PushBack(e)
	p.size += e.bytes()
}

// evict removes the oldest entry that was not used since its last turn (the clock algorithm). Unlike LRU, this needs no
// write lock for a hit.
func (c *replyCache) evict(p *partition) {
	for range flushBatch {
		first := p.queue.Front()
		if !first.Value.(*entry).used.Swap(false) {
			break
		}
		p.queue.MoveToBack(first)
	}
	c.remove(p.queue.Front().Value.(*entry))
}

func (c *replyCache) partitionOf(e *entry) *partition {
	if e.reply.negative {
		return &c.negative
	}
	return &c.positive
}

func (c *replyCache) remove(e *entry) {
	p := c.partitionOf(e)
	p.queue.Remove(e.place)
	p.size -= e.bytes()
	delete(c.entries, e.key)
}

// flush removes the entries that match, and returns their number.
func (c *replyCache) flush(match func(*entry) bool) (removed int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epoch.Add(1)
	seen := 0
	for _, e := range c.entries {
		if match(e) {
			c.remove(e)
			removed++
		}
		if seen++; seen%flushBatch == 0 { // a map may change between the steps of a loop over it
			c.mu.Unlock()
			c.mu.Lock()
		}
	}
	return removed
}

// size returns the memory in use, in bytes.
func (c *replyCache) size() int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.positive.size + c.negative.size
}

// AnswerCached is [Reply.Write] for a fresh reply in the cache. It is for the fast path: it allocates nothing and asks no
// upstream. key is the question's name in lower-case wire format, followed by its type.
//
// If ok is false, msg is unchanged and the slow path must answer. That is so for a reply that does not fit, has expired,
// is due for a refresh or has extended errors, and for a cached failure. Unless aliases is set, it is also so for a reply
// with a CNAME.
//
// The caller checks first that the query has RD, that its client may recurse, and that the name is not ours. A reverse
// name becomes ours when its address enters the catalog.
func (r *Resolver) AnswerCached(msg, key []byte, do, aliases bool, now time.Time) (size int, ok bool) {
	var buf [wire.MaxName + keySuffix]byte
	rt := r.routes.Load()
	e := rt.cache.get(append(append(buf[:0], key...), keyFlags(do, msg[3]&wire.BitCD != 0)))
	if e == nil || rt.hosts.has(key[:len(key)-2]) {
		return 0, false
	}
	// A worker reads the clock once for a batch, so an entry can be a moment younger than now.
	f, age := &e.reply, max(now.Sub(e.put), 0)
	if f.err != nil || !e.fresh(age) || e.due(age) || len(f.errors) > 0 || f.alias && !aliases {
		return 0, false
	}
	if size = f.write(msg, do, e.countdown(age), true); size > 0 {
		r.metrics.Hit()
	}
	return size, size > 0
}
