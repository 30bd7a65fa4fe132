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

// OnlyPassing reports whether the zones omit instances in warning. It is false for nil.
func (z *Zone) OnlyPassing() bool { return z != nil && z.Settings.OnlyPassing }

// Serial returns the serial of the zones' SOA records.
func (z *Zone) Serial() uint32 { return uint32(z.Index) + z.Offset }

// SerialBefore reports whether a serial is older than another one (RFC 1982).
func SerialBefore(a, b uint32) bool { return int32(a-b) < 0 && a-b != 1<<31 }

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
