package dns_test

import (
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// TestTargetsOutside checks that recursors supply the addresses of external SRV targets.
func TestTargetsOutside(t *testing.T) {
	u := newUpstream(t, func(_ string, m *mdns.Msg) {
		q := m.Question[0]
		name := strings.ToLower(q.Name)
		switch {
		case name == "silent.example.com.":
			m.Id = 0
		case name == "www.example.com.":
			m.Answer = []mdns.RR{rr(t, q.Name+" 60 CNAME cdn.example.net.")}
			if q.Qtype == mdns.TypeA {
				m.Answer = append(m.Answer, rr(t, "cdn.example.net. 50 A 192.0.2.1"), rr(t, "cdn.example.net. 50 A 192.0.2.2"))
			}
		case q.Qtype == mdns.TypeAAAA:
			m.Answer = []mdns.RR{rr(t, q.Name+" 70 AAAA 2001:db8::1")}
		}
	})
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.Catalog(t, `
node n1 10.0.0.1
service n1 web id=1 addr=www.example.com port=1
service n1 web id=2 addr=WWW.example.com port=2
service n1 web id=3 addr=six.example.com port=3
service n1 web id=4 port=4
service n1 slow addr=silent.example.com port=5`)), func(c *resolve.Config) {
		dnstest.WithRecursors(u.addr)(c)
		c.Records = []string{"_ldap._tcp SRV 0 5 389 six.example.com."}
	})
	const answer = `web.service.consul. SRV 1 1 1 www.example.com.
		web.service.consul. SRV 1 1 2 WWW.example.com.
		web.service.consul. SRV 1 1 3 six.example.com.
		web.service.consul. SRV 1 1 4 n1.node.dc1.consul.`
	const known = "n1.node.dc1.consul. A 10.0.0.1\n"
	reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "web.service.consul. SRV", With: "rd", EDNS: "1232"})
	var extra []string
	for _, rr := range reply.Extra {
		if f := strings.Fields(strings.ToLower(rr.String())); len(f) == 5 { // OPT is longer
			extra = append(extra, f[0]+" "+f[3]+" "+f[4])
		}
	}
	for _, want := range []string{"n1.node.dc1.consul. a 10.0.0.1", "www.example.com. cname cdn.example.net.", "cdn.example.net. a 192.0.2.1",
		"cdn.example.net. a 192.0.2.2", "six.example.com. aaaa 2001:db8::1"} {
		if n := strings.Count(strings.Join(extra, "\n")+"\n", want+"\n"); n != 1 {
			t.Errorf("%q is there %d times in\n%s", want, n, strings.Join(extra, "\n"))
		}
	}
	dnstest.Run(t, h, []dnstest.Case{
		{Name: "a stranger has no recursors", Ask: "web.service.consul. SRV", With: "rd", From: "203.0.113.9", Flags: "aa rd", Answer: answer, Extra: known},
		{Name: "nor has who wants none", Ask: "web.service.consul. SRV", Flags: "aa ra", Answer: answer, Extra: known},
		{Name: "an answer does not wait for ever", Ask: "slow.service.consul. SRV", With: "rd", Flags: "aa rd ra", Answer: "slow.service.consul. SRV 1 1 5 silent.example.com."},
	})
	configured, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "_ldap._tcp.consul. SRV", With: "rd"})
	if len(configured.Extra) != 1 || configured.Extra[0].Header().Rrtype != mdns.TypeAAAA {
		t.Errorf("a configured record has %v", configured.Extra)
	}
}
