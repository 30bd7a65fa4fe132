package dns_test

import (
	"net"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns"
	"muster/dns/dnstest"
)

// TestAllAddresses: "::" is asked over IPv4 and IPv6, and the reply leaves from the address that was asked.
func TestAllAddresses(t *testing.T) {
	if !hasIPv6() {
		t.Skip("this host has no IPv6")
	}
	s, _ := startServer(t, sourceOf(dnstest.Catalog(t, world)), func(c *dns.Config) { c.Addrs = []string{"[::]:0"} })
	if len(s.Addrs()) != 1 {
		t.Fatalf("bound to %v", s.Addrs())
	}
	for _, host := range []string{"127.0.0.1", "127.0.0.3", "::1"} {
		to := net.JoinHostPort(host, port(s.Addrs()[0]))
		for _, network := range []string{"udp", "tcp"} {
			if got := answerIPs(lookup(t, network, to, "web.service.consul.", mdns.TypeA)); got != "10.1.0.1 10.1.0.2" {
				t.Errorf("%s %s: %s", network, to, got)
			}
		}
	}
	if second, err := dns.New(configOn(s.Addrs()[0].String()), sourceOf(dnstest.Catalog(t, world)), dns.ServerDeps{Deps: newDeps()}); err == nil {
		_ = second.Close()
		t.Error("the port can be taken twice")
	}
}

// TestAllAddressesBesideStub: where another server has the port on an IPv4 address, "::" is answered over IPv6.
func TestAllAddressesBesideStub(t *testing.T) {
	if !hasIPv6() {
		t.Skip("this host has no IPv6")
	}
	stub, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer stub.Close()
	_, port, _ := net.SplitHostPort(stub.Addr().String())
	startServer(t, sourceOf(dnstest.Catalog(t, world)), func(c *dns.Config) { c.Addrs = []string{"[::]:" + port} })
	if got := answerIPs(lookup(t, "udp", "[::1]:"+port, "web.service.consul.", mdns.TypeA)); got != "10.1.0.1 10.1.0.2" {
		t.Error(got)
	}
}

func configOn(addr string) dns.Config {
	c := dns.DefaultConfig()
	c.Addrs = []string{addr}
	return c
}

// TestRecursorInZone: a recursor's address may have a zone, and a port behind it.
func TestRecursorInZone(t *testing.T) {
	if _, err := net.InterfaceByName("lo"); err != nil || !hasIPv6() {
		t.Skip("this host has no IPv6, or no interface lo")
	}
	src := sourceOf(dnstest.Catalog(t, world))
	up, _ := startServer(t, src, func(c *dns.Config) { c.Addrs, c.Domain = []string{"[::1]:0"}, "up.example" })
	h := forwarder(t, src, withRecursors("[::1%lo]:"+port(up.Addrs()[0])))
	dnstest.Run(t, h, []dnstest.Case{{Ask: "n2.node.up.example. A", With: "rd", Answer: "n2.node.up.example. A 10.0.0.12", Flags: "rd ra"}})
}
