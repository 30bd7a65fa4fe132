package dns_test

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// FuzzMessage checks that no message causes a panic, which would show as SERVFAIL. Only responses and fragments of a
// header get no reply. Replies must unpack, keep the ID and opcode, and fit the client's size.
func FuzzMessage(f *testing.F) {
	h := dnstest.NewHandler(f, dnstest.SourceOf(dnstest.Catalog(f, dnstest.World)), func(c *resolve.Config) { c.EnableChaos, c.NSID = true, "x" })
	for _, ask := range []string{"web.service.consul. SRV", "consul. SOA", "n1.node.consul. ANY", "11.0.0.10.in-addr.arpa. PTR",
		"loop-a.service.consul. A", "version.bind. TXT CH"} {
		m := new(mdns.Msg)
		dnstest.Question(f, m, ask)
		plain, err := m.Pack()
		if err != nil {
			f.Fatal(err)
		}
		m.SetEdns0(4096, true)
		withOPT, err := m.Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(plain, true)
		f.Add(withOPT, false)
	}
	for i, c := range matrix() {
		f.Add(c.message(f, uint16(i)), i%2 == 0)
	}
	cache, out := h.NewCacheDriver(true, 1), make([]byte, 4096)
	f.Fuzz(func(t *testing.T, query []byte, udp bool) {
		if err := checkReply(query, dnstest.Exchange(h, query, udp), udp); err != nil {
			t.Fatal(err)
		}
		if n, ok := cache.Answer(out, query, netip.MustParseAddr("127.0.0.1")); ok {
			if err := checkReply(query, out[:n], true); err != nil {
				t.Fatalf("fast path: %v", err)
			}
		}
	})
}

// checkReply checks the properties that every reply must have.
func checkReply(query, reply []byte, udp bool) error {
	if silent := len(query) < 12 || query[2]&0x80 != 0; silent != (reply == nil) {
		return fmt.Errorf("reply to %x: %x", query, reply)
	} else if silent {
		return nil
	}
	m := new(mdns.Msg)
	if err := m.Unpack(reply); err != nil {
		return fmt.Errorf("reply to %x is %x: %v", query, reply, err)
	}
	switch {
	case m.Id != binary.BigEndian.Uint16(query) || m.Opcode != int(query[2]>>3&0xf) || !m.Response:
		return fmt.Errorf("reply to %x begins %x", query, reply[:12])
	case udp && len(reply) > 1232:
		return fmt.Errorf("%d octets over UDP to %x", len(reply), query)
	case m.Rcode == mdns.RcodeServerFailure:
		return fmt.Errorf("a local question failed, %x: %s", query, m)
	}
	return nil
}
