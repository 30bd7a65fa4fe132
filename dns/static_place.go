package dns

import (
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
)

// reserved returns why a static or dynamic record may not have this name, or "".
func (c *Config) reserved(labels []string, rrtype uint16) string {
	for _, l := range labels {
		switch {
		case l == "*":
			return "wildcards are not served"
		case strings.IndexByte(l, '.') >= 0:
			return "a label with a dot in it cannot be told from two"
		}
	}
	r := parseName(labels)
	switch {
	case r.form == formApex && rrtype == dns.TypeCNAME:
		return "the domain itself has SOA and NS records, and there can be no other record beside a CNAME"
	case r.form == formNameServer:
		return "ns is the name of this domain's servers"
	case r.form == formService && r.tag == "" && catalog.EqualFold(r.service, catalog.ServersService) && c.isLocal(r):
		return "the name is that of this domain's servers"
	case r.form == formBrowse:
		return "muster generates the names under _dns-sd._udp"
	case r.form == formNonTerminal && c.isLocal(r) && !isAttributeName(labels):
		return "the name is reserved for names below it"
	}
	if word := keyword(labels); word != "" && word != "service" && word != "node" {
		return fmt.Sprintf("names under %q are reserved", word)
	}
	return ""
}

// isLocal reports whether a name refers to this datacenter.
func (c *Config) isLocal(r request) bool {
	return r.dc == "" || catalog.EqualFold(r.dc, c.Datacenter)
}

// isAttributeName reports whether a name is like _dmarc, and not an ancestor of RFC 2782 names.
func isAttributeName(labels []string) bool {
	return labels[0][0] == '_' && !catalog.EqualFold(labels[0], "_tcp") && !catalog.EqualFold(labels[0], "_udp")
}

// keyword returns the label that determines a name's form, or "".
func keyword(labels []string) string {
	for _, l := range slices.Backward(labels) {
		if _, ok := keywords[catalog.Fold(l)]; ok {
			return catalog.Fold(l)
		}
	}
	return ""
}

// RecordNames holds the names of Config.Records, to find conflicts with services and nodes.
type RecordNames struct{ at []recordName }

// recordName is the parsed owner of a static record.
type recordName struct {
	request
	index int
}

// RecordNames returns the names of the valid entries of Records.
func (c *Config) RecordNames() RecordNames {
	var n RecordNames
	read, _ := c.statics(c.domains())
	for _, r := range read {
		if q := parseName(r.labels); c.isLocal(q) {
			n.at = append(n.at, recordName{q, r.index})
		}
	}
	return n
}

// OfService returns the indexes of the records that hide a name of the service, with or without tags.
func (n RecordNames) OfService(def *catalog.ServiceDefinition) []int {
	i := &catalog.Instance{Tags: def.Tags}
	entries := []catalog.Entry{{Instance: i}}
	return n.where(func(r recordName) bool {
		return r.form == formService && catalog.EqualFold(r.service, def.Name) && tagMatcher(entries, r.tag)(i)
	})
}

// OfNode returns the indexes of the records that hide a node's name.
func (n RecordNames) OfNode(name string) []int {
	return n.where(func(r recordName) bool { return r.form == formNode && catalog.EqualFold(r.node, name) })
}

func (n RecordNames) where(match func(recordName) bool) []int {
	var out []int
	for _, r := range n.at {
		if match(r) && !slices.Contains(out, r.index) {
			out = append(out, r.index)
		}
	}
	return out
}
