package dns_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/dns/dnstest"
)

// Clients can invent some names that have an answer. Those must not take the room of the catalog's own names, and their
// memory comes back.
func TestInventedNamesStayApart(t *testing.T) {
	stranger := netip.MustParseAddr("192.0.2.9") // gets no recursion
	tags := func(i int) string {
		return strings.NewReplacer("0", "blue.", "1", "v1.").Replace(fmt.Sprintf("%08b", i))
	}
	for _, c := range []struct {
		kind     string
		name     func(i int) string
		qtype    func(i int) uint16 // nil means A
		invented bool
	}{
		{kind: "a template for one service", invented: true, name: func(i int) string { return fmt.Sprint("any-", i, ".query.consul.") }},
		{kind: "the protocol of a query", invented: true, name: func(i int) string { return fmt.Sprint("_web._p", i, ".query.consul.") }},
		{kind: "repeated tags", invented: true, name: func(i int) string { return tags(i) + "web.service.consul." }},
		{
			kind: "any type of an alias", invented: true,
			name: func(int) string { return "hosted.service.consul." }, qtype: func(i int) uint16 { return uint16(1000 + i) },
		},
		{kind: "a template that names the service", name: func(int) string { return "web.query.consul." }},
		{kind: "the same with a protocol", name: func(int) string { return "_web._tcp.query.consul." }},
		{kind: "two tags", name: func(int) string { return "v1.blue.web.service.consul." }},
	} {
		t.Run(c.kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rows, src := newEstate(t)
				dnstest.Apply(t, rows, wildcardQuery("any-", catalog.ServiceQuery{Service: "web"}))
				a := newAgent(t, src, nil)

				for i := range 100 {
					qtype := mdns.TypeA
					if c.qtype != nil {
						qtype = c.qtype(i)
					}
					query := dnstest.PackQuery(t, c.name(i), qtype, 1232)
					reply, fast := a.serve(query, stranger)
					if m := unpack(t, reply); !fast || len(m.Answer) == 0 {
						t.Fatalf("fast path: %v\n%s", fast, m)
					}
				}

				stored, _ := a.cache.Stored()
				if apart := a.cache.InventedBytes() > 0; apart != c.invented || apart == (stored > 0) {
					t.Errorf("the main table has %d responses, and the small one %d bytes", stored, a.cache.InventedBytes())
				}

				time.Sleep(time.Minute)
				synctest.Wait()
				if left := a.cache.InventedBytes(); left > 0 {
					t.Errorf("%d bytes are left after a minute without queries", left)
				}
			})
		})
	}
}

func TestInventedNamesHaveALimit(t *testing.T) {
	rows, src := newEstate(t)
	dnstest.Apply(t, rows, wildcardQuery("any-", catalog.ServiceQuery{Service: "web"}))
	a := newAgent(t, src, nil)
	a.cache = a.NewCacheDriver(true, 16)

	for i := range 2000 {
		a.serve(dnstest.PackQuery(t, fmt.Sprint("any-", i, ".query.consul."), mdns.TypeA, 0), dnstest.Localhost)
	}

	const limit = 512 << 10
	if got := a.cache.InventedBytes(); got > limit || got < limit/2 {
		t.Errorf("one of 16 workers has %d bytes, want nearly %d", got, limit)
	}
}

func wildcardQuery(prefix string, of catalog.ServiceQuery) command.Command {
	return &command.SetPreparedQuery{Checked: true, Query: catalog.PreparedQuery{
		ID: "00000000-0000-4000-8000-0000000000aa", Name: prefix, Template: &catalog.QueryTemplate{}, Service: of,
	}}
}
