package dns_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/contrib/testkit/testwait"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

const webA = "web.service.consul. A 10.1.0.1\nweb.service.consul. A 10.1.0.2"

func TestFlagsAndRefusals(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.World)
	var cases []dnstest.Case
	for _, tcp := range []bool{false, true} {
		for _, c := range []dnstest.Case{
			{Name: "rd and cd echoed, ad and tc not", Ask: "web.service.consul. A", With: "rd cd ad tc", Flags: "aa rd cd", Answer: webA},
			{Name: "outside", Ask: "example.com. A", With: "rd", Rcode: "REFUSED", Flags: "rd"},
			{Name: "outside with EDNS", Ask: "example.com. A", EDNS: "1232", Rcode: "REFUSED", Flags: "-",
				EDE: "20 not in a zone of this server"},
			{Name: "root", Ask: ". NS", Rcode: "REFUSED", Flags: "-"},
			{Name: "no text for strangers", Ask: "nope.service.consul. A", From: "203.0.113.9", EDNS: "1232", Rcode: "NXDOMAIN",
				Ns: dnstest.SOA("consul.", "consul.", state), EDE: "0"},
			{Name: "class CH", Ask: "web.service.consul. A CH", Rcode: "REFUSED", Flags: "-", EDNS: "1232", EDE: "21 only class IN is served"},
			{Name: "class ANY", Ask: "web.service.consul. A ANY", Rcode: "REFUSED", Flags: "-"},
			{Name: "class HS", Ask: "web.service.consul. A HS", Rcode: "REFUSED", Flags: "-"},
			{Ask: "version.bind. TXT CH", Rcode: "REFUSED", Flags: "-"},
			{Ask: "consul. AXFR", Rcode: "REFUSED", Flags: "-", EDNS: "1232", EDE: "21 zone transfers and the like are not served"},
			{Ask: "consul. IXFR", Rcode: "REFUSED", Flags: "-"},
			{Ask: "web.service.consul. TYPE0", Rcode: "FORMERR", Flags: "-"},
			{Ask: "web.service.consul. OPT", Rcode: "FORMERR", Flags: "-"},
		} {
			c.TCP = tcp
			cases = append(cases, c)
		}
	}
	dnstest.Run(t, dnstest.NewHandler(t, dnstest.SourceOf(state), nil), cases)
}

func TestChaos(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) {
		c.EnableChaos, c.Version, c.NSID = true, "muster 1", "srv1"
	})
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "Version.Bind. TXT CH", Answer: `Version.Bind. CH TXT "muster 1"`},
		{Ask: "id.server. TXT CH", Answer: `id.server. CH TXT "srv1"`},
		{Ask: "id.server. A CH"},
		{Ask: "web.service.consul. TXT CH", Rcode: "REFUSED", Flags: "-"},
	})
}

func TestEDNS(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) { c.NSID = "srv1" })
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "web.service.consul. A", EDNS: "4096 v=1", Rcode: "BADVERS", Flags: "-"},
		{Ask: "web.service.consul. A", EDNS: "4096 unknown", Answer: webA},
	})
	ask := func(edns string) *mdns.OPT {
		reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "web.service.consul. A", EDNS: edns})
		return reply.IsEdns0()
	}
	o := ask("4096 do nsid unknown ecs=192.0.2.0/24")
	if o.UDPSize() != 1232 || !o.Do() || o.Version() != 0 || len(o.Option) != 2 {
		t.Errorf("OPT is %s", o)
	}
	for _, option := range o.Option {
		switch option := option.(type) {
		case *mdns.EDNS0_NSID:
			if option.Nsid != hex.EncodeToString([]byte("srv1")) {
				t.Errorf("nsid is %s", option.Nsid)
			}
		case *mdns.EDNS0_SUBNET:
			if option.SourceScope != 0 || option.SourceNetmask != 24 || !option.Address.Equal(netip.MustParseAddr("192.0.2.0").AsSlice()) {
				t.Errorf("subnet is %s", option)
			}
		}
	}
	if o := ask("512"); o.Do() || len(o.Option) != 0 || o.UDPSize() != 1232 {
		t.Errorf("plain OPT is %s", o)
	}
	if o := ask("1232 v=9"); o.Version() != 0 {
		t.Errorf("BADVERS announces version %d", o.Version())
	}
}

// TestErrorReplies checks the replies to malformed messages.
func TestErrorReplies(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	question := "03776562" + "0773657276696365" + "06636f6e73756c" + "00" + "0001" + "0001" // web.service.consul. A IN
	opt := "00" + "0029" + "04d0" + "00000000" + "0000"
	for name, c := range map[string]struct{ send, want string }{
		"short":                   {"123401000001000000000000"[:22], ""},
		"response":                {"1234 8100 0001 0000 0000 0000" + question, ""},
		"opcode STATUS":           {"1234 1100 0001 0000 0000 0000" + question, "1234 9104 0000 0000 0000 0000"},
		"opcode NOTIFY":           {"1234 2000 0001 0000 0000 0000" + question, "1234 a004 0000 0000 0000 0000"},
		"opcode UPDATE":           {"1234 2800 0001 0000 0000 0000" + question, "1234 a804 0000 0000 0000 0000"},
		"opcode 15":               {"1234 7800 0000 0000 0000 0000", "1234 f804 0000 0000 0000 0000"},
		"no question":             {"1234 0100 0000 0000 0000 0000", "1234 8101 0000 0000 0000 0000"},
		"two questions":           {"1234 0100 0002 0000 0000 0000" + question + question, "1234 8101 0000 0000 0000 0000"},
		"question missing":        {"1234 0100 0001 0000 0000 0000", "1234 8101 0000 0000 0000 0000"},
		"question cut off":        {"1234 0000 0001 0000 0000 0000 03776562", "1234 8001 0000 0000 0000 0000"},
		"compression loop":        {"1234 0000 0001 0000 0000 0000 c00c 0001 0001", "1234 8001 0000 0000 0000 0000"},
		"an answer":               {"1234 0000 0001 0001 0000 0000" + question + "c00c 0001 0001 00000000 0004 01020304", "1234 8001 0000 0000 0000 0000"},
		"fewer records than said": {"1234 0000 0001 0000 0000 0001" + question, "1234 8001 0000 0000 0000 0000"},
		"two OPT":                 {"1234 0000 0001 0000 0000 0002" + question + opt + opt, "1234 8001 0000 0000 0000 0000"},
		"OPT not at the root":     {"1234 0000 0001 0000 0000 0001" + question + "0161" + opt, "1234 8001 0000 0000 0000 0000"},
	} {
		t.Run(name, func(t *testing.T) {
			send, err := hex.DecodeString(strings.ReplaceAll(c.send, " ", ""))
			if err != nil {
				t.Fatal(err)
			}
			got := hex.EncodeToString(dnstest.Exchange(h, send, true))
			if want := strings.ReplaceAll(c.want, " ", ""); got != want {
				t.Errorf("reply is %s, want %s", got, want)
			}
		})
	}
}

func TestViews(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.World)
	consul := dnstest.SOA("consul.", "consul.", state)
	view := func(ready bool, age time.Duration) dnstest.FixedSource {
		return dnstest.FixedSource{Snapshot: state.Snapshot(), Ready: ready, Age: age}
	}
	servfail := func(ede string) []dnstest.Case {
		var out []dnstest.Case
		for _, ask := range []string{"web.service.consul. A", "nope.service.consul. A", "consul. SOA", "11.0.0.10.in-addr.arpa. PTR"} {
			out = append(out, dnstest.Case{Ask: ask, EDNS: "1232", Rcode: "SERVFAIL", Flags: "-", EDE: ede})
		}
		return out
	}
	notReady := servfail("14 the catalog is not loaded yet")
	tooStale := servfail("22 no contact with a server for longer than stale data may be used")
	dnstest.Run(t, dnstest.NewHandler(t, dnstest.FixedSource{}, nil), append(notReady,
		dnstest.Case{Ask: "example.com. A", Rcode: "REFUSED", Flags: "-"}))
	dnstest.Run(t, dnstest.NewHandler(t, view(true, 5*time.Second), nil), []dnstest.Case{
		{Ask: "web.service.consul. A", EDNS: "1232", Answer: webA}})
	dnstest.Run(t, dnstest.NewHandler(t, view(true, time.Hour), nil), []dnstest.Case{
		{Ask: "web.service.consul. A", EDNS: "1232", Answer: webA, EDE: "3"},
		{Ask: "web.service.consul. A", Answer: webA},
		{Ask: "nope.service.consul. A", EDNS: "1232", Rcode: "NXDOMAIN", Ns: consul, EDE: `19; 0 no service "nope"`},
		{Ask: "web.service.consul. AAAA", EDNS: "1232", Ns: consul, EDE: `3; 0 the name has only addresses of the other family`},
	})
	dnstest.Run(t, dnstest.NewHandler(t, view(true, time.Hour), func(c *resolve.Config) { c.MaxStale = time.Minute }), tooStale)
	dnstest.Run(t, dnstest.NewHandler(t, view(true, 6*time.Second), func(c *resolve.Config) { c.AllowStale = false }), tooStale)
}

// panics is a source that panics.
type panics struct{}

func (panics) View() resolve.View { panic("broken") }

func TestInternalErrorIsServfail(t *testing.T) {
	dnstest.Run(t, dnstest.NewHandler(t, panics{}, nil), []dnstest.Case{
		{Ask: "web.service.consul. A", EDNS: "1232", Rcode: "SERVFAIL", Flags: "-", EDE: "0 internal error"},
	})
}

// TestDesignated queries resolver.arpa. The configured recursor does not exist, so forwarding would fail.
func TestDesignated(t *testing.T) {
	base := dnstest.SourceOf(dnstest.Catalog(t, dnstest.World))
	for name, change := range map[string]func(*resolve.Config){
		"all": func(c *resolve.Config) {
			c.TLSAddrs, c.HTTPSAddrs, c.QUICAddrs = []string{"0.0.0.0:853"}, []string{"0.0.0.0:443"}, []string{"0.0.0.0:853"}
		},
		"one":  func(c *resolve.Config) { c.TLSAddrs = []string{"0.0.0.0:853"} },
		"none": nil,
	} {
		h := dnstest.NewHandler(t, base, func(c *resolve.Config) {
			c.Node, c.Recursors = "n1", []string{"127.0.0.1:1"}
			if change != nil {
				change(c)
			}
		})
		for question, want := range map[string]string{
			"_dns.resolver.arpa. SVCB": map[string]string{
				"all": `NOERROR 1 n1.node.dc1.consul. alpn="dot" port="853"; 2 n1.node.dc1.consul. alpn="h2" port="443" dohpath="/dns-query{?dns}"; 3 n1.node.dc1.consul. alpn="doq" port="853"; 2 more`,
				"one": `NOERROR 1 n1.node.dc1.consul. alpn="dot" port="853"; 2 more`, "none": "NOERROR SOA",
			}[name],
			"_dns.resolver.arpa. A": "NOERROR SOA", "resolver.arpa. A": "NOERROR SOA",
			"x.resolver.arpa. SVCB": "NXDOMAIN SOA", "x._dns.resolver.arpa. SVCB": "NXDOMAIN SOA",
		} {
			qname, qtype, _ := strings.Cut(question, " ")
			m := new(mdns.Msg)
			m.SetQuestion(qname, mdns.StringToType[qtype])
			msg, err := m.Pack()
			if err != nil {
				t.Fatal(err)
			}
			reply := new(mdns.Msg)
			if err := reply.Unpack(dns.FullReply(h, msg, false)); err != nil {
				t.Fatal(err)
			}
			got := mdns.RcodeToString[reply.Rcode]
			for i, rr := range reply.Answer {
				got += strings.Repeat(";", min(i, 1)) + " " + strings.TrimPrefix(rr.String(), rr.Header().String())
			}
			if len(reply.Ns) > 0 {
				got += " " + mdns.TypeToString[reply.Ns[0].Header().Rrtype]
			}
			if len(reply.Extra) > 0 {
				got += "; " + string(rune('0'+len(reply.Extra))) + " more"
			}
			if got != want {
				t.Errorf("%s, %s: %s, want %s", name, question, got, want)
			}
		}
	}
}

// logged runs queries against a handler with a query log, and returns the decoded lines.
func logged(t *testing.T, every int, ask func(*dns.Handler)) []map[string]any {
	t.Helper()
	var out bytes.Buffer
	cfg, d := resolve.DefaultConfig(), dnstest.NewDeps()
	cfg.QueryLog = every
	d.Logger = slog.New(slog.NewJSONHandler(&out, nil))
	h, err := dns.NewHandler(cfg, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), d)
	if err != nil {
		t.Fatal(err)
	}
	ask(h)
	var lines []map[string]any
	for line := range strings.Lines(out.String()) {
		var fields map[string]any
		if err := json.Unmarshal([]byte(line), &fields); err != nil {
			t.Fatal(err)
		}
		lines = append(lines, fields)
	}
	return lines
}

func TestQueryLog(t *testing.T) {
	for _, c := range []struct {
		ask, from string
		want      map[string]any
	}{
		{"WEB.service.consul. A", "127.0.0.1", map[string]any{
			"client": "127.0.0.1", "name": "WEB.service.consul.", "type": "A", "rcode": "NOERROR", "path": "slow", "reason": ""}},
		{"down.service.consul. SRV", "::ffff:192.0.2.7", map[string]any{
			"client": "192.0.2.7", "name": "down.service.consul.", "type": "SRV", "rcode": "NXDOMAIN", "reason": "3 instances: 2 critical, 1 in maintenance"}},
		{"example.com. TYPE65280", "2001:db8::1", map[string]any{
			"client": "2001:db8::1", "name": "example.com.", "type": "TYPE65280", "rcode": "REFUSED", "reason": "not in a zone of this server"}},
	} {
		lines := logged(t, 1, func(h *dns.Handler) { dnstest.Ask(t, h, dnstest.Case{Ask: c.ask, From: c.from}) })
		if len(lines) != 1 {
			t.Fatalf("%s: %d lines", c.ask, len(lines))
		}
		if took, ok := lines[0]["took"].(float64); !ok || took <= 0 || lines[0]["msg"] != "dns query" {
			t.Errorf("%s: line %v", c.ask, lines[0])
		}
		for field, want := range c.want {
			if got := lines[0][field]; got != want {
				t.Errorf("%s: %s is %q, want %q", c.ask, field, got, want)
			}
		}
	}
}

func TestQueryLogOfMalformedQuery(t *testing.T) {
	lines := logged(t, 1, func(h *dns.Handler) {
		dnstest.Exchange(h, []byte{1, 2, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0}, true) // a question is missing
		dnstest.Exchange(h, []byte{1, 2, 0x80, 0, 0, 1, 0, 0, 0, 0, 0, 0}, true)
	})
	if len(lines) != 1 || lines[0]["rcode"] != "FORMERR" || lines[0]["name"] != "" {
		t.Errorf("want the one that was answered, got %v", lines)
	}
}

func TestQueryLogSamples(t *testing.T) {
	const asked = 3000
	for every, bounds := range map[int][2]int{0: {0, 0}, 3: {800, 1200}} {
		n := len(logged(t, every, func(h *dns.Handler) {
			for range asked {
				dnstest.Ask(t, h, dnstest.Case{Ask: "web.service.consul. A"})
			}
		}))
		if n < bounds[0] || n > bounds[1] {
			t.Errorf("query_log %d: %d of %d were written down, want %v", every, n, asked, bounds)
		}
	}
}

// lockedBuffer is a buffer that is safe for concurrent use.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// TestQueryLogPath sends the same query twice from one socket, so that one worker gets both, and then one that needs
// the slow path.
func TestQueryLogPath(t *testing.T) {
	var out lockedBuffer
	cfg, d := resolve.DefaultConfig(), dnstest.NewDeps()
	cfg.Addrs, cfg.QueryLog = []string{"127.0.0.1:0"}, 1
	d.Logger = slog.New(slog.NewTextHandler(&out, nil))
	s, err := server.New(cfg, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), server.Deps{Deps: d})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	conn, err := mdns.DialTimeout("udp", s.Addrs()[0].String(), testwait.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for i := range 3 {
		m := new(mdns.Msg)
		m.SetQuestion("down.service.consul.", mdns.TypeA)
		if i == 2 {
			dnstest.ForSlowPath(m)
		}
		if _, _, err := (&mdns.Client{Timeout: testwait.Timeout}).ExchangeWithConn(m, conn); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	var paths []string
	for line := range strings.Lines(out.String()) {
		if !strings.Contains(line, `name=down.service.consul. type=A rcode=NXDOMAIN`) || !strings.Contains(line, `reason="3 instances: 2 critical, 1 in maintenance"`) {
			continue
		}
		_, rest, _ := strings.Cut(line, " path=")
		path, _, _ := strings.Cut(rest, " ")
		paths = append(paths, path)
	}
	if got := strings.Join(paths, " "); got != "miss hit slow" {
		t.Errorf("paths are %q, the log\n%s", got, out.String())
	}
}
