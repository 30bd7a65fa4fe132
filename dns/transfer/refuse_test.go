package transfer_test

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/command"
	"muster/catalog/pkg/testwait"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// TestOddQuestions checks queries that are refused for every client.
func TestOddQuestions(t *testing.T) {
	r := start(t, func(c *resolve.Config) { c.Transfer.Networks = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} })
	chaos := new(mdns.Msg).SetAxfr("consul.")
	chaos.Question[0].Qclass = mdns.ClassCHAOS
	malformed := new(mdns.Msg).SetAxfr("consul.")
	malformed.Extra = []mdns.RR{&mdns.ANY{Hdr: mdns.RR_Header{Name: "copy.", Rrtype: mdns.TypeTSIG, Class: mdns.ClassANY}}}
	for _, tt := range []struct {
		name  string
		query *mdns.Msg
		want  int
	}{{"another class", chaos, mdns.RcodeNotAuth}, {"a signature without data", malformed, mdns.RcodeFormatError}} {
		c, err := mdns.DialTimeout("tcp", r.addr, 10*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		_ = c.SetDeadline(time.Now().Add(testwait.Timeout))
		wire, err := tt.query.Pack()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Write(wire); err != nil {
			t.Fatal(err)
		}
		if reply, err := c.ReadMsg(); err != nil || reply.Rcode != tt.want {
			t.Errorf("%s: %v, %v", tt.name, reply, err)
		}
		_ = c.Close()
	}
}

// TestForgedSerial checks that a serial in an unsigned UDP query does not raise ours.
func TestForgedSerial(t *testing.T) {
	loopback := netip.MustParseAddr("127.0.0.1")
	r := start(t, func(c *resolve.Config) {
		c.Transfer.Networks, c.Transfer.Secondaries = []netip.Prefix{netip.PrefixFrom(loopback, 32)}, []string{"127.0.0.1:1"}
	})
	ask := func(has uint32, udp bool) {
		t.Helper()
		wire, err := new(mdns.Msg).SetIxfr("consul.", has, "a.", "b.").Pack()
		if err != nil {
			t.Fatal(err)
		}
		r.server.Transfer(t.Context(), &dnstest.Writer{From: loopback, OverUDP: udp}, wire, nil)
	}
	ask(1_000_000, true)
	ask(5000, false)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { r.server.Run(ctx); close(ended) }()
	defer func() { cancel(); <-ended }()
	testwait.Until(t, "the serial to be raised", func() bool { return r.serial() > 5000 })
	if got := r.serial(); got != 5001 {
		t.Errorf("the serial is %d, want 5001", got)
	}
}

// TestRefusalIsLoggedOnce checks that each reason is logged once, however many clients ask.
func TestRefusalIsLoggedOnce(t *testing.T) {
	r := start(t, nil)
	var said strings.Builder
	r.server.Logger = slog.New(slog.NewTextHandler(&said, nil))
	wire, err := new(mdns.Msg).SetAxfr("consul.").Pack()
	if err != nil {
		t.Fatal(err)
	}
	key := r.state.Snapshot().TSIGKey("copy")
	for _, change := range []func(*resolve.Config){func(c *resolve.Config) { c.NodeTTL = time.Minute }, func(c *resolve.Config) { c.OnlyPassing = !c.OnlyPassing }} {
		other := r.cfg
		change(&other)
		r.apply(&command.SetZone{Settings: other.ZoneSettings()})
		for range 3 {
			r.server.Transfer(t.Context(), &dnstest.Writer{}, wire, key)
		}
	}
	if n := strings.Count(said.String(), "no zone transfers"); n != 2 {
		t.Errorf("said %d times:\n%s", n, &said)
	}
}
