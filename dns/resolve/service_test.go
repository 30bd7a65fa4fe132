package resolve_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

func TestService(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.World)
	h := dnstest.NewHandler(t, dnstest.SourceOf(state), nil)
	consul := dnstest.SOA("consul.", "consul.", state)
	both := `web.service.consul. A 10.1.0.1
		web.service.consul. A 10.1.0.2`
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "web.service.consul. A", Answer: both},
		{Ask: "web.service.dc1.consul. A", Answer: strings.ReplaceAll(both, "service.", "service.dc1.")},
		{Ask: "web.service.DC1.dc.consul. A", Answer: strings.ReplaceAll(both, "service.", "service.DC1.dc.")},
		{Ask: "WeB.sErvice.cOnsul. A", Answer: strings.ReplaceAll(both, "web.service.consul", "WeB.sErvice.cOnsul")},
		{Ask: "web.service.consul. AAAA", Ns: consul, EDNS: "1232", EDE: "0 the name has only addresses of the other family"},
		{Ask: "web.service.consul. MX", Ns: consul, EDNS: "1232", EDE: "0 the name has no records of this type"},
		{Ask: "web.service.consul. TYPE65280", Ns: consul},
		{Ask: "web.service.consul. PTR", Ns: consul},
		{Ask: "web.service.consul. CNAME", Ns: consul},
		{Ask: "web.service.consul. NS", Ns: consul},
		{Ask: "web.service.consul. SOA", Ns: consul},
		{Ask: "web.service.consul. TXT", Ns: consul},
		{Ask: "web.service.consul. ANY", Answer: both},
		{Ask: "upper.service.consul. A", Answer: "upper.service.consul. A 10.0.0.11"},
		{Ask: "upper.service.consul. AAAA", Answer: "upper.service.consul. AAAA 2001:db8::11"},
		{Ask: "six.service.consul. AAAA", Answer: "six.service.consul. AAAA 2001:db8::6"},
		{Ask: "six.service.consul. A", Ns: consul},
		{Ask: "dual.service.consul. A", Answer: "dual.service.consul. A 10.2.0.9"},
		{Ask: "dual.service.consul. AAAA", Answer: "dual.service.consul. AAAA 2001:db8:2::1"},
		{Name: "ANY over UDP is one RRset", Ask: "dual.service.consul. ANY", Answer: "dual.service.consul. A 10.2.0.9"},
		{Name: "ANY over TCP is all", Ask: "dual.service.consul. ANY", TCP: true, Answer: `dual.service.consul. A 10.2.0.9
			dual.service.consul. AAAA 2001:db8:2::1`},
		{Name: "one address, once", Ask: "same.service.consul. A", Answer: "same.service.consul. A 10.7.0.1"},
		{Name: "named like a keyword", Ask: "node.service.consul. A", Answer: "node.service.consul. A 10.6.0.1"},
		{Ask: "_under.service.consul. A", Answer: "_under.service.consul. A 10.9.0.1"},
		{Ask: "consul.service.consul. SRV", Answer: "consul.service.consul. SRV 1 1 8300 srv1.node.dc1.consul.",
			Extra: "srv1.node.dc1.consul. A 10.0.0.1"},

		{Ask: "nope.service.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: `0 no service "nope"`},
		{Ask: "nope.service.consul. SOA", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "down.service.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: "0 3 instances: 2 critical, 1 in maintenance"},
		{Ask: "down.service.consul. MX", Rcode: "NXDOMAIN", Ns: consul},
		{Name: "critical node", Ask: "gone.service.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: "0 1 instance: 1 critical"},
		{Ask: "web.service.dc2.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232",
			EDE: `0 no datacenter "dc2"; services are NAME.service, nodes NODE.node`},
		{Ask: "web.service.dc1.peer.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "web.service.a.b.c.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "web.query.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: "0 there is no such prepared query"},
		{Ask: "web.connect.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: "0 there is no service mesh"},
		{Ask: "web.virtual.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "web.ingress.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: `we\.b.service.consul. A`, Rcode: "NXDOMAIN", Ns: consul},
	})
}

func TestTagsAndShortForms(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.World)
	h := dnstest.NewHandler(t, dnstest.SourceOf(state), nil)
	consul := dnstest.SOA("consul.", "consul.", state)
	srv := func(owner string) string {
		return owner + ` SRV 1 10 80 0a010001.addr.dc1.consul.
			` + owner + " SRV 1 3 80 0a010002.addr.dc1.consul."
	}
	glue := `0a010001.addr.dc1.consul. A 10.1.0.1
		0a010002.addr.dc1.consul. A 10.1.0.2`
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "blue.web.service.consul. A", Answer: "blue.web.service.consul. A 10.1.0.1"},
		{Ask: "BLUE.web.service.consul. A", Answer: "BLUE.web.service.consul. A 10.1.0.1"},
		{Name: "dotted tag", Ask: "v1.green.web.service.consul. A", Answer: "v1.green.web.service.consul. A 10.1.0.1"},
		{Name: "ancestor of a dotted tag", Ask: "green.web.service.consul. A", Ns: consul},
		{Ask: "pink.web.service.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: `0 no instance has the tag "pink"`},
		{Name: "tag on sick instances only", Ask: "t.down.service.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: "0 1 instance: 1 critical"},

		{Ask: "_web._tcp.service.consul. SRV", Answer: srv("_web._tcp.service.consul."), Extra: glue},
		{Ask: "_WEB._TCP.service.consul. SRV", Answer: srv("_WEB._TCP.service.consul."), Extra: glue},
		{Ask: "_web._tcp.service.consul. A", Answer: `_web._tcp.service.consul. A 10.1.0.1
			_web._tcp.service.consul. A 10.1.0.2`},
		{Ask: "_web._red.service.consul. SRV", Answer: "_web._red.service.consul. SRV 1 3 80 0a010002.addr.dc1.consul.",
			Extra: "0a010002.addr.dc1.consul. A 10.1.0.2"},
		{Ask: "_web._udp.service.consul. SRV", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "_nope._tcp.service.consul. SRV", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "_web._tcp.consul. SRV", Answer: srv("_web._tcp.consul."), Extra: glue},
		{Ask: "_web._tcp.dc1.consul. SRV", Answer: srv("_web._tcp.dc1.consul."), Extra: glue},
		{Ask: "_web._tcp.consul. ANY", Answer: srv("_web._tcp.consul."), Extra: glue},
		{Name: "the short form has SRV only", Ask: "_web._tcp.consul. A", Ns: consul},
		{Ask: "_down._tcp.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "_web._tcp.dc2.consul. SRV", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "_tcp.service.consul. A", Ns: consul},
		{Ask: "_tcp.consul. NS", Ns: consul},
		{Ask: "_tcp.dc1.consul. NS", Ns: consul},
		{Ask: "_tcp.dc2.consul. NS", Rcode: "NXDOMAIN", Ns: consul},
	})
}

func TestSRV(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.World)
	h := dnstest.NewHandler(t, dnstest.SourceOf(state), nil)
	consul := dnstest.SOA("consul.", "consul.", state)
	dnstest.Run(t, h, []dnstest.Case{
		{Name: "own address", Ask: "six.service.consul. SRV",
			Answer: "six.service.consul. SRV 1 1 66 20010db8000000000000000000000006.addr.dc1.consul.",
			Extra:  "20010db8000000000000000000000006.addr.dc1.consul. AAAA 2001:db8::6"},
		{Name: "node's addresses", Ask: "upper.service.consul. SRV",
			Answer: "upper.service.consul. SRV 1 1 9000 n1.node.dc1.consul.",
			Extra: `n1.node.dc1.consul. A 10.0.0.11
				n1.node.dc1.consul. AAAA 2001:db8::11`},
		{Name: "tagged over own", Ask: "dual.service.consul. SRV",
			Answer: "dual.service.consul. SRV 1 1 1 0a02000920010db8000200000000000000000001.addr.dc1.consul.",
			Extra: `0a02000920010db8000200000000000000000001.addr.dc1.consul. A 10.2.0.9
				0a02000920010db8000200000000000000000001.addr.dc1.consul. AAAA 2001:db8:2::1`},
		{Name: "domain spelled as asked", Ask: "six.service.CONSUL. SRV",
			Answer: "six.service.CONSUL. SRV 1 1 66 20010db8000000000000000000000006.addr.dc1.CONSUL.",
			Extra:  "20010db8000000000000000000000006.addr.dc1.CONSUL. AAAA 2001:db8::6"},
		{Name: "host name outside", Ask: "far.service.consul. SRV", Answer: "far.service.consul. SRV 1 1 8 www.example.com."},
		{Name: "host name inside", Ask: "alias.service.consul. SRV", Answer: "alias.service.consul. SRV 1 1 7 web.service.consul.",
			Extra: `web.service.consul. A 10.1.0.1
				web.service.consul. A 10.1.0.2`},
		{Name: "node in warning lowers the weight", Ask: "slow.service.consul. SRV", Answer: "slow.service.consul. SRV 1 2 4 0a040001.addr.dc1.consul.",
			Extra: "0a040001.addr.dc1.consul. A 10.4.0.1"},
		{Name: "one per endpoint, glue once", Ask: "same.service.consul. SRV",
			Answer: `same.service.consul. SRV 1 1 1 0a070001.addr.dc1.consul.
				same.service.consul. SRV 1 1 2 0a070001.addr.dc1.consul.`,
			Extra: "0a070001.addr.dc1.consul. A 10.7.0.1"},
		{Name: "address is the name itself", Ask: "self.service.consul. SRV", Answer: "self.service.consul. SRV 1 1 3 n1.node.dc1.consul.",
			Extra: `n1.node.dc1.consul. A 10.0.0.11
				n1.node.dc1.consul. AAAA 2001:db8::11`},
		{Name: "unhealthy", Ask: "down.service.consul. SRV", Rcode: "NXDOMAIN", Ns: consul},
	})
}

func TestAliases(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.World)
	h := dnstest.NewHandler(t, dnstest.SourceOf(state), nil)
	consul := dnstest.SOA("consul.", "consul.", state)
	loop := `loop-a.service.consul. CNAME loop-b.service.consul.
		loop-b.service.consul. CNAME loop-a.service.consul.`
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "alias.service.consul. A", Answer: `alias.service.consul. CNAME web.service.consul.
			web.service.consul. A 10.1.0.1
			web.service.consul. A 10.1.0.2`},
		{Name: "the type asked is chased", Ask: "alias.service.consul. AAAA", Answer: "alias.service.consul. CNAME web.service.consul.", Ns: consul},
		{Ask: "alias.service.consul. CNAME", Answer: "alias.service.consul. CNAME web.service.consul."},
		{Ask: "alias.service.consul. ANY", Answer: "alias.service.consul. CNAME web.service.consul."},
		{Ask: "far.service.consul. A", Answer: "far.service.consul. CNAME www.example.com."},
		{Ask: "far.service.consul. MX", Answer: "far.service.consul. CNAME www.example.com."},
		{Name: "a RFC 2782 name has its SRV and no CNAME", Ask: "_far._tcp.service.consul. A", Ns: consul},
		{Ask: "_far._tcp.service.consul. SRV", Answer: "_far._tcp.service.consul. SRV 1 1 8 www.example.com."},
		{Ask: "host-node.node.consul. AAAA", Answer: "host-node.node.consul. CNAME outside.example.com."},
		{Ask: "loop-a.service.consul. A", Answer: loop, EDNS: "1232", EDE: `0 aliases loop at "loop-a.service.consul."`},
		{Name: "the end decides the rcode", Ask: "deadend.service.consul. A", Rcode: "NXDOMAIN",
			Answer: "deadend.service.consul. CNAME nothing.service.consul.", Ns: consul},
		{Name: "address is the name itself", Ask: "SELF.service.consul. A", Answer: "SELF.service.consul. A 10.0.0.11"},
		{Name: "an IP address beats a host name", Ask: "mixed.service.consul. A", Answer: "mixed.service.consul. A 10.5.0.1"},
		{Name: "of whichever family", Ask: "mixed6.service.consul. A", Ns: consul},
		{Name: "and leaves no room for a CNAME", Ask: "mixed.service.consul. AAAA", Ns: consul},
	})
}

func TestServiceTXT(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) { c.ServiceMetaTXT = []string{"version", "public-*"} })
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "txt.service.consul. TXT", Answer: `txt.service.consul. TXT "version=1"
			txt.service.consul. TXT "public-a=y"`},
		{Ask: "far.service.consul. TXT", Answer: "far.service.consul. CNAME www.example.com."},
	})
}

func TestHealthAndTTLs(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.World)
	h := dnstest.NewHandler(t, dnstest.SourceOf(state), func(c *resolve.Config) {
		c.OnlyPassing = true
		c.NodeTTL = 7 * time.Second
		c.SOA = resolve.SOA{Refresh: 1, Retry: 2, Expire: 3, MinTTL: 4}
		c.ServiceTTL = map[string]time.Duration{"WEB": 5 * time.Second, "*": time.Second, "up*": 2 * time.Second, "upp*": 3 * time.Second}
	})
	consul := strings.Replace(dnstest.SOA("consul.", "consul.", state), " SOA", " 4 SOA", 1)
	consul = strings.Replace(consul, "3600 600 86400 0", "1 2 3 4", 1)
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "web.service.consul. A", Answer: "web.service.consul. 5 A 10.1.0.1"},
		{Ask: "upper.service.consul. A", Answer: "upper.service.consul. 3 A 10.0.0.11"},
		{Ask: "upper.service.consul. SRV", Answer: "upper.service.consul. 3 SRV 1 1 9000 n1.node.dc1.consul.",
			Extra: "n1.node.dc1.consul. 3 A 10.0.0.11\nn1.node.dc1.consul. 3 AAAA 2001:db8::11"},
		{Name: "aliases keep the TTL of each part", Ask: "alias.service.consul. A",
			Answer: "alias.service.consul. 1 CNAME web.service.consul.\nweb.service.consul. 5 A 10.1.0.1"},
		{Ask: "n2.node.consul. A", Answer: "n2.node.consul. 7 A 10.0.0.12"},
		{Ask: "0a000001.addr.consul. A", Answer: "0a000001.addr.consul. 7 A 10.0.0.1"},
		{Ask: "slow.service.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232",
			EDE: "0 1 instance: 1 in warning; only passing ones are answered"},
		{Ask: "web.service.consul. AAAA", Ns: consul},
	})
}

func TestTagsTogether(t *testing.T) {
	state := dnstest.Catalog(t, `
		node n1 10.0.0.1
		service n1 web id=w1 addr=10.1.0.1 tags=v1,blue,eu
		service n1 web id=w2 addr=10.1.0.2 tags=v1,green,a.b
		service n1 web id=w3 addr=10.1.0.3 tags=v2,blue,x.y
		service n1 web id=w4 addr=10.1.0.4 tags=v2,eu,x,y status=critical
		service n1 web id=w5 addr=10.1.0.5 tags=x,y
		service n1 ill addr=10.2.0.1 tags=a,b status=critical`)
	consul := dnstest.SOA("consul.", "consul.", state)
	dnstest.Run(t, dnstest.NewHandler(t, dnstest.SourceOf(state), nil), []dnstest.Case{
		{Ask: "v1.blue.web.service.consul. A", Answer: "v1.blue.web.service.consul. A 10.1.0.1"},
		{Name: "in any order and case", Ask: "BLUE.V1.web.service.consul. A", Answer: "BLUE.V1.web.service.consul. A 10.1.0.1"},
		{Ask: "eu.v1.blue.web.service.dc1.consul. A", Answer: "eu.v1.blue.web.service.dc1.consul. A 10.1.0.1"},
		{Name: "the same twice", Ask: "v1.v1.web.service.consul. A", Answer: `v1.v1.web.service.consul. A 10.1.0.1
			v1.v1.web.service.consul. A 10.1.0.2`},
		{Ask: "v1.blue.web.service.consul. SRV", Answer: "v1.blue.web.service.consul. SRV 1 1 0 0a010001.addr.dc1.consul.",
			Extra: "0a010001.addr.dc1.consul. A 10.1.0.1"},
		{Name: "a dotted tag comes first", Ask: "x.y.web.service.consul. A", Answer: "x.y.web.service.consul. A 10.1.0.3"},
		{Name: "of one instance", Ask: "v1.x.web.service.consul. A", Rcode: "NXDOMAIN", Ns: consul,
			EDNS: "1232", EDE: `0 no instance has the tag "v1.x", or all of its labels as tags`},
		{Name: "a dotted tag is no part", Ask: "v1.a.b.web.service.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Name: "all on a sick instance", Ask: "v2.eu.web.service.consul. A", Rcode: "NXDOMAIN", Ns: consul,
			EDNS: "1232", EDE: "0 1 instance: 1 critical"},
		{Ask: "b.a.ill.service.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: "0 1 instance: 1 critical"},
		{Name: "ancestor of a dotted tag", Ask: "b.web.service.consul. A", Ns: consul},
		{Name: "not in RFC 2782 names", Ask: `_web._v1\.blue.service.consul. SRV`, Rcode: "NXDOMAIN", Ns: consul},
	})
}

// TestNamedPorts queries ports by name. A query without a port name gets the default port.
func TestNamedPorts(t *testing.T) {
	state := state.New()
	ports := []catalog.ServicePort{{Name: "http", Port: 80, Default: true}, {Name: "admin", Port: 9000}}
	for n, c := range []command.Command{
		&command.SetLevel{Level: 1},
		&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "a", Name: "web", Port: 80, Ports: ports, Weights: catalog.DefaultWeights}},
		&command.Register{Node: catalog.Node{Name: "n2", Address: "10.0.0.2"}, Instance: &catalog.Instance{ID: "b", Name: "web", Port: 81, Tags: []string{"old.port"}, Weights: catalog.DefaultWeights}},
	} {
		if _, err := state.Apply(uint64(n+1), c); err != nil {
			t.Fatal(err)
		}
	}
	h := dnstest.NewHandler(t, dnstest.SourceOf(state), nil)
	consul := dnstest.SOA("consul.", "consul.", state)
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "web.service.consul. SRV", Answer: `web.service.consul. SRV 1 1 80 n1.node.dc1.consul.
			web.service.consul. SRV 1 1 81 n2.node.dc1.consul.`, Extra: `n1.node.dc1.consul. A 10.0.0.1
			n2.node.dc1.consul. A 10.0.0.2`},
		{Ask: "admin.port.web.service.consul. SRV", Answer: "admin.port.web.service.consul. SRV 1 1 9000 n1.node.dc1.consul.", Extra: "n1.node.dc1.consul. A 10.0.0.1"},
		{Ask: "HTTP.port.web.service.dc1.consul. SRV", Answer: "HTTP.port.web.service.dc1.consul. SRV 1 1 80 n1.node.dc1.consul.", Extra: "n1.node.dc1.consul. A 10.0.0.1"},
		{Ask: "admin.port.web.service.consul. A", Answer: "admin.port.web.service.consul. A 10.0.0.1"},
		{Name: "a tag of that form", Ask: "old.port.web.service.consul. SRV", Answer: "old.port.web.service.consul. SRV 1 1 81 n2.node.dc1.consul.", Extra: "n2.node.dc1.consul. A 10.0.0.2"},
		{Ask: "port.web.service.consul. A", Ns: consul},
		{Ask: "none.port.web.service.consul. SRV", Rcode: "NXDOMAIN", Ns: consul},
	})
}

// TestSubsetsAreFair selects two of four addresses or SRV records. It compares the ordered pairs with weighted sampling
// without replacement: w1/sum * w2/(sum-w1). The bound is the 99.9 % point of chi-squared for 11 degrees of freedom.
func TestSubsetsAreFair(t *testing.T) {
	dnstest.Slow(t)
	const draws, bound = 5000, 31.3
	for seed, weights := range [][]int{{10, 3, 1, 6}, {1, 1, 1, 1}, {8, 2, 8, 2}} {
		text, total := "node n 10.0.0.1\n", 0
		for i, w := range weights {
			text += fmt.Sprintf("service n s id=%d addr=10.1.0.%d lan_ipv6=2001:db8::%d port=%d weights=%d/1\n", i, i, i+1, i, w)
			total += w
		}
		cfg := resolve.DefaultConfig()
		cfg.ARecordLimit, cfg.UDPAnswerLimit = 2, 2
		r, err := resolve.NewResolver(cfg)
		if err != nil {
			t.Fatal(err)
		}
		view := resolve.View(dnstest.SourceOf(dnstest.Catalog(t, text)))
		for _, qtype := range []uint16{mdns.TypeA, mdns.TypeAAAA, mdns.TypeSRV} {
			rng := rand.New(rand.NewPCG(uint64(seed), uint64(qtype)))
			var pairs [4][4]int
			for range draws {
				a := r.Resolve(resolve.Question{Name: "s.service.consul.", Type: qtype, UDP: true, NoEDNS: true}, view, rng)
				pairs[which(a.Answer[0])][which(a.Answer[1])]++
			}
			x := 0.0
			for i, wi := range weights {
				for j, wj := range weights {
					if i == j {
						continue
					}
					expected := draws * float64(wi) / float64(total) * float64(wj) / float64(total-wi)
					d := float64(pairs[i][j]) - expected
					x += d * d / expected
				}
			}
			if x > bound || pairs[0][0]+pairs[1][1]+pairs[2][2]+pairs[3][3] > 0 {
				t.Errorf("weights %v, %s: pairs %v, chi-squared %.1f", weights, mdns.TypeToString[qtype], pairs, x)
			}
		}
	}
}

// which returns the index of a record's instance.
func which(rr mdns.RR) int {
	switch rr := rr.(type) {
	case *mdns.A:
		return int(rr.A[len(rr.A)-1])
	case *mdns.AAAA:
		return int(rr.AAAA[15]) - 1
	}
	return int(rr.(*mdns.SRV).Port)
}

// TestStaticOrder checks that static records are shuffled.
func TestStaticOrder(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.Catalog(t, "node n 10.0.0.1")), withRecords("www A 192.0.2.1", "www A 192.0.2.2"))
	first := map[string]bool{}
	for i := 0; len(first) < 2; i++ {
		if i == 200 {
			t.Fatalf("only %v came first", first)
		}
		reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "www.consul. A"})
		first[reply.Answer[0].String()] = true
	}
}

func TestStandBy(t *testing.T) {
	state := dnstest.Catalog(t, `
		node n1 10.0.0.1
		service n1 db id=a addr=10.1.0.1 port=1
		service n1 db id=b addr=10.1.0.2 port=1 priority=5 lan_ipv6=2001:db8::2 tags=spare
		service n1 db id=c addr=10.1.0.3 port=1 priority=9 tags=spare
		service n1 failed id=d addr=10.2.0.1 status=critical
		service n1 failed id=e addr=10.2.0.2 priority=5
		service n1 failed id=f addr=10.2.0.3 priority=9
		service n1 hosted id=g addr=db.example.com
		service n1 hosted id=h addr=10.3.0.2 priority=5
		service n1 unusable id=i addr=http://example.com/
		service n1 unusable id=j addr=10.4.0.2 priority=5`)
	h := dnstest.NewHandler(t, dnstest.SourceOf(state), nil)
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "db.service.consul. A", Answer: "db.service.consul. A 10.1.0.1"},
		{Ask: "db.service.consul. ANY", TCP: true, Answer: "db.service.consul. A 10.1.0.1"},
		{Name: "the other family is no way in", Ask: "db.service.consul. AAAA", Ns: dnstest.SOA("consul.", "consul.", state)},
		{Name: "the best of the tag", Ask: "spare.db.service.consul. A", Answer: "spare.db.service.consul. A 10.1.0.2"},
		{Name: "the next takes over", Ask: "failed.service.consul. A", Answer: "failed.service.consul. A 10.2.0.2"},
		{Ask: "hosted.service.consul. A", Answer: "hosted.service.consul. CNAME db.example.com."},
		{Name: "no address, no priority", Ask: "unusable.service.consul. A", Answer: "unusable.service.consul. A 10.4.0.2"},
	})
	if reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "db.service.consul. SRV"}); len(reply.Answer) != 3 {
		t.Errorf("SRV has %v", reply.Answer)
	}
	var verdicts []resolve.Verdict
	for _, c := range h.Explain(resolve.Question{Name: "db.service.consul.", Type: mdns.TypeA}).Steps[0].Considered {
		verdicts = append(verdicts, c.Verdict)
	}
	if got := fmt.Sprintf("%s", verdicts); got != fmt.Sprint([]resolve.Verdict{resolve.Answered, resolve.StandBy, resolve.StandBy}) {
		t.Errorf("why says %s", got)
	}
}

// An old release has sent a stand-by's address to secondaries. After an upgrade they must get a new serial and a whole zone.
func TestStandByInTransfers(t *testing.T) {
	s := dnstest.Catalog(t, `
		node n1 10.0.0.1
		service n1 db id=a addr=10.1.0.1
		service n1 db id=b addr=10.1.0.2 priority=5`)
	s.ZoneJournal().Keep(10)
	exporter, err := resolve.NewZoneExporter(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	raise := func(level int) (addresses int, serial uint32) {
		if _, err := s.Apply(s.Applied()+1, &command.SetLevel{Level: level}); err != nil {
			t.Fatal(err)
		}
		exporter.Zone("consul.").Records(s.Snapshot(), func(rr mdns.RR) bool {
			if h := rr.Header(); h.Name == "db.service.consul." && h.Rrtype == mdns.TypeA {
				addresses++
			}
			return true
		})
		serial, _ = s.Snapshot().ZoneSerial()
		return addresses, serial
	}
	_, was := raise(catalog.LevelAddresses - 1)
	after, is := raise(catalog.MinLevel)
	if _, incremental := s.ZoneJournal().Since(was); after != 1 || is == was || incremental {
		t.Errorf("the serial goes from %d to %d, with %d addresses, incremental: %t", was, is, after, incremental)
	}
}
