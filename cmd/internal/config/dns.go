package config

import (
	"fmt"

	"muster/catalog/pkg/decode"
)

// dns validates the DNS server's settings. It leaves out the listen addresses, which are validated under their own
// keys.
func (b *builder) dns() {
	for i, r := range b.cfg.DNS.Recursors {
		key := fmt.Sprintf("recursors[%d]", i)
		b.cfg.DNS.Recursors[i] = b.unbracket(key, r)
		b.hintPort(key, r, "5353", "8600")
	}
	c := b.cfg.DNSConfig()
	if c.PreferLocal && c.Locality.Region == "" {
		b.warn("dns_config.prefer_local does nothing without locality.region")
	}
	c.Addrs = nil
	for _, p := range c.Validate() {
		b.problem(p.Field, "%s", p.Message)
	}
}

// recordClashes refuses static DNS records whose names belong to configured services or to this node. Services
// registered at run time are unknown here; for those, the records win.
func (b *builder) recordClashes() {
	if len(b.cfg.DNS.Records) == 0 {
		return
	}
	c := b.cfg.DNSConfig()
	names, reported := c.RecordNames(), map[int]bool{}
	for _, s := range b.sources {
		for _, p := range s.services() {
			at := s.pos.Problem(idPath(s, p.at), "")
			for _, i := range names.OfService(&p.def) {
				if !reported[i] { // report each record once
					reported[i] = true
					b.recordClash(i, fmt.Sprintf("service %q at %s", p.def.Name, location(at)))
				}
			}
		}
	}
	b.nodeClashes()
}

// nodeClashes is the part of recordClashes that needs the node name. It does nothing until the name is known.
func (b *builder) nodeClashes() {
	if b.cfg.NodeName == "" {
		return
	}
	c := b.cfg.DNSConfig()
	for _, i := range c.RecordNames().OfNode(b.cfg.NodeName) {
		b.recordClash(i, fmt.Sprintf("this node, %q by %s", b.cfg.NodeName, location(b.problemAt("node_name", ""))))
	}
}

func (b *builder) recordClash(i int, with string) {
	b.problem(fmt.Sprintf("dns_records[%d]", i), "%q is a record at a name that belongs to %s", b.cfg.DNS.Records[i], with)
}

// location describes where a value came from: a file position, a flag, or the host name.
func location(p decode.Problem) string {
	switch {
	case p.File != "":
		return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column)
	case p.Key != "node_name":
		return p.Key
	}
	return "the host's name"
}
