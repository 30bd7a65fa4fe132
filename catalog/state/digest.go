package state

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sort"
	"sync"

	"github.com/cespare/xxhash/v2"

	"muster/catalog"
	"muster/catalog/internal/rowjson"
)

// DigestVersion identifies how rows are hashed. Digests of different versions cannot be compared. Raise it whenever a
// row that an earlier release can hold gets a different hash; released_test.go detects that.
const DigestVersion = 1

// A digest is the sum of all row hashes. Row order does not matter, and a write costs one hash per added or removed
// row. A digest detects accidents, not forgery.

// audience says who holds a row: followers from this [catalog.Level] on, or servers only.
type audience int

const (
	allFollowers audience = 0
	serversOnly  audience = catalog.Level + 1
)

// followersOf returns the audience of a follower that states its level.
func followersOf(level int) audience { return audience(min(level, catalog.Level)) }

// rowSums holds the sum of row hashes for each audience, and the size of the rows.
type rowSums struct {
	hashes [serversOnly + 1]uint64
	stored Stored
}

// Stored is about how many bytes the rows take. It leaves out the rows that the state bounds by itself.
type Stored struct {
	Services int // nodes, instances and checks
	Keys     int // keys, and the other rows that programs write
}

// Stored returns the size of the rows. A client has no keys.
func (s *Snapshot) Stored() Stored { return scalarsOf(s).sums.stored }

// rowOverhead is the memory that a row takes besides its canonical form.
const rowOverhead = 100

// sizeAsService is the size of a node, an instance or a check.
func sizeAsService[T any](_ *T, hashed int) Stored { return Stored{Services: hashed} }

// sizeAsKey is the size of any other row that programs write.
func sizeAsKey[T any](_ *T, hashed int) Stored { return Stored{Keys: hashed + rowOverhead} }

// upTo returns the sum over all rows that an audience holds.
func (s *rowSums) upTo(last audience) (sum uint64) {
	for _, part := range s.hashes[:last+1] {
		sum += part
	}
	return sum
}

// FeedDigest returns the digest of the rows that a follower of the given level holds.
func (s *Snapshot) FeedDigest(level int) uint64 {
	return scalarsOf(s).sums.upTo(followersOf(level))
}

// hasher hashes rows for one goroutine. A nil hasher does nothing, because trial batches need no digest.
type hasher struct {
	w rowjson.Writer
	// replaced adds up the sizes of the rows that were replaced or removed. An old snapshot keeps those in memory.
	replaced int64
}

// count adds a row to the sums, or with sign -1 removes it.
func (r *rowType[T]) count(h *hasher, sums *rowSums, row *T, sign int) {
	if h == nil {
		return
	}
	r.countFields(h, sums, row, uint64(sign))
	if r.size != nil {
		size := r.size(row, len(h.w.Data))
		sums.stored.Services += sign * size.Services
		sums.stored.Keys += sign * size.Keys
		if sign < 0 {
			h.replaced += int64(size.Services + size.Keys)
		}
	}
}

// hashOf returns the hash of a row's canonical form. That form is the same in every release, after every snapshot, and
// on servers and followers. It has hashes instead of secrets, and omits texts and derived values that may differ between
// releases.
func (r *rowType[T]) hashOf(h *hasher, row *T) uint64 {
	if r.hash != nil {
		return r.hash(h, row)
	}
	h.w.Data = append(h.w.Data[:0], byte(r.kind))
	_ = r.codec.encode(&h.w, r.redacted(row)) // cannot fail, as in json
	return xxhash.Sum64(h.w.Data)
}

// binary hashes arbitrary bytes and some numbers.
func (h *hasher) binary(k recordKind, text string, numbers ...uint64) uint64 {
	b := append(h.w.Data[:0], byte(k))
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	h.w.Data = append(b, text...)
	return xxhash.Sum64(h.w.Data)
}

// json hashes a row as JSON.
func (h *hasher) json(k recordKind, row any) uint64 {
	h.w.Data = append(h.w.Data[:0], byte(k))
	_ = h.w.Any(row) // cannot fail: rows come from commands and snapshots, which are JSON
	return xxhash.Sum64(h.w.Data)
}

// hashFields is [hasher.json] for rows with a fast encoder.
func hashFields[T any](h *hasher, k recordKind, row *T, write func(*rowjson.Writer, *T)) uint64 {
	h.w.Data = append(h.w.Data[:0], byte(k))
	h.w.Begin()
	write(&h.w, row)
	_ = h.w.End() // cannot fail, as in json
	return xxhash.Sum64(h.w.Data)
}

// sumOf returns the sums over all rows of a table.
func sumOf[T any](table anyTable[T]) (sums rowSums) {
	var h hasher
	for row := range table.all() {
		table.typeOfRows().count(&h, &sums, row, 1)
	}
	return sums
}

func (s *rowSums) add(other rowSums) {
	for who := range s.hashes {
		s.hashes[who] += other.hashes[who]
	}
	s.stored = Stored{s.stored.Services + other.stored.Services, s.stored.Keys + other.stored.Keys}
}

func (s *rowSums) drop(other rowSums) {
	for who := range s.hashes {
		s.hashes[who] -= other.hashes[who]
	}
	s.stored = Stored{s.stored.Services - other.stored.Services, s.stored.Keys - other.stored.Keys}
}

// Digest summarizes all replicated rows of a server at one index.
type Digest struct {
	Version int // see [DigestVersion]
	Lineage catalog.Lineage
	Level   int
	Index   uint64
	Sum     uint64
}

// Comparable reports whether two servers must have the same Sum.
func (d Digest) Comparable(other Digest) bool {
	d.Sum = other.Sum
	return d == other
}

// DigestAt returns the digest at a raft index. Servers apply entries at their own pace, so under load they compare past
// digests. ok is false if the index is not reached yet, or lies before the last restore, before the last level change
// or more than 16,384 changes back.
func (s *State) DigestAt(index uint64) (d Digest, ok bool) { return s.digests.at(index) }

// AwaitDigest waits until the state reaches index or ctx ends, and then returns [State.DigestAt].
func (s *State) AwaitDigest(ctx context.Context, index uint64) (d Digest, ok bool) {
	for s.Applied() < index && ctx.Err() == nil {
		select {
		case <-s.Reached(index):
		case <-ctx.Done():
		}
	}
	return s.DigestAt(index)
}

// keptDigests is the minimum number of past digests. It covers 2 s at the highest write rate.
const keptDigests = 16 << 10

// digestLog holds a state's recent digests, all of one lineage and level. Only the applying goroutine writes it.
type digestLog struct {
	mu      sync.Mutex
	newest  Digest
	changes []digestChange // oldest first

	singles []cachedHash // one for each of the schema's; only the writer uses them
}

// digestChange is a sum and the first index at which it held.
type digestChange struct{ index, sum uint64 }

// cachedHash remembers the hash of one row.
type cachedHash struct {
	row  any // a pointer
	hash uint64
}

// logDigest stores the digest at an index. restart discards the earlier digests.
func (t *tables) logDigest(l *digestLog, h *hasher, index uint64, restart bool) {
	if l.singles == nil {
		l.singles = make([]cachedHash, len(schema.singles))
	}
	sum := t.sums.upTo(serversOnly)
	for i, row := range schema.singles {
		sum += row.digest(h, t, &l.singles[i])
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case restart || t.lineage != l.newest.Lineage || t.level != l.newest.Level:
		l.changes = l.changes[:0]
	case len(l.changes) == 2*keptDigests:
		l.changes = slices.Delete(l.changes, 0, keptDigests)
	}
	if len(l.changes) == 0 || sum != l.newest.Sum {
		l.changes = append(l.changes, digestChange{index, sum})
	}
	l.newest = Digest{Version: DigestVersion, Lineage: t.lineage, Level: t.level, Index: index, Sum: sum}
}

func (l *digestLog) at(index uint64) (Digest, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	after := sort.Search(len(l.changes), func(i int) bool { return l.changes[i].index > index })
	if after == 0 || index > l.newest.Index {
		return Digest{}, false
	}
	d := l.newest
	d.Index, d.Sum = index, blindSum(l.changes[after-1].sum)
	return d, true
}

// blindSum hashes a sum before it leaves the server. The difference between two raw sums is the hash of the write
// between them, which would let an observer test guesses of a secret value.
func blindSum(sum uint64) uint64 {
	hash := sha256.Sum256(binary.BigEndian.AppendUint64(nil, sum))
	return binary.BigEndian.Uint64(hash[:])
}

// recordDigest stores the digest at an index. A follower stores none, because its server sends a digest only when both
// are at the same index.
func recordDigest(s *State, t *tables, index uint64, restart bool) {
	if !s.follower {
		t.logDigest(&s.digests, &s.hasher, index, restart)
	}
}
