package catalog

import (
	"maps"
	"slices"
)

// Instance is one instance of a service on a node.
type Instance struct {
	Node              string                    // name of its node
	ID                string                    // unique on its node
	Name              string                    // name of its service
	Tags              []string                  `json:",omitempty"`
	Address           string                    `json:",omitempty"` // empty: the node's address
	Port              int                       `json:",omitempty"` // 0: none
	Ports             []ServicePort             `json:",omitempty"` // named ports; Port is the default among them
	TaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	Meta              map[string]string         `json:",omitempty"`
	Weights           Weights
	EnableTagOverride bool         `json:",omitempty"` // others may change the tags, and the agent keeps their changes
	DNS               *InstanceDNS `json:",omitempty"` // nil: the defaults
	Locality          *Locality    `json:",omitempty"` // nil: the node's
	Guard             *Guard       `json:",omitempty"` // nil: none
	Mesh              *Mesh        `json:",omitempty"` // nil: none
	CreateIndex       uint64
	ModifyIndex       uint64
}

// ServiceAddress is an address with its own port.
type ServiceAddress struct {
	Address string
	Port    int
}

// Weights are an instance's relative shares of traffic, by health. Both lie in 0..65535, the range of an SRV weight
// (RFC 2782).
type Weights struct {
	Passing int
	Warning int
}

// DefaultWeights applies to an instance without weights.
var DefaultWeights = Weights{Passing: 1, Warning: 1}

// Preset sets the defaults before decoding, so that a definition may give only one weight.
func (w *Weights) Preset() { *w = DefaultWeights }

// HasTag reports whether the instance has the tag, ignoring ASCII case as DNS does.
func (i *Instance) HasTag(tag string) bool {
	return slices.ContainsFunc(i.Tags, func(t string) bool { return EqualFold(t, tag) })
}

// SameAs reports whether two instances are equal apart from their indexes.
func (i *Instance) SameAs(o *Instance) bool {
	return i.Node == o.Node && i.ID == o.ID && i.Name == o.Name && slices.Equal(i.Tags, o.Tags) &&
		i.Address == o.Address && i.Port == o.Port && slices.Equal(i.Ports, o.Ports) && maps.Equal(i.TaggedAddresses, o.TaggedAddresses) &&
		maps.Equal(i.Meta, o.Meta) && i.Weights == o.Weights && i.EnableTagOverride == o.EnableTagOverride &&
		i.DNS.Equal(o.DNS) && i.Locality.Equal(o.Locality) && i.Guard.Equal(o.Guard) && i.Mesh.Equal(o.Mesh)
}
