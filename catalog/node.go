package catalog

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
)

// Node is a machine, or anything else with an address, that has instances and checks.
type Node struct {
	ID              string `json:",omitempty"` // UUID; empty for nodes registered without one
	Name            string // unique, ignoring case
	Address         string // an IP address, or a host name
	Datacenter      string
	TaggedAddresses map[string]string `json:",omitempty"` // "lan", "wan", "lan_ipv4", "lan_ipv6", ... to address
	Meta            map[string]string `json:",omitempty"`
	Locality        *Locality         `json:",omitempty"` // nil: unknown
	CreateIndex     uint64            // raft index of the registration
	ModifyIndex     uint64            // raft index of the last change
}

// SameAs reports whether two nodes are equal apart from their indexes.
func (n *Node) SameAs(o *Node) bool {
	return n.ID == o.ID && n.Name == o.Name && n.Address == o.Address && n.Datacenter == o.Datacenter &&
		maps.Equal(n.TaggedAddresses, o.TaggedAddresses) && maps.Equal(n.Meta, o.Meta) && n.Locality.Equal(o.Locality)
}

// Locality is the region and zone of a node or instance. Operators choose the names. The zero value means unknown.
type Locality struct {
	Region string `key:"region"`
	Zone   string `key:"zone"` // within the region
}

// maxLocality bounds either name, in bytes.
const maxLocality = 128

// Validate returns all errors in a locality.
func (l *Locality) Validate() Problems {
	var p Problems
	for _, part := range []struct{ field, name string }{{"region", l.Region}, {"zone", l.Zone}} {
		if len(part.name) > maxLocality || HasControl(part.name) {
			p.add(part.field, "%.40q is over %d bytes or has a control character", part.name, maxLocality)
		}
	}
	if l.Zone != "" && l.Region == "" {
		p.add("zone", "is set without a region")
	}
	return p
}

// Equal reports whether both name the same place. Nil equals the zero value.
func (l *Locality) Equal(o *Locality) bool { return l.orZero() == o.orZero() }

func (l *Locality) orZero() Locality {
	if l == nil {
		return Locality{}
	}
	return *l
}

// Tier ranks how close two localities are. Lower is nearer.
type Tier int

// The tiers.
const (
	SameZone Tier = iota
	SameRegion
	Elsewhere
)

// To returns the tier of o as seen from l. Names are case-sensitive.
func (l Locality) To(o Locality) Tier {
	switch {
	case l.Region == "" || l.Region != o.Region:
		return Elsewhere
	case l.Zone == "" || l.Zone != o.Zone:
		return SameRegion
	}
	return SameZone
}

// Locality returns the instance's locality, or else its node's.
func (e *Entry) Locality() Locality {
	if own := e.Instance.Locality.orZero(); own != (Locality{}) {
		return own
	}
	return e.Node.Locality.orZero()
}

// MetaCopy is the meta key that marks a node or instance as a copy from another system. Its value names the copier. A
// marked row is never copied again.
const MetaCopy = "muster-copy"

// Copied reports whether a node is a copy. No agent of this cluster runs on it.
func (n *Node) Copied() bool { return n.Meta[MetaCopy] != "" }

// Copied reports whether an instance is a copy.
func (i *Instance) Copied() bool { return i.Meta[MetaCopy] != "" }

// CopiedSerfHealth is the ID that [SerfHealth] has on the copy of a node with an agent of Consul.
const CopiedSerfHealth = SerfHealth + "-consul"

// CopyID returns the ID of the copy of one of Consul's nodes. It survives a rename of the copy. The hashed text
// determines stored IDs and must not change.
func CopyID(name string) string {
	id := sha256.Sum256([]byte("muster copy of a node from consul: " + Fold(name)))
	id[6], id[8] = id[6]&0x0f|0x80, id[8]&0x3f|0x80 // UUID version 8 (custom), RFC 9562
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16])
}

// Aside returns a copied node under the name that it gets when an agent with its name joins.
func (n *Node) Aside() Node {
	renamed := *n
	renamed.Name += "-" + cmp.Or(n.Meta[MetaSource], "copy")
	return renamed
}

// MetaSource is the instance meta key that names the source it was copied from, such as "docker" or "consul". Consul's
// integrations set it too, and its UI shows it.
const MetaSource = "external-source"

// Source returns the source that an instance was copied from. It is empty for one registered by file or HTTP.
func (i *Instance) Source() string { return i.Meta[MetaSource] }
