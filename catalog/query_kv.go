package catalog

import "strings"

// Pair returns a key's pair, or nil. A deleted key keeps the index of its deletion.
func (s *Snapshot) Pair(key string) (*Pair, QueryIndex) {
	m := QueryIndex{Index: 1, Changed: s.watch(watchPair(key))}
	p := s.pair(key)
	if p != nil {
		m.Index = max(p.ModifyIndex, s.versionIndex(resRestored))
		return ifVisible(s, p), m
	}
	if g := s.tombstone(key); g != nil {
		m.Index = g.Index
	}
	m.Index = max(m.Index, s.versionIndex(resTombstoneFloor))
	return nil, m
}

// Pairs returns every pair whose key starts with prefix, sorted by key.
func (s *Snapshot) Pairs(prefix string) ([]*Pair, QueryIndex) {
	m := QueryIndex{Index: max(1, s.versionIndex(resTombstoneFloor)), Changed: s.watch(watchPairs(prefix))}
	var out []*Pair
	for p := range s.keys.rows(byID, pairsBelow(prefix)) {
		m.Index = max(m.Index, p.ModifyIndex)
		if !hidden(s, p) {
			out = append(out, p)
		}
	}
	for g := range s.tombstones.rows(byID, tombstonesBelow(prefix)) {
		m.Index = max(m.Index, g.Index)
	}
	return out, m
}

// Keys returns the sorted keys that start with prefix. With a separator, each key is cut after its first separator past
// the prefix, and duplicates are dropped.
func (s *Snapshot) Keys(prefix, separator string) ([]string, QueryIndex) {
	pairs, m := s.Pairs(prefix)
	var out []string
	for _, p := range pairs {
		key := p.Key
		if separator != "" {
			if i := strings.Index(key[len(prefix):], separator); i >= 0 {
				key = key[:len(prefix)+i+len(separator)]
			}
		}
		if len(out) == 0 || out[len(out)-1] != key {
			out = append(out, key)
		}
	}
	return out, m
}

// versionIndex returns the index of a resource's last change, or 0.
func (s *Snapshot) versionIndex(resource string) uint64 {
	if v := s.version(resource); v != nil {
		return v.Index
	}
	return 0
}
