package probes

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/dnstest"
)

// zone answers a query from a few fixed records.
func zone(t *testing.T, packet []byte) *dns.Msg {
	m := &dns.Msg{Compress: true}
	if err := m.Unpack(packet); err != nil || len(m.Question) != 1 || !m.RecursionDesired {
		t.Errorf("the query is %v, error %v", m, err)
		return m
	}
	q := m.Question[0]
	records, known := map[string][]string{
		"web.example. A":      {"CNAME Host.Example.", "A 10.0.0.1", "A 10.0.0.2"},
		"web.example. AAAA":   {"AAAA fd00::1"},
		"web.example. CNAME":  {"CNAME Host.Example."},
		"web.example. MX":     {"MX 10 Host.Example."},
		"web.example. NS":     {"NS Host.Example."},
		"web.example. PTR":    {"PTR Host.Example."},
		"web.example. SRV":    {"SRV 1 2 80 Host.Example."},
		"web.example. SOA":    {"SOA Host.Example. Host.Example. 1 2 3 4 5"},
		"web.example. TXT":    {`TXT "v=1 " "all"`},
		"odd.example. TXT":    {`TXT "\"a\" \\1 \195\169"`},
		`a\ \\b.example. PTR`: {`PTR My\ Printer\@\195\169.example.`},
		"empty.example. A":    {},
	}[q.Name+" "+dns.TypeToString[q.Qtype]]
	m.Response = true
	for _, text := range records {
		rr, err := dns.NewRR(q.Name + " 0 IN " + text)
		if err != nil {
			t.Error(err)
			continue
		}
		m.Answer = append(m.Answer, rr)
	}
	if q.Name == "no.example." {
		m.Rcode = dns.RcodeNameError
	} else if !known {
		m.Rcode, m.Question = dns.RcodeFormatError, nil
	}
	return m
}

func packed(t *testing.T, m *dns.Msg) []byte {
	t.Helper()
	packet, err := m.Pack()
	if err != nil {
		t.Error(err)
	}
	return packet
}

func TestDNS(t *testing.T) {
	at := serveUDP(t, func(p []byte) []byte { return packed(t, zone(t, p)) })
	ask := func(name, kind, rcode string, records ...string) catalog.CheckDefinition {
		return catalog.CheckDefinition{DNS: at, DNSName: name, DNSType: kind, DNSRcode: rcode, DNSRecords: records}
	}
	for _, c := range []struct {
		def    catalog.CheckDefinition
		status catalog.Status
		want   string // end of the output
	}{
		{ask("web.example", "", ""), catalog.Passing, "DNS web.example. A at " + at + ": NOERROR 10.0.0.1, 10.0.0.2"},
		{ask("web.example.", "a", "noerror", "10.0.0.2"), catalog.Passing, "10.0.0.2"},
		{ask("web.example", "", "", "10.0.0.1", "10.0.0.3"), catalog.Critical, `NOERROR 10.0.0.1, 10.0.0.2; expected "10.0.0.3"`},
		{ask("web.example", "AAAA", "", "FD00::1"), catalog.Passing, "NOERROR fd00::1"},
		{ask("web.example", "AAAA", "", "fd00:0:0::0001"), catalog.Passing, "NOERROR fd00::1"},
		{ask("web.example", "CNAME", "", "host.example"), catalog.Passing, "Host.Example."},
		{ask("web.example", "MX", "", "10 host.example."), catalog.Passing, "10 Host.Example."},
		{ask("web.example", "NS", "", "host.example."), catalog.Passing, "Host.Example."},
		{ask("web.example", "PTR", "", "host.example."), catalog.Passing, "Host.Example."},
		{ask("web.example", "SRV", "", "1 2 80 host.example"), catalog.Passing, "1 2 80 Host.Example."},
		{ask("web.example", "SOA", "", "host.example. host.example. 1 2 3 4 5"), catalog.Passing, "1 2 3 4 5"},
		{ask("web.example", "TXT", "", "v=1 all"), catalog.Passing, "v=1 all"},
		{ask("odd.example", "TXT", "", `"a" \1 é`), catalog.Passing, `NOERROR "a" \1 é`},
		{ask(`a \b.example`, "PTR", "", "my printer@é.example"), catalog.Passing, `DNS a \b.example. PTR at ` + at + ": NOERROR My Printer@é.example."},
		{ask("empty.example", "", ""), catalog.Critical, "NOERROR; no record of the type"},
		{ask("empty.example", "", "NOERROR"), catalog.Passing, "NOERROR"},
		{ask("no.example", "", ""), catalog.Critical, "NXDOMAIN; expected NOERROR"},
		{ask("no.example", "", "NXDOMAIN"), catalog.Passing, "NXDOMAIN"},
		{ask("web.example", "", "NXDOMAIN"), catalog.Critical, "expected NXDOMAIN"},
		{ask("other.example", "", ""), catalog.Critical, "FORMERR; expected NOERROR"}, // without a question
	} {
		t.Run(c.def.DNSName+" "+c.def.DNSType+" "+c.def.DNSRcode, func(t *testing.T) {
			res := runProbe(t, openDNS, c.def, longTimeout)
			if res.Status != c.status || !strings.HasSuffix(res.Output, c.want) {
				t.Errorf("got %s %q, want %s, ending in %q", res.Status, res.Output, c.status, c.want)
			}
		})
	}
}

func TestDNSFaultyServers(t *testing.T) {
	changed := func(change func(*dns.Msg)) string {
		return serveUDP(t, func(p []byte) []byte {
			m := zone(t, p)
			change(m)
			return packed(t, m)
		})
	}
	for _, c := range []struct {
		name, at string
		timeout  time.Duration
		want     string
	}{
		{"nobody", closedUDPAddr(t), longTimeout, "refused"},
		{"silent", serveUDP(t, silent), shortTimeout, "no answer within 50ms"},
		{"answers another query", changed(func(m *dns.Msg) { m.Id++ }), shortTimeout, "no answer within 50ms"},
		{"answers another question", changed(func(m *dns.Msg) { m.Question[0].Name = "x." }), shortTimeout, "no answer"},
		{"sends the query back", serveUDP(t, func(p []byte) []byte { return p }), shortTimeout, "no answer within 50ms"},
		{"half a message", serveUDP(t, func(p []byte) []byte { return packed(t, zone(t, p))[:30] }), longTimeout, "no DNS message"},
		{"ends after a record", serveUDP(t, func(p []byte) []byte {
			const lastRecord = 16 // bytes of an A record with a compressed name
			full := packed(t, zone(t, p))
			return full[:len(full)-lastRecord]
		}), longTimeout, "no DNS message"},
		{"record without data", changed(func(m *dns.Msg) { m.Answer[1].(*dns.A).A = nil }), longTimeout, "no DNS message"},
		{"a byte", serveUDP(t, func([]byte) []byte { return []byte{1} }), shortTimeout, "no answer"},
		{"truncates and refuses TCP", changed(func(m *dns.Msg) { m.Truncated = true }), longTimeout, "refused"},
	} {
		t.Run(c.name, func(t *testing.T) {
			res := runProbe(t, openDNS, catalog.CheckDefinition{DNS: c.at, DNSName: "web.example"}, c.timeout)
			if res.Status != catalog.Critical || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want critical, saying %q", res.Status, res.Output, c.want)
			}
		})
	}
}

// TestDNSOverTCP uses a server that truncates every UDP reply and answers over TCP on the same port.
func TestDNSOverTCP(t *testing.T) {
	for _, c := range []struct {
		name   string
		frame  func(full []byte) []byte
		status catalog.Status
		want   string
	}{
		{"in full", func(p []byte) []byte { return append(binary.BigEndian.AppendUint16(nil, uint16(len(p))), p...) }, catalog.Passing, "10.0.0.2"},
		{"broken off", func(p []byte) []byte { return append(binary.BigEndian.AppendUint16(nil, uint16(len(p))), p[:20]...) }, catalog.Critical, "EOF"},
		{"nothing", func([]byte) []byte { return nil }, catalog.Critical, "EOF"},
		{"another query's answer", func(p []byte) []byte {
			return append(binary.BigEndian.AppendUint16(nil, uint16(len(p))), append([]byte{^p[0]}, p[1:]...)...)
		}, catalog.Critical, "EOF"},
		{"as much noise as fits", func(p []byte) []byte {
			return append(append([]byte{0xff, 0xff}, p[:2]...), bytes.Repeat([]byte{0xff}, 0xffff-2)...)
		}, catalog.Critical, "no DNS message"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, udp := dnstest.Listen(t)
			at := serveUDPOn(t, udp, func(p []byte) []byte {
				m := zone(t, p)
				m.Truncated, m.Answer = true, nil
				return packed(t, m)
			})

			done := make(chan struct{})
			go func() {
				defer close(done)
				conn, err := l.Accept()
				if err != nil {
					return
				}
				defer conn.Close()
				var size [2]byte
				io.ReadFull(conn, size[:])
				query := make([]byte, binary.BigEndian.Uint16(size[:]))
				io.ReadFull(conn, query)
				conn.Write(c.frame(packed(t, zone(t, query))))
			}()
			res := runProbe(t, openDNS, catalog.CheckDefinition{DNS: at, DNSName: "web.example"}, longTimeout)
			l.Close()
			<-done
			if res.Status != c.status || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, c.status, c.want)
			}
		})
	}
}

func TestDNSOversizedReply(t *testing.T) {
	at := serveUDP(t, func(p []byte) []byte {
		m := zone(t, p)
		for range 1000 {
			m.Answer = append(m.Answer, m.Answer[1])
		}
		return packed(t, m)
	})
	res := runProbe(t, openDNS, catalog.CheckDefinition{DNS: at, DNSName: "web.example"}, longTimeout)
	if res.Status != catalog.Critical || !strings.Contains(res.Output, "no DNS message") {
		t.Errorf("got %s %q", res.Status, res.Output)
	}
}
