package catalog

import (
	"cmp"
	"strings"
	"time"

	"muster/catalog/dynamic"
)

// ChangeRecords applies a dynamic DNS update. The leader validated it against the records at index Basis. If any record
// has changed since, the Result is not OK. It requires level 3.
type ChangeRecords struct {
	Put    []dynamic.Record `json:",omitempty"`
	Remove []dynamic.ID     `json:",omitempty"`
	Basis  uint64           `json:",omitempty"`
	// Key is the TSIG key that signed the update, and KeyIndex is its ModifyIndex.
	Key      string `json:",omitempty"`
	KeyIndex uint64 `json:",omitempty"`
	// Checked means that a server has already applied the change. Feed followers get this form, because they know
	// neither the level nor the keys.
	Checked bool `json:",omitempty"`
}

// DropRecords deletes expired records, or those that an operator names. It skips a record that was written after the
// given ModifyIndex. It requires level 3.
type DropRecords struct {
	Records []DroppedRecord
	Checked bool `json:",omitempty"` // as in ChangeRecords
}

// DroppedRecord names one record for [DropRecords].
type DroppedRecord struct {
	dynamic.ID
	ModifyIndex uint64
}

func (*ChangeRecords) kind() kind { return kindChangeRecords }
func (*DropRecords) kind() kind   { return kindDropRecords }

// resRecords is the resource of all dynamic DNS records.
const (
	recordsPrefix = "dns/"
	resRecords    = recordsPrefix + "records"
)

const recordsByKey, recordsByExpiry = 1, 2

func recordsLayout() *layout[dynamic.Record] {
	byName := func(a, b *dynamic.Record) int { return a.ID.Compare(&b.ID) }
	return &layout[dynamic.Record]{
		indexes: []index[dynamic.Record]{
			{order: byName},
			{order: func(a, b *dynamic.Record) int { return cmp.Or(strings.Compare(a.Key, b.Key), byName(a, b)) }},
			{
				order:    func(a, b *dynamic.Record) int { return cmp.Or(a.Ends().Compare(b.Ends()), byName(a, b)) },
				includes: func(r *dynamic.Record) bool { return r.Lifetime > 0 },
			},
		},
		watches: func(r *dynamic.Record, touch func(watchKey)) {
			touch(watchRecords(r.Owner))
			for above := range r.Owner.Above { // this record makes them empty non-terminals
				touch(watchRecords(above))
			}
		},
		beforeWrite: beforeRecordWrite,
	}
}

func usageLayout() *layout[dynamic.Usage] {
	return &layout[dynamic.Usage]{
		indexes: []index[dynamic.Usage]{{order: func(a, b *dynamic.Usage) int { return strings.Compare(a.Key, b.Key) }}},
		watches: func(*dynamic.Usage, func(watchKey)) {}, // changes only with the records
	}
}

func watchRecords(owner dynamic.Name) watchKey { return watchKind('x').text(string(owner)) }

func recordWithID(id *dynamic.ID) Span[dynamic.Record] {
	return func(r *dynamic.Record) int { return r.ID.Compare(id) }
}

func recordsAt(owner dynamic.Name) Span[dynamic.Record] {
	return func(r *dynamic.Record) int { return strings.Compare(string(r.Owner), string(owner)) }
}

// recordsFrom selects the records at and below a name.
func recordsFrom(owner dynamic.Name) Span[dynamic.Record] {
	return func(r *dynamic.Record) int {
		if strings.HasPrefix(string(r.Owner), string(owner)) {
			return 0
		}
		return strings.Compare(string(r.Owner), string(owner))
	}
}

func recordsOfKey(key string) Span[dynamic.Record] {
	return func(r *dynamic.Record) int { return strings.Compare(r.Key, key) }
}

func usageOf(key string) Span[dynamic.Usage] {
	return func(u *dynamic.Usage) int { return strings.Compare(u.Key, key) }
}

func applyChangeRecords(t *tx, c *ChangeRecords) (Result, error) {
	if !c.Checked {
		if err := t.requireDNSLevel(); err != nil {
			return Result{}, err
		}
		key := t.tsigKeys.first(byID, tsigKeyNamed(c.Key))
		if t.recordsIndex() != c.Basis || key == nil || key.ModifyIndex != c.KeyIndex {
			return Result{}, nil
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
		return Result{}, Errorf(TooLarge, "%w", refused)
	}
	t.touch(resRecords)
	t.feed = append(t.feed, &ChangeRecords{Put: c.Put, Remove: c.Remove, Checked: true})
	return Result{OK: true}, nil
}

func applyDropRecords(t *tx, c *DropRecords) (Result, error) {
	if err := t.requireDNSLevel(); err != nil && !c.Checked {
		return Result{}, err
	}
	dropped := &DropRecords{Checked: true}
	for i := range c.Records {
		d := &c.Records[i]
		if r := t.records.first(byID, recordWithID(&d.ID)); r != nil && r.ModifyIndex == d.ModifyIndex {
			t.removeRecord(r)
			dropped.Records = append(dropped.Records, *d)
		}
	}
	if len(dropped.Records) > 0 {
		t.touch(resRecords)
		t.feed = append(t.feed, dropped)
	}
	return Result{OK: true}, nil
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
func (s *Snapshot) RecordUsage(key string) dynamic.Usage { return s.usage(key) }

// WatchRecords returns the dynamic records at a name, and whether there are any below it. The channel closes when that
// may have changed.
func (s *Snapshot) WatchRecords(owner dynamic.Name) (at []*dynamic.Record, below bool, changed <-chan struct{}) {
	for r := range s.records.rows(byID, recordsFrom(owner)) {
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
	return s.records.len() > 0 && s.records.first(byID, recordsFrom(owner)) != nil
}

// Records returns the dynamic records of one TSIG key, or all of them for an empty name. Each name comes before the
// names below it.
func (s *Snapshot) Records(key string) ([]*dynamic.Record, QueryIndex) {
	m := s.RecordsMark()
	if key != "" {
		return collect(s.records.rows(recordsByKey, recordsOfKey(key))), m
	}
	return collect(s.records.rows(byID, nil)), m
}

// RecordsQueryIndex returns the query index of all dynamic records.
func (s *Snapshot) RecordsMark() QueryIndex { return s.queryIndex(resRecords, resRestored) }

// ExpiredRecords returns a command that deletes expired records, or nil. It also returns when to call again. ok is
// false if no other record expires.
func (s *Snapshot) EndedRecords(now time.Time) (c *DropRecords, next time.Time, ok bool) {
	for r := range s.records.rows(recordsByExpiry, nil) {
		if r.Ends().After(now) {
			return c, r.Ends(), true
		}
		if c == nil {
			c = &DropRecords{}
		}
		if c.Records = append(c.Records, DroppedRecord{r.ID, r.ModifyIndex}); len(c.Records) == dynamic.MaxChanges {
			return c, now, true
		}
	}
	return c, time.Time{}, false
}

// RecordsIndex returns the raft index of the last change to a dynamic record, or 0. It is the Basis of a
// [command.ChangeRecords].
func (s *Snapshot) RecordsIndex() uint64 { return s.recordsIndex() }

func (t *tables) recordsIndex() uint64 {
	if v := t.version(resRecords); v != nil {
		return v.Index
	}
	return 0
}
