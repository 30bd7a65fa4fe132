package dns

import (
	"time"

	"muster/catalog"
)

// Source supplies the catalog to answer from. View is called for every query or batch, from many goroutines, and must
// not block.
type Source interface{ View() View }

// View is the catalog as an agent knows it at one moment.
type View struct {
	// Snapshot may be nil while Ready is false.
	Snapshot *catalog.Snapshot
	// Ready is false until the catalog has been loaded for the first time.
	Ready bool
	// Age is the time since the view was last known to be current. It is 0 on a leader.
	Age time.Duration
	// Stopped is set on a remote view if prepared queries must not fail over to that datacenter.
	Stopped bool
	// Remote returns this agent's view of another datacenter, or false if it is unknown. Names are case-insensitive.
	// Remote may be nil.
	Remote func(dc string) (View, bool)
	// Datacenters returns the names of all known datacenters, nearest first. It may be nil.
	Datacenters func() []string
	// Access holds the DNS token's permissions in all datacenters. It is nil if ACLs are off. It is ignored in remote
	// views.
	Access *Access
	// Signing is nil if DNSSEC is off.
	Signing *Signing
	// Node is the name of this agent's node.
	Node string
	// Serial overrides the snapshot's zone serial if HasSerial is set.
	Serial uint32
	Told   bool
}

// ZoneSerial returns the SOA serial. Until all servers track zone changes, it is the catalog index, which moves with
// every write.
func (v *View) ZoneSerial() uint32 {
	if v.Told {
		return v.Serial
	}
	if serial, ok := v.Snapshot.ZoneSerial(); ok {
		return serial
	}
	return uint32(v.Snapshot.Index)
}

// knows reports whether a remote datacenter has this name.
func (v View) knows(dc string) bool {
	if v.Remote == nil {
		return false
	}
	_, known := v.Remote(dc)
	return known
}
