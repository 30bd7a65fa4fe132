package dns_test

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/metrics"
)

func TestShed(t *testing.T) {
	src := dnstest.SourceOf(dnstest.Catalog(t, dnstest.SmallWorld))
	query := dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 1232)
	synctest.Test(t, func(t *testing.T) {
		h := dnstest.NewHandler(t, src, func(c *resolve.Config) { c.RateLimitErrors, c.RateLimitSlip = 1, 0 })
		near := &dnstest.Writer{From: dnstest.Localhost, OverUDP: true}
		far := &dnstest.Writer{From: netip.MustParseAddr(dnstest.PublicClient), OverUDP: true}
		for range 100 {
			h.Shed(near, query, metrics.ShedFull)
			h.Shed(far, query, metrics.ShedFull)
		}
		if len(near.Replies) != 100 || len(far.Replies) > 10 {
			t.Fatalf("%d replies on loopback, %d under the rate limit", len(near.Replies), len(far.Replies))
		}
		m := new(mdns.Msg)
		err := m.Unpack(near.Replies[0])
		if err != nil || m.Rcode != mdns.RcodeServerFailure || !strings.Contains(dnstest.EDE(m), "overloaded") {
			t.Errorf("%v: %s", err, m)
		}
	})
}

func TestLimitBuilding(t *testing.T) {
	src := dnstest.SourceOf(dnstest.Catalog(t, dnstest.SmallWorld))
	synctest.Test(t, func(t *testing.T) {
		c := dnstest.NewHandler(t, src, nil).NewCache(true, 1)
		c.LimitBuilding(2 * time.Millisecond)
		for _, batch := range []struct{ asked, answered string }{
			{"web db plain web", "web db web"},
			{"web db web plain", "web db web plain"},
		} {
			var answered []string
			c.Begin()
			for name := range strings.FieldsSeq(batch.asked) {
				msg := make([]byte, 1232)
				n := copy(msg, dnstest.PackQuery(t, name+".service.consul.", mdns.TypeA, 0))
				if _, ok := c.Answer(msg, n, dnstest.Localhost); ok {
					answered = append(answered, name)
				}
				time.Sleep(time.Millisecond) // virtual time that each query takes
			}
			c.End()
			if got := strings.Join(answered, " "); got != batch.answered {
				t.Errorf("of %q the worker answers %q, want %q", batch.asked, got, batch.answered)
			}
		}
	})
}
