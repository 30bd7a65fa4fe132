package state

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/dynamic"
	"muster/catalog/enrolment"
	"muster/catalog/internal/rowjson"
	"muster/catalog/zonekeys"
)

// DigestVersion identifies how rows are hashed. Digests of different versions cannot be compared. Raise it whenever a
// row that an earlier release can hold gets a different hash; TestDigestIsStable detects that.
const DigestVersion = 1

// A digest is the sum of all row hashes. Row order does not matter, and a write costs one hash per added or removed
// row. A digest detects accidents, not forgery.

// audience says who holds a row: followers from this [catalog.Level] on, or servers only.
type audience int

const (
	allFollowers audience = 0
	serversOnly  audience = catalog.Level + 1
)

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
func (s *Snapshot) Stored() Stored { return s.sums.stored }

// rowOverhead is the memory that a row takes besides its canonical form.
const rowOverhead = 100

// count adds the size of a row, whose canonical form has n bytes, times sign.
func (s *Stored) count(row any, n, sign int) {
	switch r := row.(type) {
	case *catalog.Node, *catalog.Instance, *catalog.Check:
		s.Services += sign * n
	case *catalog.Pair:
		s.Keys += sign * (n + len(r.Value) + rowOverhead)
	case *catalog.Session, *catalog.PreparedQuery, *dynamic.Record, *acl.Token, *acl.Policy, *acl.Role:
		s.Keys += sign * (n + rowOverhead)
	}
}

// upTo returns the sum over all rows that an audience holds.
func (s *rowSums) upTo(last audience) (sum uint64) {
	for _, part := range s.hashes[:last+1] {
		sum += part
	}
	return sum
}

// FeedDigest returns the digest of the rows that a follower of the given level holds.
func (s *Snapshot) FeedDigest(level int) uint64 {
	return s.sums.upTo(audience(min(level, catalog.Level)))
}

// hasher hashes rows for one goroutine. A nil hasher does nothing, because trial batches need no digest.
type hasher struct {
	w rowjson.Writer
}

// add includes a row in the sums.
func (h *hasher) add(to *rowSums, row any) {
	if h != nil {
		who, hash := h.hash(row)
		to.hashes[who] += hash
		to.stored.count(row, len(h.w.Data), 1)
		to.hashes[catalog.LevelAddresses] += h.hashAddressLimit(row)
	}
}

// drop removes a row from the sums.
func (h *hasher) drop(from *rowSums, row any) {
	if h != nil {
		who, hash := h.hash(row)
		from.hashes[who] -= hash
		from.stored.count(row, len(h.w.Data), -1)
		from.hashes[catalog.LevelAddresses] -= h.hashAddressLimit(row)
	}
}

// hash returns a row's audience and the hash of its canonical form. That form is the same in every release, after every
// snapshot, and on servers and followers. It has hashes instead of secrets, and omits texts and derived values that may
// differ between releases.
func (h *hasher) hash(row any) (audience, uint64) {
	switch r := row.(type) {
	case *catalog.Node:
		return allFollowers, hashFields(h, recordNode, r, rowjson.WriteNode)
	case *catalog.Instance:
		if r.AddressLimit() != 0 { // see hashAddressLimit
			r = r.WithoutAddressLimit()
		}
		return allFollowers, hashFields(h, recordInstance, r, rowjson.WriteInstance)
	case *catalog.Check:
		if r.Condition != "" { // followers of older releases drop it
			plain := *r
			plain.Condition = ""
			r = &plain
		}
		return allFollowers, hashFields(h, recordCheck, r, rowjson.WriteCheck)
	case *version:
		return audienceOf(r.Resource), h.binary(recordVersion, r.Resource, r.Index)
	case *catalog.NodeCoordinate:
		return allFollowers, h.json(recordCoordinate, r)
	case *catalog.Observation:
		return allFollowers, h.json(recordObserved, r)
	case *catalog.HealthTransition:
		return allFollowers, h.json(recordTransition, r)
	case *catalog.Brake:
		return allFollowers, h.json(recordBrake, r)
	case *catalog.Event:
		return allFollowers, h.json(recordEvent, r)
	case *catalog.PreparedQuery:
		return allFollowers, h.json(recordPreparedQuery, r.Redact())
	case *dynamic.Record:
		return catalog.LevelDNS, h.json(recordDNSRecord, r)
	case *catalog.Pair:
		return serversOnly, h.binary(recordKey, r.Key, xxhash.Sum64(r.Value), r.Flags, r.LockIndex, xxhash.Sum64String(r.Session), r.CreateIndex, r.ModifyIndex)
	case *tombstone:
		return serversOnly, h.binary(recordTombstone, r.Key, r.Index)
	case *catalog.LockDelay:
		return serversOnly, h.binary(recordDelay, r.Key, uint64(r.Delay), r.Index)
	case *dedupEntry: // the outcome is omitted, because error texts differ between releases
		return serversOnly, h.binary(recordDedup, string(r.ID[:]), r.Index)
	case *catalog.Session:
		return serversOnly, h.json(recordSession, r)
	case *dynamic.Key:
		return serversOnly, h.json(recordTSIGKey, r)
	case *enrolment.Invitation:
		return serversOnly, h.json(recordInvitation, r)
	case *enrolment.Host:
		return serversOnly, h.json(recordHost, r)
	case *acl.Token:
		return catalog.LevelACL, h.json(recordToken, r.Canonical())
	case *acl.Policy:
		return catalog.LevelACL, h.json(recordPolicy, r.Canonical())
	case *acl.Role:
		return catalog.LevelACL, h.json(recordRole, r.Canonical())
	}
	panic(fmt.Sprintf("catalog: rows of type %T have no canonical form", row))
}

// audienceOf returns who holds a resource's version row.
func audienceOf(resource string) audience {
	if !inFeed(resource) {
		return serversOnly
	}
	for level, prefix := range resourcePrefixByLevel {
		if prefix != "" && strings.HasPrefix(resource, prefix) {
			return audience(level)
		}
	}
	return allFollowers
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

// json hashes a row in its snapshot encoding.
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

// changeACL updates the sums with the rows that differ between two versions of the ACL tables.
func (h *hasher) changeACL(sums *rowSums, was, now acl.Tables) {
	if h == nil {
		return
	}
	now.Diff(was, func(row acl.Row) { h.drop(sums, row) }, func(row acl.Row) { h.add(sums, row) })
	sums.hashes[catalog.LevelACL] += now.Bootstrapped() - was.Bootstrapped()
}

// sumOf returns the sums over all rows of a table.
func sumOf[T any](table anyTable[T]) (sums rowSums) {
	var h hasher
	for row := range table.all() {
		h.add(&sums, row)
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

// sumOfUnpacked returns the sums over all rows except nodes, instances and checks. A restore hashes those before it
// packs them.
func (t *tables) sumOfUnpacked() (sums rowSums) {
	for _, part := range []rowSums{
		sumOf(&t.versions), sumOf(&t.coordinates), sumOf(&t.observations), sumOf(&t.transitions), sumOf(&t.brakes), sumOf(&t.events), sumOf(&t.queries),
		sumOf(&t.records), sumOf(&t.keys), sumOf(&t.tombstones), sumOf(&t.delays), sumOf(&t.dedup), sumOf(&t.sessions), sumOf(&t.tsigKeys),
		sumOf(&t.invitations), sumOf(&t.hosts),
	} {
		sums.add(part)
	}
	new(hasher).changeACL(&sums, acl.Tables{}, t.acl)
	return sums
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

	// Cached hashes of the rows outside any table. Only the writer uses them.
	autopilot   cachedHash[catalog.Autopilot]
	datacenters cachedHash[catalog.Datacenters]
	zoneKeys    cachedHash[zonekeys.Set]
	trust       cachedHash[enrolment.Trust]
}

// digestChange is a sum and the first index at which it held.
type digestChange struct{ index, sum uint64 }

// cachedHash remembers the hash of one row.
type cachedHash[T any] struct {
	row  *T
	hash uint64
}

func (c *cachedHash[T]) of(h *hasher, k recordKind, row *T) uint64 {
	if row == nil {
		return 0
	}
	if row != c.row {
		c.row, c.hash = row, h.json(k, row)
	}
	return c.hash
}

// hashZone hashes the zone row. Most registrations change that row, so it avoids JSON.
func hashZone(h *hasher, z *catalog.Zone) uint64 {
	if z == nil {
		return 0
	}
	var settings uint64
	for key, sum := range z.Settings.Sums {
		settings += h.binary(recordZone, key, xxhash.Sum64String(sum))
	}
	var switches uint64
	for i, on := range [...]bool{z.Settings.OnlyPassing, z.Settings.Meta} {
		if on {
			switches |= 1 << i
		}
	}
	return h.binary(recordZone, "", z.Index, uint64(z.Offset), settings, switches)
}

// record stores the digest at an index. restart discards the earlier digests.
func (l *digestLog) record(h *hasher, t *tables, index uint64, restart bool) {
	sum := t.sums.upTo(serversOnly) + hashZone(h, t.zone) + l.autopilot.of(h, recordAutopilot, t.autopilot) +
		l.datacenters.of(h, recordDatacenters, t.datacenters) + l.zoneKeys.of(h, recordZoneKeys, t.zoneKeys) + l.trust.of(h, recordTrust, t.trust)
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
func (s *State) recordDigest(t *tables, index uint64, restart bool) {
	if !s.follower {
		s.digests.record(&s.hasher, t, index, restart)
	}
}
