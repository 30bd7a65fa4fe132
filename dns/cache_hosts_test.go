package dns_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/dns"
	"muster/dns/dnstest"
)

// hostReply is upstreamReply for the hosts of hostsAgent. Each has one address of each family.
func hostReply(query *mdns.Msg) *mdns.Msg {
	question := query.Question[0]
	header := mdns.RR_Header{Name: question.Name, Rrtype: question.Qtype, Class: mdns.ClassINET, Ttl: 600}
	if strings.HasPrefix(question.Name, "fleeting.") {
		header.Ttl = 0
	}

	m := new(mdns.Msg).SetReply(query)
	switch question.Qtype {
	case mdns.TypeA:
		m.Answer = []mdns.RR{&mdns.A{Hdr: header, A: []byte{192, 0, 2, 1}}}
	case mdns.TypeAAAA:
		m.Answer = []mdns.RR{&mdns.AAAA{Hdr: header, AAAA: slices.Repeat([]byte{0x20}, 16)}}
	}
	return m.SetEdns0(4096, false)
}

// hostsAgent returns an agent whose service "named" has n instances by host name, and the given others.
func hostsAgent(t *testing.T, n int, others ...string) *agent {
	var rows strings.Builder
	rows.WriteString("node n1 10.0.0.1\n")
	for i := range n {
		fmt.Fprintf(&rows, "service n1 named id=h%d addr=h%03d.hosts.test port=80\n", i, i)
	}
	for _, host := range others {
		fmt.Fprintf(&rows, "service n1 named id=%s addr=%s.hosts.test port=80\n", host, host)
	}
	return newAgent(t, newAgentSource(dnstest.Catalog(t, rows.String())), nil)
}

func recursiveQuery(t *testing.T, ask string) []byte {
	return dnstest.PackQueryWith(t, ask, func(m *mdns.Msg) { m.SetEdns0(1232, false).RecursionDesired = true })
}

// testSizesOfHostNames is the part of TestRepeatedQueriesAreCached for services whose instances have host names.
func testSizesOfHostNames(t *testing.T) {
	for _, c := range []struct {
		hosts  int
		ask    string
		tcp    bool
		cached bool
	}{
		{hosts: 16, ask: "A", cached: true},
		{hosts: 17, ask: "A", cached: true},
		{hosts: largeInTests - 1, ask: "A", cached: true},
		{hosts: largeInTests, ask: "A"},

		{hosts: 16, ask: "SRV", cached: true}, // one query looks up that many
		{hosts: 17, ask: "SRV", cached: true},
		{hosts: 34, ask: "SRV", cached: true}, // the last size whose records fit
		{hosts: 35, ask: "SRV", cached: true},
		{hosts: largeInTests, ask: "SRV", cached: true},

		{hosts: 17, ask: "SRV", tcp: true, cached: true},
		{hosts: largeInTests - 1, ask: "SRV", tcp: true, cached: true},
		{hosts: largeInTests, ask: "SRV", tcp: true},
	} {
		t.Run(fmt.Sprintf("%d host names, %s, tcp=%v", c.hosts, c.ask, c.tcp), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := hostsAgent(t, c.hosts)
				dns.LargeFrom(a.Handler, largeInTests)
				if c.tcp {
					a.useTCP()
				}
				query := recursiveQuery(t, "named.service.consul. "+c.ask)

				warmUp := 10
				if c.ask == "A" && c.cached {
					warmUp = 30 * c.hosts // enough to draw each host twice
				}
				for range warmUp {
					a.serve(query, dnstest.Localhost)
				}

				built, allocations := a.costOfRepeating(query)
				if cached := built+allocations == 0; cached != c.cached {
					t.Errorf("%v of 11 queries were resolved anew, with %v allocations each", built, allocations)
				}
			})
		})
	}
}

// largeInTests stands in for the 500 instances from which a service is large.
const largeInTests = 50

// A host whose address the recursors' cache never has gets the same share as the cached ones.
func TestUncachedHostKeepsItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := hostsAgent(t, 19, "fleeting")
		a.cache.Seed()
		query := recursiveQuery(t, "named.service.consul. A")

		const queries = 2000
		got := map[string]int{}
		for range queries {
			reply, _ := a.serve(query, dnstest.Localhost)
			m := unpack(t, reply)
			if len(m.Answer) != 2 {
				t.Fatalf("the reply is not an alias with its address:\n%s", m)
			}
			got[m.Answer[0].(*mdns.CNAME).Target]++
		}

		if len(got) != 20 {
			t.Errorf("%d of 20 hosts are answered", len(got))
		}
		for host, n := range got {
			if n < 60 || n > 140 {
				t.Errorf("%s has %d of %d replies, want about 100", host, n, queries)
			}
		}
	})
}

// Each query looks up 16 more targets, until the reply has the addresses of all. Their TTLs then count down together,
// although the lookups ended at different times.
func TestAddressesOfManyTargets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := hostsAgent(t, 40)
		a.useTCP()
		query := recursiveQuery(t, "named.service.consul. SRV")

		for _, targets := range []int{16, 32, 40, 40} {
			time.Sleep(200 * time.Millisecond)
			reply, _ := a.serve(query, dnstest.Localhost)
			m := unpack(t, reply)
			if addresses := len(m.Extra) - 1; len(m.Answer) != 40 || addresses != 2*targets {
				t.Fatalf("%d records and %d addresses, want 40 and %d", len(m.Answer), addresses, 2*targets)
			}
		}

		a.cache.FlushMetrics()
		before := a.paths()
		for range 30 {
			time.Sleep(100 * time.Millisecond)
			a.serve(query, dnstest.Localhost)
		}

		a.cache.FlushMetrics()
		after := a.paths()
		if built := after["miss"] + after["slow"] - before["miss"] - before["slow"]; built != 3 {
			t.Errorf("the answer was built %v times in three seconds", built)
		}
	})
}
