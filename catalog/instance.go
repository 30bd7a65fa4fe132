package catalog

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Instance is one instance of a service on a node.
type Instance struct {
	Node              string                    // name of its node
	ID                string                    // unique on its node
	Name              string                    // name of its service
	Tags              []string                  `json:",omitempty"`
	TagRules          []TagRule                 `json:",omitempty" level:"5"` // must not be modified; Tags has the tags that they give now
	Address           string                    `json:",omitempty"`           // empty: the node's address
	Port              int                       `json:",omitempty"`           // 0: none
	Ports             []ServicePort             `json:",omitempty" level:"1"` // named ports; Port is the default among them
	TaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	Meta              map[string]string         `json:",omitempty"`
	Weights           Weights
	EnableTagOverride bool         `json:",omitempty"`           // others may change the tags, and the agent keeps their changes
	DNS               *InstanceDNS `json:",omitempty"`           // nil: the defaults
	Locality          *Locality    `json:",omitempty"`           // nil: the node's
	Guard             *Guard       `json:",omitempty"`           // nil: none
	Mesh              *Mesh        `json:",omitempty" level:"1"` // nil: none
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

// SameAs reports whether two instances are equal apart from their indexes and the fields that are newer than
// [LevelDigests]. Followers of all releases move their indexes by it, so it must not compare more.
func (i *Instance) SameAs(o *Instance) bool {
	return i.Node == o.Node && i.ID == o.ID && i.Name == o.Name && slices.Equal(i.Tags, o.Tags) &&
		i.Address == o.Address && i.Port == o.Port && slices.Equal(i.Ports, o.Ports) && maps.Equal(i.TaggedAddresses, o.TaggedAddresses) &&
		maps.Equal(i.Meta, o.Meta) && i.Weights == o.Weights && i.EnableTagOverride == o.EnableTagOverride &&
		i.DNS.Equal(o.DNS) && i.Locality.Equal(o.Locality) && i.Guard.Equal(o.Guard) && i.Mesh.Equal(o.Mesh)
}

// ServicePort is one of several ports of an instance.
type ServicePort struct {
	Name    string `key:"name"`
	Port    int    `key:"port"`
	Default bool   `key:"default" json:",omitempty"` // used when a client names no port; exactly one port has it
}

// NamedPort returns the port with the given name, ignoring ASCII case, or 0.
func (i *Instance) NamedPort(name string) int {
	for _, p := range i.Ports {
		if EqualFold(p.Name, name) {
			return p.Port
		}
	}
	return 0
}

// defaultPort returns the port for clients that name none.
func defaultPort(ports []ServicePort) int {
	for _, p := range ports {
		if p.Default {
			return p.Port
		}
	}
	return 0
}

// validatePorts validates named ports. port is the unnamed one, which may repeat the default.
func validatePorts(p *Problems, port int, ports []ServicePort) {
	if len(ports) == 0 {
		return
	}
	seen, defaults := map[string]bool{}, 0
	for i, x := range ports {
		at := fmt.Sprintf("ports[%d]", i)
		switch name := Fold(x.Name); {
		case strings.TrimSpace(name) == "":
			p.add(at+".name", "is missing")
		case HasControl(name):
			p.add(at+".name", "contains a control character")
		case seen[name]:
			p.add(at+".name", "%q is the name of another port, too", x.Name)
		default:
			seen[name] = true
		}
		if x.Port < 1 || x.Port > 65535 {
			p.add(at+".port", "port %d is outside 1..65535", x.Port)
		}
		if x.Default {
			defaults++
		}
	}
	switch one := defaultPort(ports); {
	case defaults != 1:
		p.add("ports", "%d of %d are marked as default; mark one, for clients that ask for no name", defaults, len(ports))
	case port != 0 && port != one:
		p.add("port", "%d is not the default among ports, %d; leave port out", port, one)
	}
}

// DefaultPriority is the SRV priority of an instance without one. It matches Consul.
const DefaultPriority = 1

// InstanceDNS holds an instance's DNS settings. It must not be modified.
type InstanceDNS struct {
	// Priority is the SRV priority, 0..65535 (RFC 2782). Clients use the reachable instances with the lowest value.
	Priority int `key:"priority"`
	// TTL is how long answers with this instance may be cached, in whole seconds. The answering agent's limits apply.
	// Nil means that agent's setting.
	TTL *time.Duration `key:"ttl" json:",omitempty"`
	// ALPN lists the protocols at the instance's port, such as "h2" (RFC 7301). An instance with any gets HTTPS and
	// SVCB records (RFC 9460).
	ALPN []string `key:"alpn" json:",omitempty"`
	// AddressLimit is the maximum number of A records, and of AAAA records, in an answer with this instance. Each reply
	// draws them anew. 0 means no limit.
	AddressLimit int `key:"address_limit" json:",omitempty" level:"5"`
}

// Preset sets the default priority before decoding.
func (d *InstanceDNS) Preset() { *d = InstanceDNS{Priority: DefaultPriority} }

// Equal reports whether both have the same settings, as far as [Instance.SameAs] compares them. Nil equals only nil.
func (d *InstanceDNS) Equal(o *InstanceDNS) bool {
	if d == nil || o == nil {
		return d == o
	}
	if d.TTL == nil || o.TTL == nil {
		if d.TTL != o.TTL {
			return false
		}
	} else if *d.TTL != *o.TTL {
		return false
	}
	return d.Priority == o.Priority && slices.Equal(d.ALPN, o.ALPN)
}

// Priority returns the instance's SRV priority.
func (i *Instance) Priority() int {
	if i.DNS == nil {
		return DefaultPriority
	}
	return i.DNS.Priority
}

// AddressLimit returns [InstanceDNS.AddressLimit].
func (i *Instance) AddressLimit() int {
	if i.DNS == nil {
		return 0
	}
	return i.DNS.AddressLimit
}

// Limits of an instance's DNS settings.
const (
	maxDNSTTL = (1<<31 - 1) * time.Second // RFC 2181 section 8
	maxALPN   = 16                        // protocols of one instance
)

func (d *InstanceDNS) validate() Problems {
	var p Problems
	if d.Priority < 0 || d.Priority > 65535 {
		p.add("priority", "priority %d is outside 0..65535", d.Priority)
	}
	if d.AddressLimit < 0 || d.AddressLimit > 65535 {
		p.add("address_limit", "%d is outside 0..65535", d.AddressLimit)
	}
	if t := d.TTL; t != nil {
		switch {
		case *t < 0 || *t > maxDNSTTL:
			p.add("ttl", "%v is not a TTL (RFC 2181 section 8)", *t)
		case *t%time.Second != 0:
			p.add("ttl", "%v is not in whole seconds", *t)
		}
	}
	if len(d.ALPN) > maxALPN {
		p.add("alpn", "lists %d protocols, %d are allowed", len(d.ALPN), maxALPN)
	}
	for i, id := range d.ALPN {
		if id == "" || len(id) > 255 || slices.ContainsFunc([]byte(id), unprintable) {
			p.add("alpn", "%.40q is not the id of a protocol, such as \"h2\" (RFC 7301)", id)
		} else if slices.Contains(d.ALPN[:i], id) {
			p.add("alpn", "%q is listed twice", id)
		}
	}
	return p
}

// unprintable reports whether a byte is outside visible ASCII. All registered ALPN IDs are visible ASCII.
func unprintable(c byte) bool { return c <= ' ' || c > '~' }

// Mesh holds an instance's settings for Consul's service mesh. They are stored and returned, but have no effect.
type Mesh struct {
	Kind       string          `json:",omitempty"`
	SocketPath string          `json:",omitempty"`
	Proxy      json.RawMessage `json:",omitempty"`
	Connect    json.RawMessage `json:",omitempty"`
}

// Equal reports whether both have the same settings.
func (m *Mesh) Equal(o *Mesh) bool { return reflect.DeepEqual(m, o) }

// Entry is an instance with the rows that its health depends on.
type Entry struct {
	Node     *Node
	Instance *Instance
	Checks   []*Check // the node's first, then the instance's
}

// Status returns the worst status among the entry's checks.
func (e *Entry) Status() Status { return Worst(e.Checks) }
