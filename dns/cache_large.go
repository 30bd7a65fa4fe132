package dns

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/state"
	"muster/dns/balance"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
)

const (
	// largeService is the number of instances from which an answer counts as large.
	largeService = 500
	// largeBytes limits the shared cache of large responses. It is in addition to the workers' caches.
	largeBytes = cacheBytes / 4
	// keepOutdated is how long an outdated large response stays without a query. Patching it is cheaper than a rebuild.
	keepOutdated = time.Minute
)

// largeAnswers caches the responses for services with many instances. They are slow to build, so all workers share
// them. The slow path builds them, and answers from them.
type largeAnswers struct {
	minInstances int // minimum number of instances
	// patched is a test hook. It gets each patched response and a freshly built one.
	patched func(resp, rebuilt *packedResponse)
	count   atomic.Int32

	mu      sync.Mutex
	entries map[string]*largeAnswer
	bytes   int
}

// largeAnswer is one entry of largeAnswers.
type largeAnswer struct {
	key  string
	size int       // guarded by largeAnswers.mu
	used time.Time // likewise

	mu         sync.Mutex      // held while the response is built
	resp       *packedResponse // nil if it cannot be cached
	inputs     inputs
	generation state.Generation // when the response was built, or failed to build
	// version is the version of the snapshot that the response was built from.
	version uint64
}

// largeKey appends the question's key in largeAnswers to buf. For limited, see [Cache.limited].
func (q *simpleQuery) largeKey(space []byte, udp, limited bool) []byte {
	kind := byte(0)
	if limited {
		kind |= 1
	}
	if udp && q.qtype == dns.TypeANY { // ANY gets fewer records over UDP
		kind |= 2
	}
	return append(append(space, q.wireKey()...), kind)
}

// find returns the entry for a key, or nil.
func (s *largeAnswers) find(key []byte, now time.Time) *largeAnswer {
	if s.count.Load() == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.entries[string(key)]
	if l != nil {
		l.used = now
	}
	return l
}

// add returns the entry for a key, and creates it if needed.
func (s *largeAnswers) add(key []byte, now time.Time) *largeAnswer {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.entries[string(key)]
	if l == nil {
		if s.entries == nil {
			s.entries = map[string]*largeAnswer{}
		}
		s.dropOutdated(now)
		l = &largeAnswer{key: string(key)}
		s.entries[l.key] = l
	}
	l.used = now
	s.count.Store(int32(len(s.entries)))
	return l
}

// dropOutdated drops the outdated responses that nobody asks for, such as those of services that are gone. The caller
// holds mu.
func (s *largeAnswers) dropOutdated(now time.Time) {
	for key, l := range s.entries {
		if now.Sub(l.used) < keepOutdated || !l.mu.TryLock() { // a locked entry is in use
			continue
		}
		if l.resp == nil || !l.resp.Holds(now) || l.resp.instances < s.minInstances {
			delete(s.entries, key)
			s.bytes -= l.size
		}
		l.mu.Unlock()
	}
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
			if o.used.Before(oldest.used) {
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
func (c *Cache) compileShared(v variant) *packedResponse {
	if v&^limitedVariant != 0 {
		return c.compile(v)
	}
	q := &c.query
	var space [wire.MaxName + 3]byte
	key := q.largeKey(space[:0], c.udp, c.limited())
	if l := c.h.large.find(key, c.now); l != nil {
		if !l.mu.TryLock() {
			return nil
		}
		defer l.mu.Unlock()
		if !l.valid(c) {
			return nil
		}
		return l.copyFor(c, q)
	}
	resp := c.compile(v)
	if resp != nil && resp.choice == nil && resp.instances >= c.h.large.minInstances {
		l := c.h.large.add(key, c.now)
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
	if l.inputs == c.inputs && l.generation.SameState(c.generation) {
		resp = c.patch(l, q)
		if resp != nil && c.h.large.patched != nil {
			c.h.large.patched(resp, c.compile(c.variant()))
		}
	}
	if resp == nil {
		resp = c.compile(c.variant())
	}
	l.put(c, resp)
	return l.copyFor(c, q)
}

// valid reports whether building the response again would give the same result.
func (l *largeAnswer) valid(c *Cache) bool {
	if l.inputs != c.inputs || !l.generation.SameState(c.generation) {
		return false
	}
	return l.resp == nil && l.generation == c.generation || l.resp != nil && l.resp.Holds(c.now)
}

// copyFor returns a shallow copy of the response with the worker's own metrics cell.
func (l *largeAnswer) copyFor(c *Cache, q *simpleQuery) *packedResponse {
	if l.resp == nil || l.resp.choice != nil { // the cells of a choice belong to the worker that built it
		return nil
	}
	own := *l.resp
	own.cell = c.hitCell(q.qtype, own.rcode(), false)
	return &own
}

func (l *largeAnswer) put(c *Cache, resp *packedResponse) {
	l.resp, l.inputs, l.generation, l.version = resp, c.inputs, c.generation, c.view.Snapshot.Version()
	size := slotBytes
	if resp != nil {
		size = resp.size
	}
	c.h.large.setSize(l, size)
}

// answerLarge answers a slow-path query from the shared cache of large responses. If create is set, it adds a missing
// entry.
func (h *Handler) answerLarge(set *settings, msg []byte, q *query, want bool) (r reply, ok bool) {
	if !want && h.large.count.Load() == 0 || q.end > wire.HeaderSize+wire.MaxName+4 {
		return reply{}, false
	}
	if _, early := set.earlyAnswer(q); early {
		return reply{}, false
	}
	c := h.NewCache(q.udp, 1)
	c.Begin()
	buf := append(make([]byte, 0, wire.HeaderSize+wire.MaxName+4), msg[:q.end]...)
	binary.BigEndian.PutUint64(buf[4:], 1<<48) // keep only the question
	if !c.usable || c.set != set || c.signing != nil && q.edns.DO || !c.query.read(buf) {
		return reply{}, false
	}
	c.query.edns, c.query.options = q.edns, set.appendOptions(nil, &q.edns, &q.cookie, q.udp, false)
	var space [wire.MaxName + 3]byte
	key := c.query.largeKey(space[:0], q.udp, c.limited())
	l := h.large.find(key, c.now)
	if l == nil && want {
		l = h.large.add(key, c.now)
	}
	if l == nil {
		return reply{}, false
	}
	resp := l.get(c, &c.query)
	if resp == nil || resp.slow || c.set != set || resp.completes && set.recurses(q) {
		return reply{}, false
	}
	to := replyParams{
		limit: q.limit(), serial: c.serial, recursion: set.offersRecursion(q.client),
		markTC: q.udp && set.cfg.EnableTruncate, seed: balance.ClientSeed(q.edns.Origin(q.client), time.Now().Unix()),
	}
	resp = c.personalize(resp, &to, q.client)
	buf = append(buf, make([]byte, max(0, min(q.limit(), math.MaxUint16)-len(buf)))...)
	n := resp.write(buf, &c.query, &to, &c.picker)
	if n == 0 {
		return reply{}, false
	}
	return reply{msg: buf[:n], rcode: resp.rcode(), qtype: dns.TypeToString[q.question.Qtype], reason: resp.reason}, true
}

// maxPatched is the number of changed instances up to which a response is patched and not rebuilt.
const maxPatched = 64

// patchInfo maps a response's records to instances. It is set only if each record depends on a single instance.
type patchInfo struct {
	service string         // empty if the response cannot be patched
	order   []ringPosition // one per selectable record
	sample  []state.RowRef // a few of the instances
}

// ringPosition is the sort key of a selectable record; see [balance.NewPlan].
type ringPosition struct {
	priority int
	position uint64
}

func (a ringPosition) compare(b ringPosition) int {
	return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.position, b.position))
}

// patchable reports whether an answer has one record per instance, or no records, and no limit other than the message
// size.
func (c *Cache) patchable(q *simpleQuery, a *resolve.Answer, deps *resolve.Dependencies) bool {
	switch {
	case deps.Sample == nil, deps.Coupled, !deps.OnlyWatches(), c.set.cfg.ARecordLimit > 0, c.limited():
		return false
	case q.qtype != dns.TypeA && q.qtype != dns.TypeAAAA && q.qtype != dns.TypeSRV:
		return false
	case len(deps.Draws) == 0:
		return len(a.Answer) == 0
	}
	return len(deps.Draws) == 1
}

// patch updates a large response after a few instances have changed. It returns nil if the response must be rebuilt.
//
// The resolver sees only the changed instances and one unchanged instance, the witness. If the witness's record or the
// fixed part of the response differs, the change affects more than single instances.
func (c *Cache) patch(l *largeAnswer, q *simpleQuery) *packedResponse {
	old, snap := l.resp, c.view.Snapshot
	if old == nil || old.patch.service == "" || snap.Version() < l.version {
		return nil
	}
	names, ok := snap.ChangedInstances(old.patch.service, l.version, maxPatched)
	if !ok {
		return nil
	}
	var entries []catalog.Entry
	include := func(n state.RowRef) bool {
		i := snap.Instance(n.Node, n.ServiceID)
		if i == nil || !catalog.EqualFold(i.Name, old.patch.service) {
			return false
		}
		entries = append(entries, snap.EntryOf(i))
		return true
	}
	changed := make(map[uint64]bool, len(names))
	for _, n := range names {
		changed[balance.Position(n.Node, n.ServiceID)] = true
		include(n)
	}
	witness := uint64(0)
	for _, n := range old.patch.sample {
		if at := balance.Position(n.Node, n.ServiceID); witness == 0 && !changed[at] && include(n) {
			witness = at
		}
	}
	if witness == 0 {
		return nil
	}
	part := c.compileSubset(0, resolve.Subset{Service: old.patch.service, Entries: entries})
	if part == nil || part.patch.service == "" || part.fixed != old.fixed || part.errors != old.errors || part.serial != old.serial ||
		!bytes.Equal(part.data[:part.text], old.data[:old.text]) {
		return nil
	}
	if len(old.patch.order) == 0 && len(part.patch.order) == 0 { // no instance has a record of this type
		resp := *old
		resp.Validity = part.Validity
		return &resp
	}
	return old.merge(part, changed, witness)
}

// merge returns a copy of the response in which the records of the changed instances come from part.
func (resp *packedResponse) merge(part *packedResponse, changed map[uint64]bool, witness uint64) *packedResponse {
	if len(resp.patch.order) == 0 || len(part.patch.order) == 0 {
		return nil
	}
	next := *resp
	next.Validity, next.selection, next.maxRecord = part.Validity, nil, 0
	next.data = append(make([]byte, 0, len(resp.data)+len(part.data)-int(part.text)), resp.data[:resp.text]...)
	next.patch.order = make([]ringPosition, 0, len(resp.patch.order)+len(part.patch.order))
	c := &selection{at: make([]uint32, 0, cap(next.patch.order)+1), smallest: math.MaxInt}
	add := func(record []byte, at ringPosition) {
		if n := len(next.patch.order); n > 0 && next.patch.order[n-1].priority != at.priority {
			c.Ends = append(c.Ends, uint32(n))
		}
		next.patch.order, c.at = append(next.patch.order, at), append(c.at, uint32(len(next.data)))
		next.data = append(next.data, record...)
		next.maxRecord, c.smallest = max(next.maxRecord, uint16(len(record))), min(c.smallest, len(record))
	}
	reached := part.endpoints(witness)
	var space [wire.MaxName + 2]byte
	k, known := 0, false
	for i, at := range resp.patch.order {
		for ; k < len(part.patch.order) && part.patch.order[k].compare(at) < 0; k++ {
			if part.patch.order[k].position != witness {
				add(part.recordAt(k), part.patch.order[k])
			}
		}
		if changed[at.position] {
			continue
		}
		record := resp.recordAt(i)
		if at.position == witness {
			if known = k < len(part.patch.order) && part.patch.order[k] == at && bytes.Equal(part.recordAt(k), record); !known {
				return nil
			}
		}
		if reached[string(endpointIn(record, space[:]))] {
			return nil // two instances share a record
		}
		add(record, at)
	}
	for ; k < len(part.patch.order); k++ {
		if part.patch.order[k].position != witness {
			add(part.recordAt(k), part.patch.order[k])
		}
	}
	n := len(next.patch.order)
	if !known || n < 2 {
		return nil
	}
	c.at, c.Ends, c.Keep = append(c.at, uint32(len(next.data))), append(c.Ends, uint32(n)), n
	next.keep, next.maxSize = uint32(n), uint16(min(len(next.data), math.MaxUint16))
	if len(c.Ends) > 1 || c.smallest < int(next.maxRecord) {
		next.selection = c
	}
	next.computeSize()
	return &next
}

// recordAt returns selectable record i of a response without glue.
func (resp *packedResponse) recordAt(i int) []byte {
	if resp.selection != nil {
		return resp.record(uint32(i))
	}
	return resp.data[int(resp.text)+i*int(resp.maxRecord):][:resp.maxRecord]
}

// endpoints returns the endpoints of all selectable records except the witness's.
func (resp *packedResponse) endpoints(witness uint64) map[string]bool {
	out := map[string]bool{}
	var space [wire.MaxName + 2]byte
	for i, at := range resp.patch.order {
		if at.position != witness {
			out[string(endpointIn(resp.recordAt(i), space[:]))] = true
		}
	}
	return out
}

// endpointIn returns what identifies an A, AAAA or SRV record within its set: the address, or the port and the
// lower-case target.
func endpointIn(record, space []byte) []byte {
	data, _, _ := wire.SkipName(record, 0)
	isSRV := record[data+1] == byte(dns.TypeSRV)
	if data += wire.RecordFixed; isSRV {
		data += 4
	}
	foldInto(space, record[data:])
	return space[:len(record)-data]
}
