package state

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"muster/catalog"
	"muster/catalog/internal/rowjson"
)

// Indexes of keys, tombstones and sessions.
const (
	pairsBySession  = 1
	tombstonesByAge = 1
	sessionsByNode  = 1
)

func keysTable() descriptor {
	return &tableDescriptor[catalog.Pair]{
		rowType: rowType[catalog.Pair]{
			kind: recordKey, name: "keys",
			codec: recordCodec(rowjson.EncodePair, func(r *rowjson.Pair) (catalog.Pair, error) { return *r.Decode(), requireKey(r.Key) }),
			hash: func(h *hasher, p *catalog.Pair) uint64 {
				return h.binary(recordKey, p.Key, xxhash.Sum64(p.Value), p.Flags, p.LockIndex, xxhash.Sum64String(p.Session), p.CreateIndex, p.ModifyIndex)
			},
			size:    func(p *catalog.Pair, hashed int) Stored { return sizeAsKey(p, hashed+len(p.Value)) },
			watches: func(p *catalog.Pair, touch func(watchKey)) { touchPair(p.Key, touch) },
			writes:  func(w *Writes) *[]Write[catalog.Pair] { return &w.Keys },
		},
		field: func(t *tables) *table[catalog.Pair] { return &t.keys },
		indexes: []index[catalog.Pair]{
			{order: func(a, b *catalog.Pair) int { return strings.Compare(a.Key, b.Key) }},
			{
				order: func(a, b *catalog.Pair) int {
					return cmp.Or(strings.Compare(a.Session, b.Session), strings.Compare(a.Key, b.Key))
				},
				includes: func(p *catalog.Pair) bool { return p.Session != "" },
			},
		},
	}
}

// requireKey rejects a record without a key. Records hold keys as bytes, because a JSON string cannot hold every key.
func requireKey(key []byte) error {
	if len(key) == 0 {
		return errors.New("key is empty")
	}
	return nil
}

// tombstone records when a key was deleted.
type tombstone struct {
	Key   string
	Index uint64
}

// tombstoneRecord is a tombstone with its key as bytes.
type tombstoneRecord struct {
	Key   []byte
	Index uint64
}

func tombstonesTable() descriptor {
	return &tableDescriptor[tombstone]{
		rowType: rowType[tombstone]{
			kind: recordTombstone, name: "deleted keys", resources: resTombstoneFloor,
			codec: recordCodec(
				func(r *tombstone) *tombstoneRecord { return &tombstoneRecord{[]byte(r.Key), r.Index} },
				func(r *tombstoneRecord) (tombstone, error) {
					return tombstone{string(r.Key), r.Index}, requireKey(r.Key)
				}),
			hash: func(h *hasher, r *tombstone) uint64 { return h.binary(recordTombstone, r.Key, r.Index) },
		},
		field: func(t *tables) *table[tombstone] { return &t.tombstones },
		indexes: []index[tombstone]{
			{order: func(a, b *tombstone) int { return strings.Compare(a.Key, b.Key) }},
			{order: func(a, b *tombstone) int { return cmp.Or(cmp.Compare(a.Index, b.Index), strings.Compare(a.Key, b.Key)) }},
		},
	}
}

func sessionsTable() descriptor {
	byName := func(a, b *catalog.Session) int { return strings.Compare(a.ID, b.ID) }
	return &tableDescriptor[catalog.Session]{
		rowType: rowType[catalog.Session]{
			kind: recordSession, name: "sessions", resources: sessionPrefix,
			size:       sizeAsKey[catalog.Session],
			writes:     func(w *Writes) *[]Write[catalog.Session] { return &w.Sessions },
			afterWrite: afterSessionWrite,
		},
		loaded: (*tables).deriveSessionNeeds,
		field:  func(t *tables) *table[catalog.Session] { return &t.sessions },
		indexes: []index[catalog.Session]{
			{order: byName},
			{order: func(a, b *catalog.Session) int { return cmp.Or(catalog.CompareFold(a.Node, b.Node), byName(a, b)) }},
		},
	}
}

// delayRecord is a lock delay with its key as bytes.
type delayRecord struct {
	Key   []byte
	Delay time.Duration
	Index uint64
}

func delaysTable() descriptor {
	return &tableDescriptor[catalog.LockDelay]{
		rowType: rowType[catalog.LockDelay]{
			kind: recordDelay, name: "lock delays",
			codec: recordCodec(
				func(d *catalog.LockDelay) *delayRecord { return &delayRecord{[]byte(d.Key), d.Delay, d.Index} },
				func(r *delayRecord) (catalog.LockDelay, error) {
					return catalog.LockDelay{Key: string(r.Key), Delay: r.Delay, Index: r.Index}, requireKey(r.Key)
				}),
			hash: func(h *hasher, d *catalog.LockDelay) uint64 {
				return h.binary(recordDelay, d.Key, uint64(d.Delay), d.Index)
			},
			watches: func(_ *catalog.LockDelay, touch func(watchKey)) { touch(watchDelays()) },
		},
		field:   func(t *tables) *table[catalog.LockDelay] { return &t.delays },
		indexes: []index[catalog.LockDelay]{{order: func(a, b *catalog.LockDelay) int { return strings.Compare(a.Key, b.Key) }}},
	}
}
