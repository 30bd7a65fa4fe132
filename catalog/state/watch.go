package state

import (
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"muster/catalog"
	"muster/catalog/internal/packed"
	"muster/catalog/internal/rowjson"
)

// watches notifies readers of writes. Watch keys are hashed into a fixed number of buckets, each with one channel. So a
// channel may close for an unrelated key, and unwatched keys cost nothing. With every channel allocated, the buckets
// take about 4 MiB.
type watches struct {
	locks   [64]sync.Mutex // striped over the buckets
	buckets [1 << 15]bucket
	layers  atomic.Uint64 // see nextLayer
}

type bucket struct {
	notified uint64        // the last batch that touched one of its keys
	layer    uint64        // the last change of an overlay that did
	changed  chan struct{} // nil while unwatched
}

// channel returns a channel that closes when a batch after seen touches key, or a change of the overlay after layer. It
// is already closed if one has. Layer 0 reads committed rows, so past changes of the overlay do not count for it.
func (w *watches) channel(key watchKey, seen, layer uint64) <-chan struct{} {
	b, mu := w.bucket(key)
	mu.Lock()
	defer mu.Unlock()
	if b.notified > seen {
		return closed
	}
	if layer != 0 && b.layer > layer {
		return closed
	}

	if b.changed == nil {
		b.changed = make(chan struct{})
	}
	return b.changed
}

// notify closes the channels of the keys that a batch touched. The batch's rows must be published first.
func (w *watches) notify(batch uint64, keys []watchKey) {
	for _, key := range keys {
		b, mu := w.bucket(key)
		mu.Lock()
		b.notify(batch)
		mu.Unlock()
	}
}

// nextLayer returns the number for a new set of an overlay's exclusions. It is higher than all before, and never 0.
func (w *watches) nextLayer() uint64 { return w.layers.Add(1) }

// notifyLayer closes the channels of the keys that a change of the overlay touched. Readers of committed rows share the
// channels. They wake for nothing, as they do for another key of their bucket.
func (w *watches) notifyLayer(layer uint64, keys []watchKey) {
	for _, key := range keys {
		b, mu := w.bucket(key)
		mu.Lock()
		b.layer = layer
		b.wake()
		mu.Unlock()
	}
}

// notifyAll closes all channels.
func (w *watches) notifyAll(batch uint64) {
	for i := range w.buckets {
		b, mu := w.bucket(watchKey(i))
		mu.Lock()
		b.notify(batch)
		mu.Unlock()
	}
}

func (w *watches) bucket(key watchKey) (*bucket, *sync.Mutex) {
	i := int(key % watchKey(len(w.buckets)))
	return &w.buckets[i], &w.locks[i%len(w.locks)]
}

func (b *bucket) notify(batch uint64) {
	if b.notified == batch {
		return
	}
	b.notified = batch
	b.wake()
}

func (b *bucket) wake() {
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

// watch returns a channel that closes when the snapshot's data for key may have changed.
func (s *Snapshot) watch(key watchKey) <-chan struct{} {
	return s.generation.state.watches.channel(key, scalarsOf(s).batch, s.generation.layer)
}

// watchKey is the FNV-1a hash of something to watch. FNV extends byte by byte, which makes hashing all prefixes of a
// key cheap.
type watchKey uint64

const (
	fnvBasis watchKey = 14695981039346656037
	fnvPrime watchKey = 1099511628211
)

func (k watchKey) byte(b byte) watchKey { return (k ^ watchKey(b)) * fnvPrime }

func (k watchKey) text(s string) watchKey {
	for i := range len(s) {
		k = k.byte(s[i])
	}
	return k
}

// folded is text(catalog.Fold(s)) without an allocation.
func (k watchKey) folded(s string) watchKey {
	for i := range len(s) {
		k = k.byte(catalog.FoldByte(s[i]))
	}
	return k
}

// watchKind starts the key for one kind of watch.
func watchKind(of byte) watchKey { return fnvBasis.byte(of) }

func watchResource(resource string) watchKey { return watchKind('r').text(resource) }
func watchNode(name string) watchKey         { return watchKind('n').folded(name) }
func watchAnyInstance() watchKey             { return watchKind('i') }
func watchAnyRow() watchKey                  { return watchKind('v') } // of nodes, instances and checks
func watchNodesAt(a netip.Addr) watchKey     { return watchKind('a').address(a) }
func watchInstancesAt(a netip.Addr) watchKey { return watchKind('b').address(a) }
func watchChecksOf(node, id string) watchKey { return watchKind('c').folded(node).byte(0).text(id) }
func watchAutopilot() watchKey               { return watchKind('o') }
func watchDatacenters() watchKey             { return watchKind('f') }
func watchZoneKeys() watchKey                { return watchKind('z') }
func watchZone() watchKey                    { return watchKind('s') }
func watchLineage() watchKey                 { return watchKind('h') }
func watchObserving() watchKey               { return watchKind('w') }
func watchDelays() watchKey                  { return watchKind('d') }
func watchContests() watchKey                { return watchKind('e') }
func watchAnyGuard() watchKey                { return watchKind('g') }
func watchGuards(service string) watchKey    { return watchKind('t').folded(service) }
func watchPair(key string) watchKey          { return watchKind('k').text(key) }

func (k watchKey) address(a netip.Addr) watchKey {
	for _, b := range a.Unmap().As16() {
		k = k.byte(b)
	}
	return k
}

// maxWatchedPrefix bounds how many buckets a write of a long key touches. A longer prefix is watched by its first
// bytes.
const maxWatchedPrefix = 128

func watchPairs(prefix string) watchKey {
	return watchKind('p').text(prefix[:min(len(prefix), maxWatchedPrefix)])
}

// touchPair touches the watches of a key and of all its prefixes.
func touchPair(key string, touch func(watchKey)) {
	touch(watchPair(key))
	prefix := watchKind('p')
	touch(prefix)
	for i := range min(len(key), maxWatchedPrefix) {
		prefix = prefix.byte(key[i])
		touch(prefix)
	}
}

// Resources are the units of blocking queries. Each has one row in the versions table and one watch channel, however
// many rows a result holds.
const (
	resNodes          = "nodes"        // any node row
	resServiceList    = "service-list" // names and tags of services
	resChecks         = "checks"       // any check row
	resNodeGone       = "gone/node"    // last removal of a node
	resServiceGone    = "gone/service" // last removal of a service's last instance
	resTombstoneFloor = "gone/key"     // newest deletion whose tombstone was dropped; see kv_floors.go
	resOnceFloor      = "gone/once"    // newest outcome of a Once that was dropped
	resBrakes         = "brakes"       // any brake
	resEvents         = "events"       // any event
	resEventFloor     = "gone/event"   // newest event that was dropped
	resQueries        = "queries"      // any prepared query
	nodePrefix        = "node/"        // + folded name: node, its instances, its checks
	servicePrefix     = "service/"     // + folded name: instances, their checks, their nodes and those nodes' checks
)

// Resources of coordinates. They are separate, so that a moved coordinate wakes no watcher of a node or service.
const (
	resCoordinates    = "coordinates"     // any of them
	resCoordinateGone = "gone/coordinate" // last removal of one
)

func resCoordinate(node string) string { return "coordinate/" + catalog.Fold(node) + "\x00" }

// Resources of sessions. They share a prefix, which keeps them out of the feed.
const (
	sessionPrefix  = "session"
	resSessions    = "sessions"      // any session
	resSessionGone = "sessions-gone" // last end of a session
)

func resSession(id string) string      { return "session/" + id }
func resSessionsOn(node string) string { return "sessions-on/" + catalog.Fold(node) + "\x00" }

func resNode(name string) string    { return nodePrefix + catalog.Fold(name) + "\x00" }
func resService(name string) string { return servicePrefix + catalog.Fold(name) + "\x00" }

// touchNode records a change that affects all of a node's instances: its address, its meta or its own checks.
func (t *tx) touchNode(node string) {
	t.touch(resNode(node))
	if !t.memo.firstTime(touchingServices, node, "") {
		return
	}

	seen := map[string]bool{}
	for i := range t.instances.packed.rows(byID, instancesOn(node)) {
		if r := resService(i.Key(packed.InstanceName)); !seen[r] {
			seen[r] = true
			t.touch(r)
		}
	}
}

// dropResource deletes a resource's row and touches the gone resource instead. A reader of the deleted resource thus
// still sees its index rise.
func (t *tx) dropResource(resource, gone string) {
	if v := t.version(resource); v != nil {
		remove(t, &t.versions, v)
	}
	t.touch(gone)
}

// version is the raft index at which a resource last changed.
type version struct {
	Resource string
	Index    uint64
}

func versionsTable(audienceOf func(resource string) audience) descriptor {
	return &tableDescriptor[version]{
		rowType: rowType[version]{
			kind: recordVersion, name: "indexes", copied: true,
			codec:       fastCodec(writeVersion, readVersion),
			decoded:     func(v *version) { v.Resource = strings.Clone(v.Resource) },
			hash:        func(h *hasher, v *version) uint64 { return h.binary(recordVersion, v.Resource, v.Index) },
			rowAudience: func(v *version) audience { return audienceOf(v.Resource) },
			watches:     func(v *version, touch func(watchKey)) { touch(watchResource(v.Resource)) },
		},
		field:   func(t *tables) *table[version] { return &t.versions },
		indexes: []index[version]{{order: func(a, b *version) int { return strings.Compare(a.Resource, b.Resource) }}},
	}
}

func writeVersion(w *rowjson.Writer, v *version) {
	w.Text("Resource", v.Resource)
	w.Uint("Index", v.Index)
}

func readVersion(r *rowjson.Reader, v *version) {
	for name := r.Next(); name != nil; name = r.Next() {
		switch string(name) {
		case "Resource":
			v.Resource = r.Text()
		case "Index":
			v.Index = r.Uint()
		default:
			r.Fail()
		}
	}
}
