package dns_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	mdns "github.com/miekg/dns"

	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// TestClientsKeepTheirRecords checks that a client gets the same subset from the cache and from the slow path, and that
// other clients get others.
func TestClientsKeepTheirRecords(t *testing.T) {
	synctest.Test(t, testClientsKeepTheirRecords)
}

// testClientsKeepTheirRecords runs in virtual time, so that the clients' seeds do not change.
func testClientsKeepTheirRecords(t *testing.T) {
	src := dnstest.LiveSource{dnstest.LargeCatalogOf(t, 60)}
	for _, c := range []struct {
		ask           string
		size          uint16
		aLimit, limit int
		records       int // 0: as many as fit
	}{
		{"s60.service.consul. SRV", 1232, 0, 0, 0},
		{"s60.service.consul. AAAA", 1232, 0, 0, 0},
		{"s60.service.consul. A", 0, 0, 0, 0},
		{"s60.service.consul. SRV", 0, 0, 3, 3},
		{"s60.service.consul. A", 1232, 5, 0, 5},
		{"s60.service.consul. A", 1232, 20, 0, 20},
	} {
		h := dnstest.NewHandler(t, src, func(cfg *resolve.Config) { cfg.ARecordLimit, cfg.UDPAnswerLimit = c.aLimit, c.limit })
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
