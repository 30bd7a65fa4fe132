package resolve

import (
	"slices"
	"strings"
	"testing"
)

func TestNamesWithoutAFinalDot(t *testing.T) {
	for _, row := range []struct {
		name    string
		records []string
		want    string // the owner and the target of the first record, in the first zone that has it
		asks    string // the spellings that the first record's ambiguity offers; empty if it has none
	}{
		{"a target in the domain", []string{"pg CNAME db.service.consul"}, "pg.consul. db.service.consul.", ""},
		{"an owner in the domain", []string{"www.CONSUL 300 A 192.0.2.1"}, "www.CONSUL.", ""},
		{"a mail exchanger", []string{"@ MX 10 mail.consul"}, "consul. mail.consul.", ""},
		{"a target in the other domain", []string{"_a._tcp SRV 0 5 80 a.sd.example"}, "_a._tcp.consul. a.sd.example.", ""},
		{"the other domain itself", []string{"sd.example MX 10 mail"}, "sd.example. mail.sd.example.", ""},
		{"a single label is relative", []string{"consul CNAME consul.service"}, "consul.consul. consul.service.consul.", ""},
		{"a label that only ends alike", []string{"a.myconsul A 192.0.2.1"}, "a.myconsul.consul.", ""},
		{"final dots", []string{"a.consul.consul. CNAME example.com."}, "a.consul.consul. example.com.", ""},
		{"no service offered", []string{"_a._tcp SRV 0 0 0 ."}, "_a._tcp.consul. .", ""},

		{"a service", []string{"pg CNAME primary.db.service.dc2"}, "pg.consul. primary.db.service.dc2.consul.", ""},
		{"a node", []string{"gw CNAME gw1.node"}, "gw.consul. gw1.node.consul.", ""},
		{"a target of one label", []string{"print CNAME printer"}, "print.consul. printer.consul.", ""},
		{"another record", []string{"www CNAME a.lab", "A.lab A 192.0.2.1"}, "www.consul. a.lab.consul.", ""},

		{
			"a name elsewhere", []string{"docs CNAME pages.example.com"},
			"docs.consul. pages.example.com.consul.", `"pages.example.com." or "pages.example.com.consul."`,
		},
		{
			"a dynamic record", []string{"print CNAME printer.dhcp"},
			"print.consul. printer.dhcp.consul.", `"printer.dhcp." or "printer.dhcp.consul."`,
		},
		{
			"only an ancestor of a record", []string{"@ MX 10 example.com", "a.example.com A 192.0.2.1"},
			"consul. example.com.consul.", `"example.com." or "example.com.consul."`,
		},
		{
			"a complete owner would hide a service", []string{"web.service.consul TXT note"},
			"web.service.consul.consul.", `"web.service.consul." or "web.service.consul.consul."`,
		},
		{
			"a complete owner would hide SRV records", []string{"_web._tcp.consul TXT note"},
			"_web._tcp.consul.consul.", `"_web._tcp.consul." or "_web._tcp.consul.consul."`,
		},
		{
			"a complete owner would be reserved", []string{"ns.consul A 192.0.2.1"},
			"ns.consul.consul.", `"ns.consul." or "ns.consul.consul."`,
		},
		{
			"a complete name would repeat a later record", []string{"@ MX 10 mail.consul", "@ MX 10 mail"},
			"consul. mail.consul.consul.", `"mail.consul." or "mail.consul.consul."`,
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := Config{Domain: "consul", AltDomain: "sd.example", Records: row.records}

			records, p := c.statics(c.domains())
			if len(p.list) > 0 {
				t.Fatalf("an agent would not start: %v", p.list)
			}
			got := records[0].rr.Header().Name
			if target := targetOf(records[0].rr); target != nil {
				got += " " + *target
			}
			if got != row.want {
				t.Errorf("the record has the names %q, want %q", got, row.want)
			}

			var asked, want []string
			for _, a := range c.AmbiguousRecords() {
				_, spellings, _ := strings.Cut(a.Message, "; write ")
				asked = append(asked, a.Field+": "+spellings)
			}
			if row.asks != "" {
				want = []string{"dns_records[0]: " + row.asks}
			}
			if !slices.Equal(asked, want) {
				t.Errorf("muster asks %q, want %q", asked, want)
			}
		})
	}
}
