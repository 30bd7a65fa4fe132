package catalog

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/cespare/xxhash/v2"

	"muster/catalog/acl"
	"muster/catalog/dynamic"
	"muster/catalog/internal/rowjson"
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
	serversOnly  audience = Level + 1
)

// rowSums holds the sum of row hashes for each audience.
type rowSums [serversOnly + 1]uint64

// upTo returns the sum over all rows that an audience holds.
func (s *rowSums) upTo(last audience) (sum uint64) {
	for _, part := range s[:last+1] {
		sum += part
	}
	return sum
}

// FeedDigest returns the digest of the rows that a follower of the given level holds.
func (s *Snapshot) FeedDigest(level int) uint64 { return s.sums.upTo(audience(min(level, Level))) }

// hasher hashes rows for one goroutine. A nil hasher does nothing, because trial batches need no digest.
type hasher struct {
	w rowjson.Writer
}

// add includes a row in the sums.
func (h *hasher) add(to *rowSums, row any) {
	if h != nil {
		who, hash := h.hash(row)
		to[who] += hash
	}
}

// drop removes a row from the sums.
func (h *hasher) drop(from *rowSums, row any) {
	if h != nil {
		who, hash := h.hash(row)
		from[who] -= hash
	}
}

// hash returns a row's audience and the hash of its canonical form. That form is the same in every release, after every
// snapshot, and on servers and followers. It has hashes instead of secrets, and omits texts and derived values that may
// differ between releases.
func (h *hasher) hash(row any) (audience, uint64) {
	switch r := row.(type) {
	case *Node:
		return allFollowers, hashFields(h, recordNode, r, writeNode)
	case *Instance:
		return allFollowers, hashFields(h, recordInstance, r, writeInstance)
	case *Check:
		return allFollowers, hashFields(h, recordCheck, r, writeCheck)
	case *version:
		return audienceOf(r.Resource), h.binary(recordVersion, r.Resource, r.Index)
	case *NodeCoordinate:
		return allFollowers, h.json(recordCoordinate, r)
	case *Observation:
		return allFollowers, h.json(recordObserved, r)
	case *HealthTransition:
		return allFollowers, h.json(recordTransition, r)
	case *Brake:
		return allFollowers, h.json(recordBrake, r)
	case *Event:
		return allFollowers, h.json(recordEvent, r)
	case *PreparedQuery:
		return allFollowers, h.json(recordPreparedQuery, r.Redact())
	case *dynamic.Record:
		return LevelDNS, h.json(recordDNSRecord, r)
	case *Pair:
		return serversOnly, h.binary(recordKey, r.Key, xxhash.Sum64(r.Value), r.Flags, r.LockIndex, xxhash.Sum64String(r.Session), r.CreateIndex, r.ModifyIndex)
	case *tombstone:
		return serversOnly, h.binary(recordTombstone, r.Key, r.Index)
	case *LockDelay:
		return serversOnly, h.binary(recordDelay, r.Key, uint64(r.Delay), r.Index)
	case *dedupEntry: // the outcome is omitted, because error texts differ between releases
		return serversOnly, h.binary(recordDedup, string(r.ID[:]), r.Index)
	case *Session:
		return serversOnly, h.json(recordSession, r)
	case *dynamic.Key:
		return serversOnly, h.json(recordTSIGKey, r)
	case *acl.Token:
		return LevelACL, h.json(recordToken, r.Canonical())
	case *acl.Policy:
		return LevelACL, h.json(recordPolicy, r.Canonical())
	case *acl.Role:
		return LevelACL, h.json(recordRole, r.Canonical())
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
	sums[LevelACL] += now.Bootstrapped() - was.Bootstrapped()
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
	for who := range s {
		s[who] += other[who]
	}
}

func (s *rowSums) drop(other rowSums) {
	for who := range s {
		s[who] -= other[who]
	}
}

// sumOfUnpacked returns the sums over all rows except nodes, instances and checks. A restore hashes those before it
// packs them.
func (t *tables) sumOfUnpacked() (sums rowSums) {
	for _, part := range []rowSums{
		sumOf(&t.versions), sumOf(&t.coordinates), sumOf(&t.observations), sumOf(&t.transitions), sumOf(&t.brakes), sumOf(&t.events), sumOf(&t.queries),
		sumOf(&t.records), sumOf(&t.keys), sumOf(&t.tombstones), sumOf(&t.delays), sumOf(&t.dedup), sumOf(&t.sessions), sumOf(&t.tsigKeys),
	} {
		sums.add(part)
	}
	new(hasher).changeACL(&sums, acl.Tables{}, t.acl)
	return sums
}
