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

// DigestVersion names the way in which rows are hashed. Digests of two versions cannot be compared.
// Raise it whenever a row that an earlier release can hold gets another hash; TestDigestIsStable tells.
const DigestVersion = 1

// A digest is the sum of the hashes of all rows, so their order does not matter and a write costs one hash for each row that comes or goes.
// It finds accidents. It is no defence against somebody who forges rows.

// audience says who holds a row: all followers that know this [Level] of the feed, or servers alone.
type audience int

const (
	allFollowers audience = 0
	serversOnly  audience = Level + 1
)

// rowSums are the sums of the hashes of rows, by audience.
type rowSums [serversOnly + 1]uint64

// upTo returns the sum of all rows that an audience holds.
func (s *rowSums) upTo(last audience) (sum uint64) {
	for _, part := range s[:last+1] {
		sum += part
	}
	return sum
}

// FeedDigest returns the digest of the rows that a follower holds which knows the feed up to a level.
func (s *Snapshot) FeedDigest(level int) uint64 { return s.sums.upTo(audience(min(level, Level))) }

// hasher hashes rows, for one goroutine. A nil one does nothing: batches that are only tried out need no digest.
type hasher struct {
	w rowjson.Writer
}

// add counts a row that comes.
func (h *hasher) add(to *rowSums, row any) {
	if h != nil {
		who, hash := h.hash(row)
		to[who] += hash
	}
}

// drop counts a row that goes.
func (h *hasher) drop(from *rowSums, row any) {
	if h != nil {
		who, hash := h.hash(row)
		from[who] -= hash
	}
}

// hash returns who holds a row, and the hash of its canonical form. That form is the same in every release and after every snapshot, and on
// servers and followers: it has hashes in place of secrets, and leaves out what a release words or derives in its own way.
func (h *hasher) hash(row any) (audience, uint64) {
	switch r := row.(type) {
	case *Node:
		return allFollowers, hashFields(h, recordNode, r, writeNode)
	case *Instance:
		return allFollowers, hashFields(h, recordInstance, r, writeInstance)
	case *Check:
		return allFollowers, hashFields(h, recordCheck, r, writeCheck)
	case *version:
		return audienceOf(r.Resource), h.plain(recordVersion, r.Resource, r.Index)
	case *NodeCoordinate:
		return allFollowers, h.json(recordCoordinate, r)
	case *Observation:
		return allFollowers, h.json(recordObserved, r)
	case *Turn:
		return allFollowers, h.json(recordTurn, r)
	case *Brake:
		return allFollowers, h.json(recordBrake, r)
	case *Event:
		return allFollowers, h.json(recordEvent, r)
	case *PreparedQuery:
		return allFollowers, h.json(recordPreparedQuery, r.redact())
	case *dynamic.Record:
		return levelDNS, h.json(recordDNSRecord, r)
	case *Pair:
		return serversOnly, h.plain(recordKey, r.Key, xxhash.Sum64(r.Value), r.Flags, r.LockIndex, xxhash.Sum64String(r.Session), r.CreateIndex, r.ModifyIndex)
	case *grave:
		return serversOnly, h.plain(recordGrave, r.Key, r.Index)
	case *Delay:
		return serversOnly, h.plain(recordDelay, r.Key, uint64(r.Delay), r.Index)
	case *memory: // without the outcome, which has the texts of errors
		return serversOnly, h.plain(recordMemory, string(r.ID[:]), r.Index)
	case *Session:
		return serversOnly, h.json(recordSession, r)
	case *dynamic.Key:
		return serversOnly, h.json(recordTSIGKey, r)
	case *acl.Token:
		return levelACL, h.json(recordToken, r.Canonical())
	case *acl.Policy:
		return levelACL, h.json(recordPolicy, r.Canonical())
	case *acl.Role:
		return levelACL, h.json(recordRole, r.Canonical())
	}
	panic(fmt.Sprintf("catalog: rows of type %T have no canonical form", row))
}

// audienceOf returns who holds the version of a resource.
func audienceOf(resource string) audience {
	if !ofDiscovery(resource) {
		return serversOnly
	}
	for level, prefix := range versionsFrom {
		if prefix != "" && strings.HasPrefix(resource, prefix) {
			return audience(level)
		}
	}
	return allFollowers
}

// plain hashes a text of any bytes and some numbers.
func (h *hasher) plain(k recordKind, text string, numbers ...uint64) uint64 {
	b := append(h.w.Data[:0], byte(k))
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	h.w.Data = append(b, text...)
	return xxhash.Sum64(h.w.Data)
}

// json hashes a row as snapshots have it.
func (h *hasher) json(k recordKind, row any) uint64 {
	h.w.Data = append(h.w.Data[:0], byte(k))
	_ = h.w.Any(row) // rows are made of commands and snapshots, which are JSON
	return xxhash.Sum64(h.w.Data)
}

// hashFields is [hasher.json] for rows that have a function which writes their fields.
func hashFields[T any](h *hasher, k recordKind, row *T, write func(*rowjson.Writer, *T)) uint64 {
	h.w.Data = append(h.w.Data[:0], byte(k))
	h.w.Begin()
	write(&h.w, row)
	_ = h.w.End() // as in json
	return xxhash.Sum64(h.w.Data)
}

// changeACL counts the rows in which two versions of the ACL tables differ.
func (h *hasher) changeACL(sums *rowSums, was, now acl.Tables) {
	if h == nil {
		return
	}
	now.Diff(was, func(row acl.Row) { h.drop(sums, row) }, func(row acl.Row) { h.add(sums, row) })
	sums[levelACL] += now.Bootstrapped() - was.Bootstrapped()
}

// sumOf returns the sums of all rows of a table.
func sumOf[T any](table rowsOf[T]) (sums rowSums) {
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

// sumOfUnpacked returns the sums of all rows but nodes, instances and checks, which a restore hashes before it packs them.
func (t *tables) sumOfUnpacked() (sums rowSums) {
	for _, part := range []rowSums{
		sumOf(&t.versions), sumOf(&t.coordinates), sumOf(&t.observations), sumOf(&t.turns), sumOf(&t.brakes), sumOf(&t.events), sumOf(&t.queries),
		sumOf(&t.records), sumOf(&t.keys), sumOf(&t.graves), sumOf(&t.delays), sumOf(&t.memories), sumOf(&t.sessions), sumOf(&t.tsigKeys),
	} {
		sums.add(part)
	}
	new(hasher).changeACL(&sums, acl.Tables{}, t.acl)
	return sums
}
