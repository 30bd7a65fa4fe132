package dns_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// hostReply is upstreamReply for the hosts of hostsAgent. Each has one address of each family.
func hostReply(query *mdns.Msg) *mdns.Msg {
	question := query.Question[0]
	header := mdns.RR_Header{Name: question.Name, Rrtype: question.Qtype, Class: mdns.ClassINET, Ttl: 600}
	if strings.HasPrefix(question.Name, "fleeting.") {
		header.Ttl = 0
	}

	m := new(mdns.Msg).SetReply(query)
	label, _, _ := strings.Cut(question.Name, ".")
	service, leadsBack := strings.CutPrefix(label, "to-")
	switch {
	case leadsBack:
		header.Rrtype = mdns.TypeCNAME
		m.Answer = []mdns.RR{&mdns.CNAME{Hdr: header, Target: service + ".service.consul."}}
	case question.Qtype == mdns.TypeA:
		m.Answer = []mdns.RR{&mdns.A{Hdr: header, A: []byte{192, 0, 2, 1}}}
	case question.Qtype == mdns.TypeAAAA:
		m.Answer = []mdns.RR{&mdns.AAAA{Hdr: header, AAAA: slices.Repeat([]byte{0x20}, 16)}}
	}
	return m.SetEdns0(4096, false)
}

// hostsAgent returns an agent for hostsCatalog.
func hostsAgent(t *testing.T, n int, others ...string) *agent {
	return newAgent(t, newAgentSource(hostsCatalog(t, n, others...)), nil)
}

// hostsCatalog returns a catalog whose service "named" has n instances by host name, and the given others.
func hostsCatalog(t *testing.T, n int, others ...string) *state.State {
	var rows strings.Builder
	rows.WriteString("node n1 10.0.0.1\n")
	for i := range n {
		fmt.Fprintf(&rows, "service n1 named id=h%d addr=h%03d.hosts.test port=80\n", i, i)
	}
	for _, host := range others {
		fmt.Fprintf(&rows, "service n1 named id=%s addr=%s.hosts.test port=80\n", host, host)
	}
	return dnstest.Catalog(t, rows.String())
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

// An outside alias can lead back to a second choice, which must not follow from the first.
func TestChoiceBehindAnOutsideAlias(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAgent(t, newAgentSource(dnstest.Catalog(t, `
node n1 10.0.0.1
service n1 outer id=p addr=to-p.hosts.test
service n1 outer id=q addr=to-q.hosts.test
service n1 p id=p1 addr=p1.hosts.test
service n1 p id=p2 addr=p2.hosts.test
service n1 q id=q1 addr=q1.hosts.test
service n1 q id=q2 addr=q2.hosts.test`)), nil)
		cfg := resolve.DefaultConfig()
		cfg.Recursors = []string{"192.0.2.53"}
		cfg.RecursorAliasDomains = []string{"hosts.test"}
		if err := a.Reload(cfg); err != nil {
			t.Fatal(err)
		}

		got := map[string]int{}
		for range 200 {
			reply, _ := a.serve(recursiveQuery(t, "outer.service.consul. A"), dnstest.Localhost)
			answer := unpack(t, reply).Answer
			got[answer[len(answer)-1].Header().Name]++
		}

		if len(got) != 4 {
			t.Errorf("the replies end at %v, want all four hosts", got)
		}
	})
}

// A host name whose address is never cached must not take the lane of the names that are not cached yet.
func TestLaneOfAHostWithoutTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := hostsAgent(t, 0, "fleeting")
		query := recursiveQuery(t, "named.service.consul. A")
		for second, want := range []dns.Lane{dns.OwnLane, dns.PerReplyLane, dns.PerReplyLane} {
			a.serve(query, dnstest.Localhost)
			if got := a.cache.Missed().Lane; got != want {
				t.Errorf("after %d s: lane %d, want %d", second, got, want)
			}
			time.Sleep(time.Second)
		}
	})
}

// SRV queries whose targets the recursor is slow to answer leave room for outside names.
func TestTargetsLeaveRoomForOutsideNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := resolve.DefaultConfig()
		cfg.Recursors = []string{"192.0.2.53"}
		cfg.Limits.Forwards = 16
		deps := dnstest.NewDeps()
		deps.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			time.Sleep(100 * time.Millisecond)
			return dialUpstream(ctx, network, addr)
		}
		h, err := dns.NewHandler(cfg, dnstest.SourceOf(hostsCatalog(t, 20)), deps)
		if err != nil {
			t.Fatal(err)
		}
		defer h.Recursors().Close()
		ask := func(question string) *mdns.Msg {
			return unpack(t, exchange(&dnstest.Writer{From: dnstest.Localhost}, h, recursiveQuery(t, question)))
		}

		var flood sync.WaitGroup
		defer flood.Wait()
		flood.Go(func() { ask("named.service.consul. SRV") })
		synctest.Wait()

		if reply := ask("new.hosts.test. A"); len(reply.Answer) != 1 {
			t.Errorf("the outside name has no address:\n%s", reply)
		}
	})
}
