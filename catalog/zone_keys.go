package catalog

import "muster/catalog/zonekeys"

// LevelDNS is the level that adds the zone serial, dynamic DNS records, TSIG keys and DNSSEC keys.
const LevelDNS = 3

// SetZoneKeys replaces the DNSSEC keys. Nil turns signing off. The stored set's ModifyIndex must equal Index (0 if
// there is none), or the Result is not OK. It requires level 3. The keys are in snapshots but never in the feed.
type SetZoneKeys struct {
	Keys  *zonekeys.Set `json:",omitempty"`
	Index uint64        `json:",omitempty"`
}

func (*SetZoneKeys) kind() kind { return kindSetZoneKeys }

func applySetZoneKeys(t *tx, c *SetZoneKeys) (Result, error) {
	if err := t.requireDNSSECLevel(); err != nil {
		return Result{}, err
	}
	index := uint64(0)
	if t.zoneKeys != nil {
		index = t.zoneKeys.ModifyIndex
	}
	if index != c.Index {
		return Result{}, nil
	}
	if c.Keys == nil {
		t.zoneKeys = nil
	} else {
		if err := c.Keys.Valid(); err != nil {
			return Result{}, Errorf(Invalid, "keys of the DNS zones: %w", err)
		}
		next := *c.Keys
		next.ModifyIndex = t.index
		t.zoneKeys = &next
	}
	t.notify(watchZoneKeys())
	return Result{OK: true}, nil
}

func (t *tables) requireDNSSECLevel() error {
	if t.level < LevelDNS {
		return Errorf(Unavailable, "DNSSEC needs a newer version of muster on every server: it uses rules of level %d, the cluster is at level %d", LevelDNS, t.level)
	}
	return nil
}

// RequireDNSSECLevel returns an error while a [command.SetZoneKeys] must stay out of the log. A server stops at a
// command that it does not know.
func (s *Snapshot) TakesZoneKeys() error { return s.requireDNSSECLevel() }

// ZoneKeySet returns the DNSSEC keys. It is nil if signing is off, and on client agents.
func (s *Snapshot) ZoneKeySet() *zonekeys.Set { return s.zoneKeys }

// ZoneKeysRestored reports whether the keys come from a restored snapshot.
func (s *Snapshot) ZoneKeysRestored() bool {
	return s.zoneKeys != nil && s.zoneKeys.ModifyIndex < s.versionIndex(resRestored)
}

// ZoneKeys is ZoneKeySet with its query index.
func (s *Snapshot) ZoneKeys() (*zonekeys.Set, QueryIndex) {
	m := QueryIndex{Index: max(1, s.versionIndex(resRestored)), Changed: s.watch(watchZoneKeys())}
	if s.zoneKeys != nil {
		m.Index = max(m.Index, s.zoneKeys.ModifyIndex)
	}
	return s.zoneKeys, m
}
