package catalog

import (
	"slices"
	"time"
)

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
}

// Preset sets the default priority before decoding.
func (d *InstanceDNS) Preset() { *d = InstanceDNS{Priority: DefaultPriority} }

// Equal reports whether both have the same settings. Nil equals only nil.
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
