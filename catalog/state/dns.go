package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/internal/btree"
	"muster/catalog/zonekeys"
)

// resRecords is the resource of all dynamic DNS records.
const (
	recordsPrefix = "dns/"
	resRecords    = recordsPrefix + "records"
)

const recordsByKey, recordsByExpiry = 1, 2

func recordsTable() descriptor {
	byName := func(a, b *dynamic.Record) int { return a.ID.Compare(&b.ID) }
	return &tableDescriptor[dynamic.Record]{
		rowType: rowType[dynamic.Record]{
			kind: recordDNSRecord, name: "DNS records", copied: true, since: catalog.LevelDNS, resources: recordsPrefix,
			size: sizeAsKey[dynamic.Record],
			watches: func(r *dynamic.Record, touch func(watchKey)) {
				touch(watchRecords(r.Owner))
				for above := range r.Owner.Above { // this record makes them empty non-terminals
					touch(watchRecords(above))
				}
			},
			beforeWrite: beforeRecordWrite,
			writes:      func(w *Writes) *[]Write[dynamic.Record] { return &w.Records },
		},
		field: func(t *tables) *table[dynamic.Record] { return &t.records },
		indexes: []index[dynamic.Record]{
			{order: byName},
			{order: func(a, b *dynamic.Record) int { return cmp.Or(strings.Compare(a.Key, b.Key), byName(a, b)) }},
			{
				order:    func(a, b *dynamic.Record) int { return cmp.Or(a.Ends().Compare(b.Ends()), byName(a, b)) },
				includes: func(r *dynamic.Record) bool { return r.Lifetime > 0 },
			},
		},
		loaded: func(t *tables) {
			for r := range t.records.all() {
				t.addUsage(r, 1)
			}
		},
	}
}

// newUsages returns an empty table of usages. They derive from the records, so they have no descriptor.
func newUsages() table[dynamic.Usage] {
	byKey := func(a, b *dynamic.Usage) int { return strings.Compare(a.Key, b.Key) }
	return table[dynamic.Usage]{layout: &layout[dynamic.Usage]{indexes: []index[dynamic.Usage]{{order: byKey}}}}
}

func watchRecords(owner dynamic.Name) watchKey { return watchKind('x').text(string(owner)) }

func recordWithID(id *dynamic.ID) btree.Span[dynamic.Record] {
	return func(r *dynamic.Record) int { return r.ID.Compare(id) }
}

func recordsAt(owner dynamic.Name) btree.Span[dynamic.Record] {
	return func(r *dynamic.Record) int { return strings.Compare(string(r.Owner), string(owner)) }
}

// recordsFrom selects the records at and below a name.
func recordsFrom(owner dynamic.Name) btree.Span[dynamic.Record] {
	return func(r *dynamic.Record) int {
		if strings.HasPrefix(string(r.Owner), string(owner)) {
			return 0
		}
		return strings.Compare(string(r.Owner), string(owner))
	}
}

func recordsOfKey(key string) btree.Span[dynamic.Record] {
	return func(r *dynamic.Record) int { return strings.Compare(r.Key, key) }
}

func usageOf(key string) btree.Span[dynamic.Usage] {
	return func(u *dynamic.Usage) int { return strings.Compare(u.Key, key) }
}

func applyChangeRecords(t *tx, c *command.ChangeRecords) (command.Result, error) {
	if !c.Checked {
		if err := command.RequireLevel(c, t.level); err != nil {
			return command.Result{}, err
		}
		key := t.tsigKeys.first(byID, tsigKeyNamed(c.Key))
		if t.recordsIndex() != c.Basis || key == nil || key.ModifyIndex != c.KeyIndex {
			return command.Result{}, nil
		}
	}
	var refused error
	t.attempt(func() bool {
		for i := range c.Remove {
			if r := t.records.first(byID, recordWithID(&c.Remove[i])); r != nil {
				t.removeRecord(r)
			}
		}
		for i := range c.Put {
			r := c.Put[i]
			if refused = r.Check(); refused != nil {
				return false
			}
			t.putRecord(&r)
		}
		if !c.Checked {
			refused = cmp.Or(t.usage("").Over(), t.usage(c.Key).Over())
		}
		return refused == nil
	})
	if refused != nil {
		return command.Result{}, catalog.Errorf(catalog.TooLarge, "%w", refused)
	}
	t.touch(resRecords)
	t.sendToFollowers(t.records.rowType.audience(), &command.ChangeRecords{Put: c.Put, Remove: c.Remove, Checked: true})
	return command.Result{OK: true}, nil
}

func applyDropRecords(t *tx, c *command.DropRecords) (command.Result, error) {
	if err := command.RequireLevel(c, t.level); err != nil && !c.Checked {
		return command.Result{}, err
	}
	dropped := &command.DropRecords{Checked: true}
	for i := range c.Records {
		d := &c.Records[i]
		if r := t.records.first(byID, recordWithID(&d.ID)); r != nil && r.ModifyIndex == d.ModifyIndex {
			t.removeRecord(r)
			dropped.Records = append(dropped.Records, *d)
		}
	}
	if len(dropped.Records) > 0 {
		t.touch(resRecords)
		t.sendToFollowers(t.records.rowType.audience(), dropped)
	}
	return command.Result{OK: true}, nil
}

func (t *tx) putRecord(r *dynamic.Record) {
	r.CreateIndex, r.ModifyIndex = t.index, t.index
	if old := t.records.first(byID, recordWithID(&r.ID)); old != nil {
		r.CreateIndex = old.CreateIndex
		t.addUsage(old, -1)
	}
	put(t, &t.records, r)
	t.addUsage(r, 1)
}

func (t *tx) removeRecord(r *dynamic.Record) {
	remove(t, &t.records, r)
	t.addUsage(r, -1)
}

// addUsage updates the usage of the record's key and the total usage.
func (t *tables) addUsage(r *dynamic.Record, by int) {
	for _, key := range [...]string{"", r.Key} {
		next := t.usage(key).Add(r, by)
		if next.Records > 0 {
			t.usages.put(t.batch, &next)
		} else if old := t.usages.first(byID, usageOf(key)); old != nil {
			t.usages.remove(t.batch, old)
		}
	}
}

func (t *tables) usage(key string) dynamic.Usage {
	if u := t.usages.first(byID, usageOf(key)); u != nil {
		return *u
	}
	return dynamic.Usage{Key: key}
}

// RecordUsage returns how much a TSIG key has written. An empty name gives the total.
func (s *Snapshot) RecordUsage(key string) dynamic.Usage { return tablesOf(s).usage(key) }

// WatchRecords returns the dynamic records at a name, and whether there are any below it. The channel closes when that
// may have changed.
func (s *Snapshot) WatchRecords(owner dynamic.Name) (at []*dynamic.Record, below bool, changed <-chan struct{}) {
	for r := range tablesOf(s).records.rows(byID, recordsFrom(owner)) {
		if r.Owner != owner {
			below = true
			break
		}
		at = append(at, r)
	}
	return at, below, s.watch(watchRecords(owner))
}

// HasRecords reports whether there is a dynamic record at or below a name.
func (s *Snapshot) HasRecords(owner dynamic.Name) bool {
	return tablesOf(s).records.len() > 0 && tablesOf(s).records.first(byID, recordsFrom(owner)) != nil
}

// Records returns the dynamic records of one TSIG key, or all of them for an empty name. Each name comes before the
// names below it.
func (s *Snapshot) Records(key string) ([]*dynamic.Record, QueryIndex) {
	m := s.RecordsQueryIndex()
	if key != "" {
		return slices.Collect(tablesOf(s).records.rows(recordsByKey, recordsOfKey(key))), m
	}
	return slices.Collect(tablesOf(s).records.rows(byID, nil)), m
}

// RecordsQueryIndex returns the query index of all dynamic records.
func (s *Snapshot) RecordsQueryIndex() QueryIndex { return s.queryIndex(resRecords, resRestored) }

// ExpiredRecords returns a command that deletes expired records, or nil. It also returns when to call again. ok is
// false if no other record expires.
func (s *Snapshot) ExpiredRecords(now time.Time) (c *command.DropRecords, next time.Time, ok bool) {
	for r := range tablesOf(s).records.rows(recordsByExpiry, nil) {
		if r.Ends().After(now) {
			return c, r.Ends(), true
		}
		if c == nil {
			c = &command.DropRecords{}
		}
		if c.Records = append(c.Records, command.DroppedRecord{ID: r.ID, ModifyIndex: r.ModifyIndex}); len(c.Records) == dynamic.MaxChanges {
			return c, now, true
		}
	}
	return c, time.Time{}, false
}

// RecordsIndex returns the raft index of the last change to a dynamic record, or 0. It is the Basis of a
// [command.ChangeRecords].
func (s *Snapshot) RecordsIndex() uint64 { return tablesOf(s).recordsIndex() }

func (t *tables) recordsIndex() uint64 {
	if v := t.version(resRecords); v != nil {
		return v.Index
	}
	return 0
}

// resTSIGKeys is the resource of all TSIG keys. Followers do not receive it, because client agents need no secrets.
const resTSIGKeys = "tsig-keys"

func tsigKeysTable() descriptor {
	return &tableDescriptor[dynamic.Key]{
		rowType: rowType[dynamic.Key]{
			kind: recordTSIGKey, name: "TSIG keys", resources: resTSIGKeys,
			writes: func(w *Writes) *[]Write[dynamic.Key] { return &w.TSIGKeys },
		},
		field:   func(t *tables) *table[dynamic.Key] { return &t.tsigKeys },
		indexes: []index[dynamic.Key]{{order: func(a, b *dynamic.Key) int { return strings.Compare(a.Name, b.Name) }}},
	}
}

func tsigKeyNamed(name string) btree.Span[dynamic.Key] {
	return func(k *dynamic.Key) int { return strings.Compare(k.Name, name) }
}

func applySetTSIGKey(t *tx, c *command.SetTSIGKey) (command.Result, error) {
	if err := command.RequireLevel(c, t.level); err != nil {
		return command.Result{}, err
	}
	k := c.Key
	old := t.tsigKeys.first(byID, tsigKeyNamed(k.Name))
	switch {
	case c.Update && old == nil:
		return command.Result{}, catalog.Errorf(catalog.NotFound, "there is no key %q", k.Name)
	case !c.Update && old != nil:
		return command.Result{}, catalog.Errorf(catalog.Conflict, "there is a key %q already", k.Name)
	case old == nil && t.tsigKeys.len() >= dynamic.MaxKeys:
		return command.Result{}, catalog.Errorf(catalog.TooLarge, "there are %d keys, which is the limit", dynamic.MaxKeys)
	}
	k.CreateIndex, k.ModifyIndex = t.index, t.index
	if old != nil {
		k.CreateIndex = old.CreateIndex
		if len(k.Secret) == 0 {
			k.Secret = old.Secret
		}
		if k.Algorithm == "" {
			k.Algorithm = old.Algorithm
		}
	}
	if err := k.Check(); err != nil {
		return command.Result{}, catalog.Errorf(catalog.Invalid, "%w", err)
	}
	put(t, &t.tsigKeys, &k)
	t.touch(resTSIGKeys)
	return command.Result{OK: true}, nil
}

func applyDeleteTSIGKey(t *tx, c *command.DeleteTSIGKey) (command.Result, error) {
	if err := command.RequireLevel(c, t.level); err != nil {
		return command.Result{}, err
	}
	old := t.tsigKeys.first(byID, tsigKeyNamed(c.Name))
	if old == nil {
		return command.Result{}, catalog.Errorf(catalog.NotFound, "there is no key %q", c.Name)
	}
	remove(t, &t.tsigKeys, old)
	t.touch(resTSIGKeys)
	return command.Result{OK: true}, nil
}

// TSIGKey returns the key with the given name, ignoring case, or nil. Client agents hold no keys.
func (s *Snapshot) TSIGKey(name string) *dynamic.Key {
	return tablesOf(s).tsigKeys.first(byID, tsigKeyNamed(dynamic.KeyName(name)))
}

// TSIGKeys returns all keys with their secrets, sorted by name.
func (s *Snapshot) TSIGKeys() ([]*dynamic.Key, QueryIndex) {
	return slices.Collect(tablesOf(s).tsigKeys.rows(byID, nil)), s.queryIndex(resTSIGKeys, resRestored)
}

func zoneKeysRow() descriptor {
	return &singleDescriptor[zonekeys.Set]{
		rowType: rowType[zonekeys.Set]{kind: recordZoneKeys, name: "keys of the DNS zones"},
		get:     func(t *tables) *zonekeys.Set { return t.zoneKeys },
		set:     func(t *tables, row *zonekeys.Set) { t.zoneKeys = row },
	}
}

func applySetZoneKeys(t *tx, c *command.SetZoneKeys) (command.Result, error) {
	if err := command.RequireLevel(c, t.level); err != nil {
		return command.Result{}, err
	}
	index := uint64(0)
	if t.zoneKeys != nil {
		index = t.zoneKeys.ModifyIndex
	}
	if index != c.Index {
		return command.Result{}, nil
	}
	if c.Keys == nil {
		t.zoneKeys = nil
	} else {
		if err := c.Keys.Valid(); err != nil {
			return command.Result{}, catalog.Errorf(catalog.Invalid, "keys of the DNS zones: %w", err)
		}
		next := *c.Keys
		next.ModifyIndex = t.index
		t.zoneKeys = &next
	}
	t.notify(watchZoneKeys())
	return command.Result{OK: true}, nil
}

// ZoneKeySet returns the DNSSEC keys. It is nil if signing is off, and on client agents.
func (s *Snapshot) ZoneKeySet() *zonekeys.Set { return scalarsOf(s).zoneKeys }

// ZoneKeysRestored reports whether the keys come from a restored snapshot.
func (s *Snapshot) ZoneKeysRestored() bool {
	return scalarsOf(s).zoneKeys != nil && scalarsOf(s).zoneKeys.ModifyIndex < s.versionIndex(resRestored)
}

// ZoneKeys is ZoneKeySet with its query index.
func (s *Snapshot) ZoneKeys() (*zonekeys.Set, QueryIndex) {
	m := QueryIndex{Index: max(1, s.versionIndex(resRestored)), Changed: s.watch(watchZoneKeys())}
	if scalarsOf(s).zoneKeys != nil {
		m.Index = max(m.Index, scalarsOf(s).zoneKeys.ModifyIndex)
	}
	return scalarsOf(s).zoneKeys, m
}
