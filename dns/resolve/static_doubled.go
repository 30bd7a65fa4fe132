package resolve

import (
	"fmt"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
)

// relativeMark stands in for the domain while a record is parsed, so that relative names can be told from absolute ones.
const relativeMark = "relative.invalid."

// DoubledDomains returns a warning for each relative name in Records that ends in the domain. As in any zone file, such a
// name gets the domain a second time, which is valid but hardly ever meant.
func (c *Config) DoubledDomains() catalog.Problems {
	var p problems
	zones := c.domains()

	for i, text := range c.Records {
		rr, err := parseStatic(text, relativeMark, 0)
		if err != nil {
			continue // Validate reports it
		}

		for _, name := range []string{rr.Header().Name, targetOf(rr)} {
			written, isRelative := strings.CutSuffix(name, "."+relativeMark)
			if isRelative && zoneAmong(zones, splitName(written+".")) != nil {
				p.add(fmt.Sprintf("dns_records[%d]", i), "%q has no final dot, so it means %q; write %q",
					written, written+"."+zones[0].origin, written+".")
			}
		}
	}
	return p.list
}

// targetOf returns the name that a static record points to, or "".
func targetOf(rr dns.RR) string {
	switch rr := rr.(type) {
	case *dns.CNAME:
		return rr.Target
	case *dns.MX:
		return rr.Mx
	case *dns.SRV:
		return rr.Target
	}
	return ""
}
