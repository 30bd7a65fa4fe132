package dns_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// TestSimpleQuery checks which queries the fast path accepts.
func TestSimpleQuery(t *testing.T) {
	pack := func(ask string, change func(*mdns.Msg)) []byte { return dnstest.PackQueryWith(t, ask, change) }
	base := pack("web.service.consul. A", nil)
	with := func(at int, b byte) []byte { c := append([]byte(nil), base...); c[at] = b; return c }
	for name, c := range map[string]struct {
		wire []byte
		want bool
	}{
		"plain":           {base, true},
		"root":            {pack(". NS", nil), true},
		"edns":            {pack("web.service.consul. A", func(m *mdns.Msg) { m.SetEdns0(4096, true) }), true},
		"odd header bits": {with(3, 0x70), true},
		"response":        {with(2, 0x80), false},
		"opcode":          {with(2, 0x08), false},
		"code":            {with(3, 0x01), false},
		"no question":     {with(5, 0), false},
		"an answer":       {with(7, 1), false},
		"authority":       {with(9, 1), false},
		"record missing":  {with(11, 1), false},
		"two records":     {with(11, 2), false},
		"class":           {pack("version.bind. TXT CH", nil), false},
		"label too long":  {with(12, 64), false},
		"compressed":      {with(12, 0xc0), false},
		"label past end":  {with(12, 60), false},
		"cut":             {base[:len(base)-1], false},
		"header alone":    {base[:12], false},
		"behind the end":  {append(with(0, 1), 0), false},
		"nsid":            {pack("web.service.consul. A", dnstest.WithNSID), true},
		"edns version":    {pack("web.service.consul. A", func(m *mdns.Msg) { m.SetEdns0(4096, true).IsEdns0().SetVersion(1) }), false},
		"owner of OPT":    {pack("web.service.consul. A", func(m *mdns.Msg) { m.SetEdns0(4096, true).Extra[0].Header().Name = "x." }), false},
		"other additional": {pack("web.service.consul. A", func(m *mdns.Msg) {
			m.Extra = []mdns.RR{&mdns.A{Hdr: mdns.RR_Header{Name: ".", Rrtype: mdns.TypeA, Class: mdns.ClassINET}}}
		}), false},
	} {
		if got := dns.IsSimpleQuery(c.wire); got != c.want {
			t.Errorf("%s: plain is %t", name, got)
		}
	}
}

// FuzzSimpleQuery checks that the slow path accepts every simple query, and gives the same reply as the cache.
func FuzzSimpleQuery(f *testing.F) {
	state := dnstest.Catalog(f, "node n1 10.0.0.1\nservice n1 web addr=10.1.0.1 port=80\n")
	h := dnstest.NewHandler(f, dnstest.LiveSource{State: state}, nil)
	cache := h.NewCacheDriver(true, 1)
	for _, ask := range []string{"web.service.consul. A", "WEB.service.consul. SRV", "consul. SOA", "none.node.consul. A"} {
		f.Add(dnstest.PackQueryWith(f, ask, nil))
		f.Add(dnstest.PackQueryWith(f, ask, func(m *mdns.Msg) { m.SetEdns0(600, true) }))
		f.Add(dnstest.PackQueryWith(f, ask, dnstest.WithNSID))
	}
	f.Fuzz(func(t *testing.T, query []byte) {
		if len(query) > 1232 || dns.IsSimpleQuery(query) && !dns.ReadQuery(query) {
			if len(query) <= 1232 {
				t.Fatalf("%x is plain, but the slow path cannot read it", query)
			}
			return
		}
		out := make([]byte, 1232)
		n, ok := cache.Answer(out, query, dnstest.Localhost)
		if !ok {
			return
		}
		if want := dnstest.Exchange(h, query, true); !catalog.EqualFold(string(out[:n]), string(want)) {
			t.Fatalf("to %x cache says\n%x\nslow path\n%x", query, out[:n], want)
		}
	})
}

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

// TestMutations mutates valid messages and checks the properties of FuzzMessage on both paths. MUSTER_DNS_MUTATIONS
// sets the number of messages, and MUSTER_DNS_SEED the seed.
func TestMutations(t *testing.T) {
	dnstest.Slow(t)
	report := struct {
		Seed, Messages, Fast, Replies, NoError, Refused, Unreadable int
		Verdict                                                     string
	}{Seed: setting(t, "MUSTER_DNS_SEED", 1), Messages: setting(t, "MUSTER_DNS_MUTATIONS", 50_000), Verdict: "failed"}
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) {
		c.EnableChaos, c.NSID, c.Version = true, "srv1", "1"
		c.ReverseNetworks, c.ServiceMetaTXT = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, []string{"*"}
	})
	seeds, loopback := goodMessages(t), netip.MustParseAddr("127.0.0.1")
	var mu sync.Mutex
	var workers sync.WaitGroup
	const workerCount = 4 // fixed, so that a seed gives the same messages on every machine
	for w := range workerCount {
		workers.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(report.Seed), uint64(w)))
			codes, fast := map[int]int{}, 0
			cache, out := h.NewCacheDriver(true, 1), make([]byte, 4096)
			for i := w; i < report.Messages && !t.Failed(); i += workerCount {
				udp := rng.IntN(2) == 0
				query := mutate(rng, seeds)
				reply := dnstest.Exchange(h, query, udp)
				if err := checkReply(query, reply, udp); err != nil {
					t.Error(err)
					return
				}
				if n, ok := cache.Answer(out, query, loopback); udp && ok {
					fast++
					if err := checkReply(query, out[:n], true); err != nil || !bytes.Equal(out[2:12], reply[2:12]) {
						t.Errorf("fast %x, slow %x (%v)", out[:n], reply, err)
						return
					}
				}
				if reply != nil {
					codes[int(reply[3]&0xf)]++
				}
			}
			mu.Lock()
			defer mu.Unlock()
			report.Fast += fast
			for code, n := range codes {
				report.Replies += n
				switch code {
				case mdns.RcodeSuccess, mdns.RcodeNameError:
					report.NoError += n
				case mdns.RcodeRefused:
					report.Refused += n
				case mdns.RcodeFormatError, mdns.RcodeNotImplemented:
					report.Unreadable += n
				}
			}
		})
	}
	workers.Wait()
	if report.NoError < report.Messages/10 || report.Fast < report.Messages/20 || report.Unreadable < report.Messages/20 {
		t.Error("the mutations are too mild or too wild to mean anything")
	}
	if !t.Failed() {
		report.Verdict = "passed"
	}
	line, err := json.Marshal(report)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s", line)
}

func setting(t *testing.T, name string, otherwise int) int {
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// goodMessages returns the valid messages of the matrix, and a query for every form of name and type.
func goodMessages(t *testing.T) (out [][]byte) {
	for i, c := range matrix() {
		if strings.HasPrefix(c.want, "NO") || strings.HasPrefix(c.want, "NX") || strings.HasPrefix(c.want, "BAD") {
			out = append(out, c.message(t, uint16(i)))
		}
	}
	for _, name := range []string{"web.service.consul.", "blue.web.service.dc1.consul.", "_web._tcp.service.consul.", "_web._tcp.consul.",
		"n1.node.consul.", "0a00000b.addr.dc1.consul.", "consul.", "ns.consul.", "11.0.0.10.in-addr.arpa.", "mixed.service.consul.",
		"loop-a.service.consul.", "txt.service.consul.", "down.service.consul.", "version.bind.", "id.server."} {
		for _, qtype := range []string{"A", "AAAA", "SRV", "ANY", "TXT", "SOA", "NS", "PTR", "HTTPS"} {
			m := new(mdns.Msg)
			dnstest.Question(t, m, name+" "+qtype)
			if len(out)%2 == 0 {
				m.SetEdns0(1232, true)
			}
			msg, err := m.Pack()
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, msg)
		}
	}
	return out
}

// mutate returns a message with a few random mutations.
func mutate(rng *rand.Rand, seeds [][]byte) []byte {
	odd := []byte{0x00, 0x01, 0x29, 0x3f, 0x40, 0x7f, 0x80, 0xc0, 0xff, '.', '\\', '_'}
	b := bytes.Clone(seeds[rng.IntN(len(seeds))])
	for again := true; again && len(b) > 0; again = rng.IntN(3) == 0 {
		at := rng.IntN(len(b))
		switch rng.IntN(12) {
		case 0:
			b[at] ^= 1 << rng.IntN(8)
		case 1:
			b[at] = odd[rng.IntN(len(odd))]
		case 2, 9, 10, 11:
			b[at] = byte(rng.Uint32())
		case 3:
			b = b[:at]
		case 4:
			b = append(b[:at:at], append([]byte{odd[rng.IntN(len(odd))]}, b[at:]...)...)
		case 5:
			b = append(b[:at:at], b[min(at+1+rng.IntN(8), len(b)):]...)
		case 6: // a count
			if len(b) >= 12 {
				b[5+2*rng.IntN(4)] = byte(rng.IntN(3))
			}
		case 7: // the tail of another
			other := seeds[rng.IntN(len(seeds))]
			b = append(b[:at:at], other[rng.IntN(len(other)):]...)
		case 8: // a repeated piece
			b = append(b[:at:at], append(bytes.Clone(b[at/2:at]), b[at:]...)...)
		}
	}
	if len(b) > 2 && rng.IntN(16) > 0 {
		b[2] &= 0x07 // clear QR and the opcode, or most replies would be just a header
	}
	return b
}
