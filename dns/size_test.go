package dns_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// TestSizes queries services of every size over every transport. Ask checks the size limit. TC must be set exactly when
// a UDP reply lacks records, and OPT must stay. TestHAProxyGetsAddressesWithoutTC has the exception.
func TestSizes(t *testing.T) {
	dnstest.Slow(t)
	src := dnstest.SourceOf(dnstest.LargeCatalogOf(t, 1, 60, 5000))
	for _, compression := range []bool{true, false} {
		h := dnstest.NewHandler(t, src, func(c *resolve.Config) { c.DisableCompression = !compression })
		for _, n := range []int{1, 60, 5000} {
			for _, qtype := range []string{"A", "AAAA", "SRV"} {
				for _, c := range []dnstest.Case{{}, {EDNS: "512 unknown"}, {EDNS: "100"}, {EDNS: "1000 do"}, {EDNS: "65535"}, {TCP: true}, {TCP: true, EDNS: "512"}} {
					c.Ask = fmt.Sprintf("s%d.service.consul. %s", n, qtype)
					reply, size := dnstest.Ask(t, h, c)
					got := len(reply.Answer)
					if got == 0 || got > n {
						t.Errorf("%+v: %d answers", c, got)
					}
					if whole := got == n; reply.Truncated == (whole || c.TCP) {
						t.Errorf("%+v: TC is %t with %d of %d answers in %d octets", c, reply.Truncated, got, n, size)
					}
					if (c.EDNS != "") != (reply.IsEdns0() != nil) {
						t.Errorf("%+v: OPT is %v", c, reply.IsEdns0())
					}
				}
			}
		}
	}
}

// TestFill checks that a truncated reply is as full as possible.
func TestFill(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.LargeCatalogOf(t, 1, 60)), nil)
	for _, c := range []struct {
		dnstest.Case
		answers, extra int
	}{
		{dnstest.Case{Ask: "s60.service.consul. A"}, (512 - 12 - 24) / 16, 0},
		{dnstest.Case{Ask: "s60.service.consul. A", EDNS: "4096"}, 60, 1},
		{dnstest.Case{Ask: "s60.service.consul. AAAA", EDNS: "4096", From: "10.0.0.1"}, (1232 - 12 - 25 - 11) / 28, 1},
	} {
		reply, _ := dnstest.Ask(t, h, c.Case)
		if len(reply.Answer) != c.answers || len(reply.Extra) != c.extra {
			t.Errorf("%s %s: %d answers and %d additional, want %d and %d", c.Ask, c.EDNS, len(reply.Answer), len(reply.Extra), c.answers, c.extra)
		}
	}
	// Additional records are dropped before answers. These SRV records leave no space for glue.
	reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "s60.service.consul. SRV", EDNS: "1232"})
	if len(reply.Answer) < 15 || len(reply.Extra) != 1 || !reply.Truncated {
		t.Errorf("%d SRV with %d additional, TC %t", len(reply.Answer), len(reply.Extra), reply.Truncated)
	}
}

func TestLimits(t *testing.T) {
	src := dnstest.SourceOf(dnstest.LargeCatalogOf(t, 1, 60))
	limited := dnstest.NewHandler(t, src, func(c *resolve.Config) { c.ARecordLimit, c.UDPAnswerLimit = 4, 2 })
	only := dnstest.NewHandler(t, src, func(c *resolve.Config) { c.ARecordLimit = 4 })
	for _, c := range []struct {
		h    *dns.Handler
		ask  dnstest.Case
		want int
	}{
		{limited, dnstest.Case{Ask: "s60.service.consul. A"}, 2},
		{limited, dnstest.Case{Ask: "s60.service.consul. SRV"}, 2},
		{limited, dnstest.Case{Ask: "s60.service.consul. A", EDNS: "4096"}, 4},
		{limited, dnstest.Case{Ask: "s60.service.consul. AAAA", TCP: true}, 4},
		{limited, dnstest.Case{Ask: "s60.service.consul. SRV", TCP: true}, 60},
		{only, dnstest.Case{Ask: "s60.service.consul. A"}, 4},
		{only, dnstest.Case{Ask: "s60.service.consul. ANY", TCP: true}, 8},
		{only, dnstest.Case{Ask: "s1.service.consul. A"}, 1},
	} {
		reply, _ := dnstest.Ask(t, c.h, c.ask)
		if len(reply.Answer) != c.want || reply.Truncated {
			t.Errorf("%+v: %d answers, TC %t; want %d of its own choice, no TC", c.ask, len(reply.Answer), reply.Truncated, c.want)
		}
	}
}

// TestWeightOfAnAddress checks that a shared address has the sum of its instances' weights.
func TestWeightOfAnAddress(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) { c.ARecordLimit = 1 })
	for range 30 {
		dnstest.Run(t, h, []dnstest.Case{{Ask: "heavy.service.consul. A", Answer: "heavy.service.consul. A 10.5.1.1"}})
	}
}

func TestTruncateOff(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.LargeCatalogOf(t, 1, 60)), func(c *resolve.Config) { c.EnableTruncate = false })
	reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "s60.service.consul. A"})
	if reply.Truncated || len(reply.Answer) != 29 {
		t.Errorf("%d answers, TC %t", len(reply.Answer), reply.Truncated)
	}
	reply, _ = dnstest.Ask(t, h, dnstest.Case{Ask: "n.node.consul. TXT"})
	if !reply.Truncated || len(reply.Answer) != 0 {
		t.Errorf("nothing fits, yet TC is %t with %d answers", reply.Truncated, len(reply.Answer))
	}
}

func TestLongMeta(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.LargeCatalogOf(t, 1, 60)), nil)
	reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "n.node.consul. TXT", EDNS: "1232"})
	if len(reply.Answer) != 1 {
		t.Fatalf("%d answers", len(reply.Answer))
	}
	if got := strings.Join(reply.Answer[0].(*mdns.TXT).Txt, ""); got != "long="+strings.Repeat("x", 700) {
		t.Errorf("text has %d octets", len(got))
	}
}

// TestUnfragmentedNetworks checks that clients in those networks get the size that they ask for, on both paths. Others
// get at most 1232 bytes.
func TestUnfragmentedNetworks(t *testing.T) {
	src := dnstest.LiveSource{State: dnstest.LargeCatalogOf(t, 60)}
	jumbo := func(c *resolve.Config) { c.UnfragmentedNetworks = []netip.Prefix{netip.MustParsePrefix("10.7.0.0/16")} }
	for _, c := range []struct {
		from   string
		size   uint16
		change func(*resolve.Config)
		whole  bool
	}{
		{"127.0.0.1", 8192, nil, true},
		{"::1", 8192, nil, true},
		{"127.0.0.1", 1232, nil, false},
		{"127.0.0.1", 0, nil, false},
		{"10.7.0.1", 8192, nil, false},
		{"10.7.0.1", 8192, jumbo, true},
		{"127.0.0.1", 8192, jumbo, false}, // the setting replaces the default
		{dnstest.PublicClient, 8192, jumbo, false},
	} {
		h, client := dnstest.NewHandler(t, src, c.change), netip.MustParseAddr(c.from)
		query := dnstest.PackQuery(t, "s60.service.consul.", mdns.TypeSRV, c.size)
		fast := make([]byte, mdns.MaxMsgSize)
		n, ok := h.NewCacheDriver(true, 1).Answer(fast, query, client)
		if !ok {
			t.Fatal("not from the cache")
		}
		for way, msg := range map[string][]byte{"cache": fast[:n], "slow path": exchange(&dnstest.Writer{From: client, OverUDP: true}, h, query)} {
			m := new(mdns.Msg)
			if err := m.Unpack(msg); err != nil {
				t.Fatal(err)
			}
			if whole := len(m.Answer) == 60 && len(m.Extra) == 2*60+1 && !m.Truncated; whole != c.whole || !whole && len(msg) > 1232 {
				t.Errorf("%+v, %s: %d answers and %d additional in %d octets, TC %t", c, way, len(m.Answer), len(m.Extra), len(msg), m.Truncated)
			}
		}
	}
}

// TestLargeHits checks that an oversized reply allocates nothing and does not affect other clients' replies.
func TestLargeHits(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.LiveSource{State: dnstest.LargeCatalogOf(t, 60)}, nil)
	cache, out := h.NewCacheDriver(true, 1), make([]byte, mdns.MaxMsgSize)
	for _, size := range []uint16{8192, 1232} {
		query := dnstest.PackQuery(t, "s60.service.consul.", mdns.TypeSRV, size)
		cache.Answer(out, query, dnstest.Localhost)
		if n := testing.AllocsPerRun(100, func() { cache.Answer(out, query, dnstest.Localhost) }); n > 0 {
			t.Errorf("size %d: %v allocations", size, n)
		}
	}
}

// TestClientsKeepTheirRecords checks that a client gets the same subset from the cache and from the slow path, and that
// other clients get others.
func TestClientsKeepTheirRecords(t *testing.T) {
	synctest.Test(t, testClientsKeepTheirRecords)
}

// testClientsKeepTheirRecords runs in virtual time, so that the clients' seeds do not change.
func testClientsKeepTheirRecords(t *testing.T) {
	src := dnstest.LiveSource{State: dnstest.LargeCatalogOf(t, 60)}
	for _, c := range []struct {
		ask     string
		size    uint16
		aLimit  int
		records int // 0: as many as fit
	}{
		{"s60.service.consul. SRV", 1232, 0, 0},
		{"s60.service.consul. AAAA", 1232, 0, 0},
		{"s60.service.consul. A", 0, 0, 0},
		{"s60.service.consul. A", 1232, 5, 5},
		{"s60.service.consul. A", 1232, 20, 20},
	} {
		h := dnstest.NewHandler(t, src, func(cfg *resolve.Config) { cfg.ARecordLimit = c.aLimit })
		cache, choices := h.NewCacheDriver(true, 1), map[string]bool{}
		for client := range 10 {
			from := netip.AddrFrom4([4]byte{10, 0, 0, byte(client)})
			m := new(mdns.Msg)
			dnstest.Question(t, m, c.ask)
			if c.size > 0 {
				m.SetEdns0(c.size, false)
			}
			query, err := m.Pack()
			if err != nil {
				t.Fatal(err)
			}
			first, orders := "", map[string]bool{}
			for i := range 12 {
				msg := make([]byte, 1232)
				if n, ok := cache.Answer(msg, query, from); i%3 > 0 && ok {
					msg = msg[:n]
				} else {
					msg = exchange(&dnstest.Writer{From: from, OverUDP: true}, h, query)
				}
				if err := m.Unpack(msg); err != nil {
					t.Fatal(err)
				}
				var records []string
				for _, rr := range m.Answer {
					records = append(records, rr.String())
				}
				orders[strings.Join(records, "\n")] = true
				slices.Sort(records)
				got := strings.Join(records, "\n")
				if first == "" {
					first = got
				}
				if got != first || len(records) == 60 || c.records > 0 && len(records) != c.records {
					t.Fatalf("%+v: %d records for %s:\n%s\nfirst\n%s", c, len(records), from, got, first)
				}
			}
			if len(orders) < 2 {
				t.Errorf("%+v: always in one order", c)
			}
			choices[first] = true
		}
		if len(choices) < 5 {
			t.Errorf("%+v: %d choices for 10 clients", c, len(choices))
		}
	}
}

// TestDrawnLimits counts the addresses that one client sees in 300 replies, on both paths.
func TestDrawnLimits(t *testing.T) {
	rows := dnstest.Catalog(t, "node n1 10.0.0.1")
	dnstest.Apply(t, rows, &command.SetLevel{Level: catalog.Level})
	for name, limit := range map[string]int{"plain": 0, "one": 1, "two": 2} {
		for i := range 10 {
			dnstest.Apply(t, rows, &command.Register{Node: *rows.Snapshot().Node("n1"), Instance: &catalog.Instance{
				ID: fmt.Sprint(name, i), Name: name, Address: fmt.Sprint("10.1.0.", i), Weights: catalog.DefaultWeights,
				DNS: &catalog.InstanceDNS{AddressLimit: limit * (i % 3)}, // the lowest limit counts
			}})
		}
	}
	for _, c := range []struct {
		name, service    string
		aLimit, udpLimit int
		edns             bool
		each, seen       int
	}{
		{"no limit", "plain", 0, 0, false, 10, 10},
		{"udp_answer_limit", "plain", 0, 3, false, 3, 10},
		{"udp_answer_limit with EDNS", "plain", 0, 3, true, 10, 10},
		{"a_record_limit is stable", "plain", 4, 3, true, 4, 4},
		{"the service's limit", "one", 0, 0, true, 1, 10},
		{"the service's limit of two", "two", 4, 0, true, 2, 10},
	} {
		synctest.Test(t, func(t *testing.T) { // the clock stands still, so a stable selection stays
			h := dnstest.NewHandler(t, dnstest.SourceOf(rows), func(cfg *resolve.Config) { cfg.ARecordLimit, cfg.UDPAnswerLimit = c.aLimit, c.udpLimit })
			m := new(mdns.Msg).SetQuestion(c.service+".service.consul.", mdns.TypeA)
			if c.edns {
				m.SetEdns0(1232, false)
			}
			query, _ := m.Pack()
			cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
			for path, exchange := range map[string]func() []byte{
				"slow path": func() []byte { return dnstest.Exchange(h, query, true) },
				"cache":     func() []byte { n, _ := cache.Answer(out, query, dnstest.Localhost); return out[:n] },
			} {
				seen := map[string]bool{}
				for range 300 { // an address is missed by chance: under 10^-12
					if err := m.Unpack(exchange()); err != nil || len(m.Answer) != c.each || m.Truncated {
						t.Fatalf("%s, %s: %v\n%s", c.name, path, err, m)
					}
					for _, rr := range m.Answer {
						seen[rr.String()] = true
					}
				}
				if len(seen) != c.seen {
					t.Errorf("%s, %s: %d addresses, want %d", c.name, path, len(seen), c.seen)
				}
			}
		})
	}
}
