package dns

import (
	"hash/maphash"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/state"
	"muster/dns/balance"
	"muster/dns/cookie"
	"muster/dns/dnssec"
	"muster/dns/internal/wire"
	"muster/dns/ratelimit"
	"muster/dns/resolve"
	"muster/metrics"
)

const (
	// cacheBytes limits the cached responses of all workers together. Each worker gets at least minCacheBytes, so that
	// its cache stays useful on a host with many processors.
	cacheBytes, minCacheBytes = 128 << 20, 8 << 20
	// slotBytes is the overhead of a cached response: the struct and two table slots.
	slotBytes = 400
	// flushInterval is the longest time that a busy worker holds back its metrics.
	flushInterval = 100 * time.Millisecond
	// maxNamedType stands for itself and all higher query types, which the metrics count as "other".
	maxNamedType = dns.TypeANY + 1
)

// Cache answers simple queries from packed responses. This is the fast path: a hit allocates nothing.
//
// Each worker has its own Cache, which is not safe for concurrent use. For each batch of queries the worker calls
// Begin, then Answer for each query, then End.
//
// A response never outlives what it was made from. Its [resolve.Validity] is checked once in each batch that uses it. One
// that read only local rows needs no check while the catalog's [state.Generation] is unchanged.
type Cache struct {
	h   *Handler
	udp bool

	table     answerTable // answers from catalog rows
	synthetic fixedTable  // answers to names that clients can invent
	denier    denier
	building  buildLimit
	seed      maphash.Seed

	// State of the current batch.
	inputs
	view       resolve.View
	serial     uint32 // SOA serial
	now        time.Time
	usable     bool   // the view is ready and not too old, so cached responses may be used
	batch      uint64 // counts calls of Begin
	validSince uint64 // batch in which generation was first seen; responses used since then are valid
	generation state.Generation
	version    uint64 // of the snapshot in which generation was first seen
	pathLimits bool   // some networks have a path MTU below the usual reply size
	query      simpleQuery

	picker  balance.Picker
	source  trackedSource
	rng     *rand.Rand                  // reads from source
	packBuf [1024]byte                  // buffer for packing most responses
	scratch []byte                      // buffer for packing single records
	large   []byte                      // buffer for oversized UDP replies; see answerLarge
	text    [2 * wire.MaxErrorText]byte // buffers of extendedErrors
	errors  [3 * (wire.ErrorSize + wire.MaxErrorText)]byte
	tally   *metrics.Tally
	flushed time.Time
	took    time.Duration // duration of the last batch

	hitCells    map[uint32]int        // see hitCell
	cookieCells [len(cookieNames)]int // metrics cells by cookie state
}

// inputs are what all responses depend on. A change of one clears the cache.
type inputs struct {
	set     *settings
	access  *resolve.Access
	signing *dnssec.Keys // nil if DNSSEC is off
	stale   bool         // the view is older than Config.StaleAfter
}

// NewCache returns a cache for one worker, for UDP or for TCP. The memory limit is divided by the number of workers.
func (h *Handler) NewCache(udp bool, workers int) *Cache {
	c := &Cache{
		h: h, udp: udp, seed: maphash.MakeSeed(), tally: h.metrics.NewTally(), hitCells: map[uint32]int{},
		table:  answerTable{maxBytes: max(cacheBytes/workers, minCacheBytes)},
		picker: balance.Picker{Rand: rand.NewPCG(rand.Uint64(), rand.Uint64())},
	}
	c.rng = rand.New(&c.source)
	for state, name := range cookieNames {
		c.cookieCells[state] = c.tally.CookieCell(name)
	}
	return c
}

// Begin starts a batch. It reads the current configuration and catalog, so the queries received before the call see all
// changes made before it.
func (c *Cache) Begin() {
	set, view, before := c.h.current.Load(), c.h.src.View(), c.now
	c.now, c.batch, c.pathLimits = time.Now(), c.batch+1, c.h.paths.Any()
	usable, stale := set.resolver.Freshness(&view)
	c.usable = usable
	if set != c.set {
		c.set = set
		c.clear()
	}
	if !usable {
		return
	}
	in, now := inputs{set, view.Access, view.Signing, stale}, view.Snapshot.Generation()
	if in != c.inputs || !now.SameState(c.generation) || c.signing != nil && clockSetBack(before, c.now) {
		c.clear()
	}
	if now != c.generation {
		c.validSince = c.batch
		version := view.Snapshot.Version()
		c.table.scheduleSweep(version - c.version)
		c.version = version
	}
	c.inputs, c.view, c.serial, c.generation = in, view, view.ZoneSerial(), now
}

// clear drops all responses.
func (c *Cache) clear() {
	c.table, c.synthetic = answerTable{maxBytes: c.table.maxBytes}, fixedTable{}
	c.denier.reset()
}

// End finishes a batch and releases the catalog snapshot. After changes it also drops some outdated responses.
func (c *Cache) End() {
	c.view = resolve.View{}
	c.took = time.Since(c.now)
	if c.table.unswept > 0 {
		c.table.sweepScheduled(c.validSince, c.now)
	}
	if c.now.Sub(c.flushed) > flushInterval {
		c.FlushMetrics()
	}
}

// FlushMetrics publishes the counts of the cached answers. Call it before the worker waits for more queries.
func (c *Cache) FlushMetrics() {
	c.tally.Flush(c.took)
	c.flushed = c.now
}

// Answer replaces the query in msg[:n] by its reply and returns the reply's size, or 0 if nothing is to be sent. Get
// the bytes with [Cache.Reply]. msg must hold 1232 bytes for UDP and 65535 for TCP.
//
// If ok is false, the query is unchanged and the caller must pass it to [Handler.ServeWire].
func (c *Cache) Answer(msg []byte, n int, client netip.Addr) (size int, ok bool) {
	q := &c.query
	if !q.read(msg[:n]) {
		return 0, false
	}
	c.answerOptions(client)
	size, ok = c.answer(msg, n, client)
	if ok && q.cookie.state != cookie.None { // otherwise the slow path counts it
		c.tally.Count(c.cookieCells[q.cookie.state])
	}
	return size, ok
}

// answerOptions prepares the reply to the EDNS options of the current query. No cached response depends on them.
func (c *Cache) answerOptions(client netip.Addr) {
	q := &c.query
	q.cookie.check(c.h.cookies, q.edns.Cookie, client, c.now)
	q.options = c.set.appendOptions(q.options[:0], &q.edns, &q.cookie, c.udp, false)
}

// answer is Answer for the current query.
func (c *Cache) answer(msg []byte, n int, client netip.Addr) (size int, ok bool) {
	q, path := &c.query, metrics.Hit
	if c.set.recursor != nil && c.set.resolver.Outside(q.key[:q.name]) {
		return c.forward(msg, client) // needs no catalog
	}
	if !c.usable {
		return 0, false
	}
	v, hash := c.variant(), maphash.Bytes(c.seed, q.wireKey())
	resp := c.find(hash ^ uint64(v))
	if resp == nil {
		if v&signedVariant == 0 {
			if size, ok = c.deny(msg, client); ok {
				return size, true
			}
		} else if !c.h.signed.has(q) { // signing is too slow for a worker
			if c.h.signatures.Admits(c.now) {
				return 0, false
			}
			return c.deny(msg, client) // the slow path would send it unsigned too
		}
		resp, path = c.miss(hash, v), metrics.Miss
	}
	var to replyParams
	c.fillParams(&to, client)
	if resp != nil && resp.completes && to.recursion && msg[2]&wire.BitRD != 0 {
		if resp.instances >= c.h.large.minInstances {
			return 0, false // it would be built again each second
		}
		v |= completedFor(q.edns.DO, msg[3]&wire.BitCD != 0)
		if resp = c.find(hash ^ uint64(v)); resp == nil {
			resp, path = c.miss(hash, v), metrics.Miss
		}
	}
	switch {
	case resp == nil:
		return 0, false
	case resp.slow && resp.reason.Kind == resolve.NotInZone:
		return c.forward(msg, client)
	case resp.slow:
		return 0, false
	}
	return c.reply(msg, n, resp, path, &to, client)
}

// miss builds and stores a variant of the response to the current query. It returns nil if the slow path must answer.
func (c *Cache) miss(hash uint64, v variant) *packedResponse {
	if !c.building.allows(c.batch) {
		return nil
	}
	resp := c.compileShared(v)
	if resp != nil {
		c.store(hash^uint64(v), resp)
	}
	return resp
}

// reply is Answer from a valid response.
func (c *Cache) reply(msg []byte, n int, resp *packedResponse, path metrics.Path, to *replyParams, client netip.Addr) (size int, ok bool) {
	q := &c.query
	resp = c.personalize(resp, to, client)
	if int(resp.maxSize)+q.optSize(to.texts) >= to.limit {
		to.seed = balance.ClientSeed(q.edns.Origin(client), c.now.Unix())
		if c.raiseLimit(to, client) {
			return c.answerLarge(msg, n, resp, path, to, client)
		}
	}
	if size = resp.write(msg, q, to, &c.picker); size == 0 {
		return 0, false
	}
	if size = c.rateLimit(msg, size, resp.rcode(), client); size > 0 {
		c.count(path, msg, resp, client)
	}
	return size, true
}

// personalize returns the response that a reply is written from, and sets the parameters that depend on it.
func (c *Cache) personalize(resp *packedResponse, to *replyParams, client netip.Addr) *packedResponse {
	if of := resp.choice; of != nil {
		resp = of.responses[c.picker.Pick(&of.plan, 1, 0, nil, 0)[0]]
	}
	if resp.unsigned {
		to.markTC = c.udp && c.set.cfg.EnableTruncate
	}
	if resp.fixed == resp.errors || !c.query.edns.Present || !resolve.InNetworks(c.set.cfg.ExplainNetworks, client) {
		return resp
	}
	to.texts = resp.data[resp.errors:resp.text]
	if resp.oldCopy != "" {
		if len(to.texts) == 0 {
			to.texts = resp.data[resp.fixed:resp.errors]
		}
		view, _ := c.view.Remote.DNSView(resp.oldCopy)
		age := resolve.RemoteCopy{Datacenter: resp.oldCopy, Age: view.Age}.AppendAge(c.text[:0])
		to.texts = append(wire.AppendError(c.errors[:0], resolve.StaleCode(resp.rcode()), age), to.texts[wire.ErrorSize:]...)
	}
	return resp
}

// forward answers a query outside our zones from the recursors' cache. Workers keep no copies, which a flush would have
// to find. Refusals are left to the slow path.
func (c *Cache) forward(msg []byte, client netip.Addr) (size int, ok bool) {
	q := &c.query
	var to replyParams
	c.fillParams(&to, client)
	room := to.limit - q.optSize(nil)
	if !to.recursion || msg[2]&wire.BitRD == 0 || c.set.cfg.DisableCompression || room < q.end() {
		return 0, false
	}
	aliases := !c.set.resolver.FollowsFromWire(q.key[:q.name]) // otherwise an alias may lead into our zones
	if size, ok = c.set.recursor.AnswerCached(msg[:room], q.wireKey(), q.edns.DO, aliases, c.now); !ok {
		return 0, false
	}
	rcode := int(msg[3] & 0xf)
	if size = c.rateLimit(msg, q.putOPT(msg, size, nil), rcode, client); size > 0 {
		c.tally.Count(c.hitCell(q.qtype, rcode, true))
		c.log(metrics.Hit, msg, client, rcode, &resolve.Reason{})
	}
	return size, true
}

// hitCell returns the metrics cell that counts hits for a query type and an rcode, outside our zones or in them.
func (c *Cache) hitCell(qtype uint16, rcode int, foreign bool) int {
	key, newCell := uint32(min(qtype, maxNamedType))<<16|uint32(rcode), (*metrics.Tally).Cell
	if foreign {
		key, newCell = key|1<<15, (*metrics.Tally).ForeignCell // an rcode has 12 bits
	}
	cell, ok := c.hitCells[key]
	if !ok {
		cell = newCell(c.tally, metrics.Hit, dns.TypeToString[qtype], wire.RcodeName(rcode))
		c.hitCells[key] = cell
	}
	return cell
}

// wantsSignatures reports whether the reply to the current query is signed.
func (c *Cache) wantsSignatures() bool { return c.signing != nil && c.query.edns.DO }

// limited reports whether Config.UDPAnswerLimit applies to the current query.
func (c *Cache) limited() bool { return !c.query.edns.Present && c.udp && c.set.cfg.UDPAnswerLimit > 0 }

// variant returns the variant that the current query gets, apart from the recursors.
func (c *Cache) variant() variant {
	switch {
	case c.wantsSignatures():
		return signedVariant
	case c.limited():
		return limitedVariant
	}
	return 0
}

// completedFor returns the variant with the recursors' records for a query's flags.
func completedFor(do, cd bool) variant {
	v := completedVariant
	if do {
		v |= withDO
	}
	if cd {
		v |= withCD
	}
	return v
}

// find returns the cached response to the current query if it is still valid, or nil.
func (c *Cache) find(hash uint64) *packedResponse {
	key := c.query.wireKey()
	s := c.table.find(hash, key)
	if s == nil {
		if s = c.synthetic.find(hash, key); s == nil {
			return nil
		}
	}
	if (s.used < c.validSince || s.conditional && s.used < c.batch) && !s.Holds(c.now) {
		return nil
	}
	s.used = c.batch
	return s.packedResponse
}

// store caches a response and replaces any other for the same question. Positive answers from catalog rows go into the
// main table, and so does NODATA for the other address family, which most clients ask for too. Clients can invent all
// other questions without limit, so those go into the fixed table, where they evict nothing important.
func (c *Cache) store(hash uint64, resp *packedResponse) {
	s := answerSlot{hash: hash, used: c.batch, packedResponse: resp}
	if (resp.positive() || resp.reason.Kind == resolve.WrongFamily) && len(resp.Watches) > 0 {
		c.table.sweep(sweptPerChange, c.validSince, c.now)
		c.table.store(s, c.picker.Rand)
		return
	}
	c.table.remove(hash, resp.key())
	c.synthetic.store(s)
}

// fillParams sets the per-client reply parameters, except for texts and seed. It takes a pointer because returning the
// struct causes a store-forwarding stall.
func (c *Cache) fillParams(to *replyParams, client netip.Addr) {
	to.limit, to.serial, to.recursion = dns.MaxMsgSize, c.serial, c.set.offersRecursion(client)
	to.markTC = c.udp && (c.set.cfg.EnableTruncate || c.wantsSignatures())
	if c.udp {
		to.limit = c.query.edns.UDPLimit()
		if c.pathLimits {
			to.limit = c.h.paths.Limit(client, to.limit, c.now)
		}
	}
}

// raiseLimit raises the size limit if the client may get an oversized UDP reply, and reports whether it did.
func (c *Cache) raiseLimit(to *replyParams, client netip.Addr) bool {
	if !c.udp || c.query.edns.Size <= wire.UDPSize {
		return false
	}
	maxSize := c.h.paths.Limit(client, c.set.udpSize(c.query.edns, client), c.now)
	if maxSize <= wire.UDPSize {
		return false
	}
	to.limit = maxSize
	return true
}

// answerLarge finishes Answer in a buffer that fits any reply.
func (c *Cache) answerLarge(msg []byte, n int, resp *packedResponse, path metrics.Path, to *replyParams, client netip.Addr) (size int, ok bool) {
	if c.large == nil {
		c.large = make([]byte, dns.MaxMsgSize)
	}
	copy(c.large, msg[:n])
	if size = resp.write(c.large, &c.query, to, &c.picker); size == 0 {
		return 0, false
	}
	if size = c.rateLimit(c.large, size, resp.rcode(), client); size > 0 {
		c.count(path, c.large, resp, client)
	}
	if size <= wire.UDPSize {
		copy(msg, c.large[:size])
	}
	return size, true
}

// Reply returns the reply that the last call of Answer wrote, given the same msg and the size it returned. A UDP reply
// over 1232 bytes is in the cache's own buffer, and is valid until the next call of Answer.
func (c *Cache) Reply(msg []byte, size int) []byte {
	if c.udp && size > wire.UDPSize {
		return c.large[:size]
	}
	return msg[:size]
}

// rateLimit applies the rate limit to the reply in msg[:n], and returns the size of what is to be sent.
func (c *Cache) rateLimit(msg []byte, n, rcode int, client netip.Addr) int {
	if !c.udp || c.query.cookie.state == cookie.Good {
		return n
	}
	class := ratelimit.ClassOf(rcode)
	switch c.set.rate.Allow(client, class, n, c.now) {
	case ratelimit.Drop:
		c.h.metrics.Limited(rateNames[class], metrics.LimitDrop)
		return 0
	case ratelimit.Truncate:
		c.h.metrics.Limited(rateNames[class], metrics.LimitSlip)
		e := &c.query.edns
		// The reply has the query's ID, flags and question at the same offsets, so it can stand in for the query.
		return len(appendSlip(msg[:0], msg, c.query.end(), slip{
			rcode: rcode, ra: c.set.offersRecursion(client), edns: e.Present, do: e.DO, cookie: c.query.cookie.reply(),
		}))
	}
	return n
}

// count updates the metrics and the query log for a query that the cache answered.
func (c *Cache) count(path metrics.Path, msg []byte, resp *packedResponse, client netip.Addr) {
	if resp.unsigned {
		c.h.metrics.Unsigned(metrics.UnsignedNoServer)
	}
	if path == metrics.Hit {
		c.tally.Count(resp.cell)
	} else {
		c.h.metrics.Query(path, dns.TypeToString[c.query.qtype], wire.RcodeName(resp.rcode()), time.Since(c.now))
	}
	c.log(path, msg, client, resp.rcode(), &resp.reason)
}

// log writes a sample of the queries to the query log. msg is the reply.
func (c *Cache) log(path metrics.Path, msg []byte, client netip.Addr, rcode int, why *resolve.Reason) {
	if c.set.cfg.QueryLog > 0 && c.set.sampled(c.h.rng) {
		name, _, _ := dns.UnpackDomainName(msg, wire.HeaderSize) // in the client's case; already validated
		q := &query{question: dns.Question{Name: name, Qtype: c.query.qtype, Qclass: dns.ClassINET}}
		c.h.logQuery(client, path, q, reply{rcode: rcode, reason: *why}, time.Since(c.now))
	}
}
