package catalog

import (
	"maps"
	"slices"
)

// Zone is the replicated metadata of the DNS zones. It must not be modified.
type Zone struct {
	// Index is the raft index of the last change to any record in the zones.
	Index uint64
	// Offset is added to Index to get the serial. It is 0 unless secondary servers had a higher serial than a rebuilt
	// cluster.
	Offset uint32 `json:",omitempty"`
	// Settings are the leader's settings that affect the zones.
	Settings ZoneSettings
}

// ZoneSettings are the settings that affect the zones' content. A server with different ones would derive different
// zones from the same rows.
type ZoneSettings struct {
	// Sums maps configuration keys to checksums of their values.
	Sums map[string]string `json:",omitempty"`
	// OnlyPassing omits instances in warning. Meta publishes instance meta as records.
	OnlyPassing bool `json:",omitempty"`
	Meta        bool `json:",omitempty"`
}

// Equal reports whether both settings give the same zones.
func (s ZoneSettings) Equal(o ZoneSettings) bool {
	return s.OnlyPassing == o.OnlyPassing && s.Meta == o.Meta && maps.Equal(s.Sums, o.Sums)
}

// Serial returns the serial of the zones' SOA records.
func (z *Zone) Serial() uint32 { return uint32(z.Index) + z.Offset }

// SerialBefore reports whether a serial is older than another one (RFC 1982).
func SerialBefore(a, b uint32) bool { return int32(a-b) < 0 && a-b != 1<<31 }

// SetZone stores the settings that affect the zones. A change raises the serial. It requires level 3.
type SetZone struct {
	Settings ZoneSettings
}

// RaiseSerial moves the zones' serial above a secondary server's. If it is not below that one, the Result is not OK. It
// requires level 3.
type RaiseSerial struct {
	Above uint32
}

func (*SetZone) kind() kind     { return kindSetZone }
func (*RaiseSerial) kind() kind { return kindRaiseSerial }

func applySetZone(t *tx, c *SetZone) (Result, error) {
	if t.zone == nil {
		return Result{}, nil
	}
	if !t.zone.Settings.Equal(c.Settings) {
		next := *t.zone
		next.Settings = c.Settings
		t.setZone(&next)
	}
	return Result{OK: true}, nil
}

func applyRaiseSerial(t *tx, c *RaiseSerial) (Result, error) {
	if t.zone == nil || !SerialBefore(t.zone.Serial(), c.Above) {
		return Result{}, nil
	}
	next := *t.zone
	next.Offset = c.Above + 1 - uint32(t.index)
	t.setZone(&next)
	return Result{OK: true}, nil
}

// setZone writes the zone row at the current index.
func (t *tx) setZone(z *Zone) {
	z.Index = t.index
	t.zone = z
	t.notify(watchZone())
}

// resetZoneIndex makes index the zones' last change, if the state's level has a zone row.
func (t *tables) resetZoneIndex(index uint64) {
	if t.level < LevelDNS {
		t.zone = nil
		return
	}
	var next Zone
	if t.zone != nil {
		next = *t.zone
	}
	next.Index = index
	t.zone = &next
}

// ZoneSerial returns the serial of the zones' SOA records. ok is false before level 3.
func (s *Snapshot) ZoneSerial() (serial uint32, ok bool) {
	if s.zone == nil {
		return 0, false
	}
	return s.zone.Serial(), true
}

// HasTSIGKeys reports whether there is any TSIG key.
func (s *Snapshot) HasTSIGKeys() bool { return s.tsigKeys.len() > 0 }

// Zone returns the zones' metadata, or nil before level 3. The channel closes when it changes.
func (s *Snapshot) Zone() (*Zone, <-chan struct{}) { return s.zone, s.watch(watchZone()) }

// Differing returns the sorted configuration keys whose values differ.
func (s ZoneSettings) Differing(o ZoneSettings) []string {
	var keys []string
	for _, sums := range []map[string]string{s.Sums, o.Sums} {
		for key := range sums {
			if s.Sums[key] != o.Sums[key] && !slices.Contains(keys, key) {
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	return keys
}
