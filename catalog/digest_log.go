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

// Digest stands for all replicated rows of a server at one index.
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

// DigestAt returns the digest that the rows had at an index. It is not ok if the state has not reached the index, or if that was before
// the last restore, the last change of level, or more than 16,384 changes ago. Servers apply entries in batches of their own and at their own
// pace, so while writes go on they are rarely at the same index together.
func (s *State) DigestAt(index uint64) (d Digest, ok bool) { return s.digests.at(index) }

// AwaitDigest is [State.DigestAt] once the state has reached the index, or ctx has ended.
func (s *State) AwaitDigest(ctx context.Context, index uint64) (d Digest, ok bool) {
	for s.Applied() < index && ctx.Err() == nil {
		select {
		case <-s.Reached(index):
		case <-ctx.Done():
		}
	}
	return s.DigestAt(index)
}

// keptDigests is how many changes back a digest is known, at least: 2 s of the fastest writes.
const keptDigests = 16 << 10

// digestLog has the recent digests of a state, all of one lineage and level. The goroutine that applies commands writes it.
type digestLog struct {
	mu      sync.Mutex
	newest  Digest
	changes []digestChange // oldest first

	// Only for the writer: the hashes of the rows that stand in no table.
	autopilot   hashed[Autopilot]
	datacenters hashed[Datacenters]
	zoneKeys    hashed[zonekeys.Set]
}

// digestChange is a sum, and the index from which on the rows had it.
type digestChange struct{ index, sum uint64 }

// hashed is a row with its hash, 0 for none.
type hashed[T any] struct {
	row  *T
	hash uint64
}

func (c *hashed[T]) of(h *hasher, k recordKind, row *T) uint64 {
	if row == nil {
		return 0
	}
	if row != c.row {
		c.row, c.hash = row, h.json(k, row)
	}
	return c.hash
}

// hashZone hashes the row of the DNS zones. Most registrations change it, so it avoids JSON.
func hashZone(h *hasher, z *Zone) uint64 {
	if z == nil {
		return 0
	}
	var settings uint64
	for key, sum := range z.Settings.Sums {
		settings += h.plain(recordZone, key, xxhash.Sum64String(sum))
	}
	var switches uint64
	for i, on := range [...]bool{z.Settings.OnlyPassing, z.Settings.Meta} {
		if on {
			switches |= 1 << i
		}
	}
	return h.plain(recordZone, "", z.Index, uint64(z.Offset), settings, switches)
}

// note records the digest of the rows at an index. With restart, the digests before it are of other rows.
func (l *digestLog) note(h *hasher, t *tables, index uint64, restart bool) {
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

// conceal hashes a sum before it leaves the server. The difference of two plain sums is the hash of what was written between them, so
// whoever saw both could test guesses of a secret value.
func conceal(sum uint64) uint64 {
	hash := sha256.Sum256(binary.BigEndian.AppendUint64(nil, sum))
	return binary.BigEndian.Uint64(hash[:])
}

// noteDigest records the digest of the rows at an index. A copy records none: its source tells its digest when both are at the same index.
func (s *State) noteDigest(t *tables, index uint64, restart bool) {
	if !s.copy {
		s.digests.note(&s.hasher, t, index, restart)
	}
}
