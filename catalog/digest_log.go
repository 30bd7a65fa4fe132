package catalog

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sort"
	"sync"

	"muster/catalog/zonekeys"

	"github.com/cespare/xxhash/v2"
)

// Digest summarizes all replicated rows of a server at one index.
type Digest struct {
	Version int // see [DigestVersion]
	Lineage Lineage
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
	autopilot   cachedHash[Autopilot]
	datacenters cachedHash[Datacenters]
	zoneKeys    cachedHash[zonekeys.Set]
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
func hashZone(h *hasher, z *Zone) uint64 {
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
		l.datacenters.of(h, recordDatacenters, t.datacenters) + l.zoneKeys.of(h, recordZoneKeys, t.zoneKeys)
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
	d.Index, d.Sum = index, conceal(l.changes[after-1].sum)
	return d, true
}

// conceal hashes a sum before it leaves the server. The difference between two raw sums is the hash of the write
// between them, which would let an observer test guesses of a secret value.
func conceal(sum uint64) uint64 {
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
