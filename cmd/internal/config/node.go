package config

import (
	"fmt"
	"strings"

	"github.com/google/uuid"

	"muster/catalog"
)

// Limits of node meta, the same as Consul's.
const (
	maxMetaPairs = 64
	maxMetaKey   = 128
	maxMetaValue = 512
)

func (b *builder) node() {
	c := &b.cfg
	if b.given("node_name") {
		if err := catalog.ValidName(c.NodeName); err != nil {
			b.problem("node_name", "%v", err)
		} else if err := catalog.ValidNodeName(c.NodeName); err != nil {
			b.warn(b.problemAt("node_name", "%v; the node can be found only over HTTP", err).Error())
		}
	}
	c.NodeID = strings.ToLower(c.NodeID)
	if _, err := uuid.Parse(c.NodeID); c.NodeID != "" && (err != nil || len(c.NodeID) != 36) {
		b.problem("node_id", "%q is not a UUID", c.NodeID)
	}
	b.meta(c.NodeMeta)
	for _, p := range c.Locality.Validate() {
		b.problem("locality."+p.Field, "%s", p.Message)
	}
	c.Datacenter = catalog.Fold(c.Datacenter) // validated with the DNS settings
	if c.DevMode && c.DataDir != "" {
		b.warn("data_dir is not used with -dev: everything is kept in memory")
		c.DataDir = ""
	}
}

func (b *builder) meta(meta map[string]string) {
	if len(meta) > maxMetaPairs {
		b.problem("node_meta", "has %d pairs, the limit is %d", len(meta), maxMetaPairs)
	}
	for _, key := range sortedKeys(meta) {
		value := meta[key]
		plain := !strings.ContainsFunc(key, func(r rune) bool {
			return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '-' || r == '_')
		})
		switch {
		case key == "" || len(key) > maxMetaKey || !plain:
			b.problem("node_meta", "key %.40q is not 1 to %d of letters, digits, '-' and '_'", key, maxMetaKey)
		case len(value) > maxMetaValue:
			b.problem("node_meta."+key, "has %d bytes, the limit is %d", len(value), maxMetaValue)
		}
	}
}

// invalid reports whether a key failed to decode in any file.
func (b *builder) invalid(key string) bool {
	for _, s := range b.sources {
		if s.invalid(key) {
			return true
		}
	}
	return false
}

func (b *builder) nodeName(hostname func() (string, error)) {
	if b.cfg.NodeName != "" || b.invalid("node_name") {
		return
	}
	host, err := hostname()
	if err != nil {
		b.problem("node_name", "is missing and the host's name cannot be found: %v", err)
		return
	}
	b.cfg.NodeName = nodeNameOf(host)
	if b.cfg.NodeName != host {
		b.warn(fmt.Sprintf("the host's name %q is not valid in DNS; this node is called %q", host, b.cfg.NodeName))
	}
	b.nodeClashes()
}

// nodeNameOf turns a host name into a valid DNS name.
func nodeNameOf(host string) string {
	if catalog.ValidNodeName(host) == nil {
		return host
	}
	clean := strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '_' {
			return r
		}
		return '-'
	}, host)
	clean = strings.Trim(clean[:min(len(clean), 63)], "-")
	if catalog.ValidNodeName(clean) != nil {
		return "node"
	}
	return clean
}
