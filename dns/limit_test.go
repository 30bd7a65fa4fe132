package dns_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/metrics"
)

// send queries a handler from a public address. cookie is an optional COOKIE option in hexadecimal. reply is nil if
// there was none.
func send(t *testing.T, h *dns.Handler, ask, cookie string, tcp bool) (query, reply *mdns.Msg) {
	t.Helper()
	query = new(mdns.Msg)
	query.Id, query.RecursionDesired, query.CheckingDisabled = mdns.Id(), true, true
	if ask != "" {
		dnstest.Question(t, query, ask)
	}
	if cookie != "" {
		query.SetEdns0(1232, true)
		query.IsEdns0().Option = []mdns.EDNS0{&mdns.EDNS0_COOKIE{Code: mdns.EDNS0COOKIE, Cookie: cookie}}
	}
	msg, err := query.Pack()
	if err != nil {
		t.Fatal(err)
	}
	w := &dnstest.Writer{From: netip.MustParseAddr(dnstest.PublicClient), OverUDP: !tcp}
	h.ServeWire(t.Context(), w, msg)
	if len(w.Replies) == 0 {
		return query, nil
	}
	reply = new(mdns.Msg)
	if err := reply.Unpack(w.Replies[0]); err != nil {
		t.Fatalf("reply %x: %v", w.Replies[0], err)
	}
	return query, reply
}

func cookieOf(m *mdns.Msg) string {
	if o := m.IsEdns0(); o != nil {
		for _, option := range o.Option {
			if c, ok := option.(*mdns.EDNS0_COOKIE); ok {
				return c.Cookie
			}
		}
	}
	return ""
}

// TestCookies checks that no COOKIE option makes a question be refused or dropped.
func TestCookies(t *testing.T) {
	const client, forged = "0102030405060708", "0102030405060708010000005cf79f111f8130c3eee29480"
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	for _, tcp := range []bool{false, true} {
		_, reply := send(t, h, "web.service.consul. A", client, tcp)
		good := cookieOf(reply)
		if len(good) != 48 || good[:16] != client || len(reply.Answer) != 2 {
			t.Fatalf("a client's own cookie: %s", reply)
		}
		for _, c := range []struct {
			name, ask, cookie string
			rcode, answers    int
			same              bool // the reply repeats the cookie
		}{
			{"ours", "web.service.consul. A", good, mdns.RcodeSuccess, 2, true},
			{"none of ours", "web.service.consul. A", forged, mdns.RcodeSuccess, 2, false},
			{"of another length", "web.service.consul. A", client + "0011223344556677", mdns.RcodeSuccess, 2, false},
			{"no question, client's own", "", client, mdns.RcodeSuccess, 0, false},
			{"no question, ours", "", good, mdns.RcodeSuccess, 0, true},
			{"no question, none of ours", "", forged, mdns.RcodeBadCookie, 0, false},
			{"an unknown name", "nope.service.consul. A", good, mdns.RcodeNameError, 0, true},
		} {
			query, reply := send(t, h, c.ask, c.cookie, tcp)
			got := cookieOf(reply)
			if reply.Rcode != c.rcode || len(reply.Answer) != c.answers || len(reply.Question) != len(query.Question) {
				t.Errorf("%s: %s", c.name, reply)
			}
			if len(got) != 48 || got[:16] != client || (got == c.cookie) != c.same {
				t.Errorf("%s: cookie %s", c.name, got)
			}
		}
		for _, n := range []int{1, 7, 9, 15, 41} {
			_, reply := send(t, h, "web.service.consul. A", hex.EncodeToString(make([]byte, n)), tcp)
			if reply.Rcode != mdns.RcodeFormatError || len(reply.Question) != 1 || reply.IsEdns0() == nil || cookieOf(reply) != "" {
				t.Errorf("a cookie of %d octets: %s", n, reply)
			}
		}
	}
	if _, reply := send(t, h, "web.service.consul. A", "", false); reply.IsEdns0() != nil {
		t.Errorf("no EDNS: %s", reply)
	}
}

// TestCookiesOnTheFastPath checks that the cache verifies, counts and renews cookies, and exempts only a valid one from
// the rate limit.
func TestCookiesOnTheFastPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, reg := resolve.DefaultConfig(), metrics.New(metrics.Build{})
		cfg.RateLimit, cfg.RateLimitSlip = 1, 1
		h, err := dns.NewHandler(cfg, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), dns.Deps{Metrics: reg.DNS})
		if err != nil {
			t.Fatal(err)
		}
		cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
		ask := func(cookie, from string) *mdns.Msg {
			query, reply := withOptions(t, "web.service.consul.", mdns.TypeA, &mdns.EDNS0_COOKIE{Code: mdns.EDNS0COOKIE, Cookie: cookie}), new(mdns.Msg)
			if n, ok := cache.Answer(out, query, netip.MustParseAddr(from)); !ok || reply.Unpack(out[:n]) != nil {
				t.Fatalf("cookie %s: no reply from the cache", cookie)
			}
			return reply
		}
		const client = "0102030405060708"
		good := cookieOf(ask(client, "203.0.113.1")) // spends the network's budget
		for _, c := range []struct {
			name, cookie, from string
			slips, same        bool
		}{
			{"the client's own", client, "203.0.113.1", true, true},
			{"ours", good, "203.0.113.1", false, true},
			{"ours, from a neighbor", good, "203.0.113.2", true, false},
		} {
			if reply := ask(c.cookie, c.from); reply.Truncated != c.slips || len(cookieOf(reply)) != len(good) || (cookieOf(reply) == good) != c.same {
				t.Errorf("%s: %s", c.name, reply)
			}
		}
		time.Sleep(31 * time.Minute)
		if renewed := cookieOf(ask(good, "203.0.113.1")); renewed == good {
			t.Error("an old cookie is not renewed")
		}
		cache.FlushMetrics()
		reading, err := reg.Read()
		if err != nil {
			t.Fatal(err)
		}
		counted := map[string]float64{}
		for _, v := range reading.Counters {
			if v.Name == "muster_dns_cookies_total" {
				counted[v.Labels["cookie"]] = v.Value
			}
		}
		if got := fmt.Sprint(counted); got != "map[bad:1 client:2 good:2]" {
			t.Errorf("cookies counted: %s", got)
		}
	})
}

// TestReplyRateLimit checks what limited clients get for each kind of query, and who is exempt.
func TestReplyRateLimit(t *testing.T) { synctest.Test(t, testReplyRateLimit) }

// testReplyRateLimit runs in virtual time, so no budget is refilled.
func testReplyRateLimit(t *testing.T) {
	cfg := resolve.DefaultConfig()
	cfg.RateLimit, cfg.RateLimitErrors, cfg.RateLimitSlip = 1, 1, 2
	reg := metrics.New(metrics.Build{})
	h, err := dns.NewHandler(cfg, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), dns.Deps{Metrics: reg.DNS})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, ask string
		rcode     int // of the slip
		tc        bool
	}{
		{"answer", "web.service.consul. A", mdns.RcodeSuccess, true},
		{"unknown name", "nope.service.consul. A", mdns.RcodeSuccess, true},
		{"refusal", "example.com. A", mdns.RcodeRefused, false},
	} {
		silent := 0
		for range 50 {
			if _, reply := send(t, h, c.ask, "", false); reply == nil {
				silent++
			}
		}
		if silent != 25 { // one is answered, and every second of the others slips
			t.Errorf("%s: %d of 50 without a reply", c.name, silent)
		}
		for _, cookie := range []string{"", "0102030405060708"} {
			query, reply := send(t, h, c.ask, cookie, false)
			if reply == nil {
				query, reply = send(t, h, c.ask, cookie, false)
			}
			if reply == nil || reply.Rcode != c.rcode || reply.Truncated != c.tc || reply.Authoritative || !reply.RecursionDesired || !reply.CheckingDisabled {
				t.Fatalf("%s, slip with cookie %q: %s", c.name, cookie, reply)
			}
			if reply.Id != query.Id || len(reply.Question) != 1 || reply.Question[0] != query.Question[0] ||
				len(reply.Answer)+len(reply.Ns) != 0 || len(reply.Extra) != len(query.Extra) || cookie != "" && !reply.IsEdns0().Do() {
				t.Errorf("%s, slip with cookie %q: %s", c.name, cookie, reply)
			}
			if _, reply := send(t, h, c.ask, cookie, true); reply.Truncated {
				t.Errorf("%s: limited over TCP: %s", c.name, reply)
			}
			if cookie == "" {
				continue
			}
			good := cookieOf(reply)
			for range 5 {
				if _, reply := send(t, h, c.ask, good, false); reply == nil || reply.Truncated {
					t.Fatalf("%s: a client with the cookie %q is limited", c.name, good)
				}
			}
		}
	}
	w := &dnstest.Writer{From: netip.MustParseAddr(dnstest.PublicClient), OverUDP: true}
	for range 10 {
		h.ServeWire(t.Context(), w, make([]byte, 12)) // malformed, so it counts as an error
	}
	if len(w.Replies) != 5 {
		t.Errorf("%d of 10 bare replies", len(w.Replies))
	}
	tooNew := messageCase{"", "0000", "1/0/0/1", "(web) A IN OPT 00010000 0000", "", ""}.message(t, 1)
	w.Replies = nil
	for range 10 {
		h.ServeWire(t.Context(), w, tooNew)
	}
	for _, reply := range w.Replies {
		if got := describe(tooNew, reply); got != "BADVERS 1/0/0/1 edns" {
			t.Errorf("slip for EDNS version 1: %s", got)
		}
	}
	if len(w.Replies) != 5 {
		t.Errorf("%d of 10 replies to EDNS version 1", len(w.Replies))
	}
	reg.ExportUnused()
	reading, err := reg.Read()
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range reading.Counters {
		if v.Name == "muster_dns_rate_limited_total" && v.Value < 20 {
			t.Errorf("%v: %v", fmt.Sprint(v.Labels), v.Value)
		}
	}
}

// TestRateLimitOfHits checks that the rate limit applies to cache hits.
func TestRateLimitOfHits(t *testing.T) {
	synctest.Test(t, testRateLimitOfHits)
}

// testRateLimitOfHits runs in virtual time, so that no budget is refilled.
func testRateLimitOfHits(t *testing.T) {
	d, _ := newMeteredCache(t, dnstest.LiveSource{State: dnstest.Catalog(t, dnstest.SmallWorld)}, func(c *resolve.Config) { c.RateLimit, c.RateLimitSlip = 4, 2 })
	stranger, query := netip.MustParseAddr("192.0.2.1"), dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 1232)
	var sizes []int
	for range 8 {
		out := make([]byte, 1232)
		n, ok := d.cache.Answer(out, query, stranger)
		if !ok {
			t.Fatal("not answered")
		}
		sizes = append(sizes, n)
		m := new(mdns.Msg)
		if n > 0 && m.Unpack(out[:n]) != nil {
			t.Fatalf("%x", out[:n])
		}
		if n > 0 && m.Truncated != (len(m.Answer) == 0) {
			t.Errorf("%s", m)
		}
	}
	whole, slip := len(query)+16, len(query)
	if want := []int{whole, whole, whole, whole, 0, slip, 0, slip}; fmt.Sprint(sizes) != fmt.Sprint(want) {
		t.Errorf("sizes %v, want %v", sizes, want)
	}
}

// TestHitsAreLogged checks that cache hits appear in the query log.
func TestHitsAreLogged(t *testing.T) {
	var text bytes.Buffer
	cfg := resolve.DefaultConfig()
	cfg.QueryLog = 1
	h, err := dns.NewHandler(cfg, dnstest.LiveSource{State: dnstest.Catalog(t, dnstest.SmallWorld)}, dns.Deps{
		Metrics: metrics.New(metrics.Build{}).DNS, Logger: slog.New(slog.NewTextHandler(&text, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	cache := h.NewCacheDriver(true, 1)
	for _, c := range []struct{ name, path, rcode, reason string }{
		{"Web.service.consul.", "miss", "NOERROR", ""}, {"Web.service.consul.", "hit", "NOERROR", ""},
		{"None.service.consul.", "negative", "NXDOMAIN", "no service"}, {"n1.node.consul.", "miss", "NOERROR", "no records of this type"},
	} {
		text.Reset()
		cache.Answer(make([]byte, 1232), dnstest.PackQuery(t, c.name, mdns.TypeSRV, 0), dnstest.Localhost)
		for _, want := range []string{"client=127.0.0.1", "name=" + c.name, "type=SRV", "rcode=" + c.rcode, "path=" + c.path, c.reason} {
			if !strings.Contains(text.String(), want) {
				t.Errorf("log lacks %s: %s", want, text.String())
			}
		}
	}
}

// TestDenialsAreLimited checks that fast NXDOMAIN replies are rate limited and counted.
func TestDenialsAreLimited(t *testing.T) {
	synctest.Test(t, testDenialsAreLimited)
}

// testDenialsAreLimited runs in virtual time, so that no budget is refilled.
func testDenialsAreLimited(t *testing.T) {
	d, _ := newMeteredCache(t, dnstest.LiveSource{State: dnstest.Catalog(t, dnstest.SmallWorld)}, func(c *resolve.Config) { c.RateLimitErrors, c.RateLimitSlip = 4, 2 })
	stranger := netip.MustParseAddr("192.0.2.1")
	var rcodes []int
	for i := range 8 {
		out := make([]byte, 1232)
		n, ok := d.cache.Answer(out, dnstest.PackQuery(t, fmt.Sprintf("x%d.service.consul.", i), mdns.TypeA, 1232), stranger)
		m, rcode := new(mdns.Msg), -1
		if n > 0 {
			if err := m.Unpack(out[:n]); err != nil {
				t.Fatal(err)
			}
			rcode = m.Rcode
		}
		if !ok || n > 0 && m.Truncated != (rcode == mdns.RcodeSuccess) {
			t.Errorf("%t: %s", ok, m)
		}
		rcodes = append(rcodes, rcode)
	}
	if want := []int{3, 3, 3, 3, -1, 0, -1, 0}; !slices.Equal(rcodes, want) {
		t.Errorf("codes %v, want %v; -1 is no reply", rcodes, want)
	}
	d.cache.FlushMetrics()
	if n := d.paths()["negative"]; n != 6 {
		t.Errorf("%v denials counted, want 6", n)
	}
}

const amplificationPage = "DESIGN.md"

// attack is a query that could be used for amplification. The worst of each kind is reported.
type attack struct {
	kind   string
	ask    string
	edns   bool
	cookie bool
}

// attacks are sent with and without EDNS, with the shortest possible names.
var attacks = []attack{
	{kind: "A", ask: "a.service.consul. A"}, {kind: "A", ask: "b.service.consul. A"}, {kind: "A", ask: "c.service.consul. A"},
	{kind: "AAAA", ask: "c.service.consul. AAAA"},
	{kind: "SRV", ask: "_a._tcp.consul. SRV"}, {kind: "SRV", ask: "a.service.consul. SRV"}, {kind: "SRV", ask: "c.service.consul. SRV"},
	{kind: "TXT of a service (`service_meta_txt`)", ask: "b.service.consul. TXT"},
	{kind: "TXT of a node", ask: "n.node.consul. TXT"},
	{kind: "ANY", ask: "a.service.consul. ANY"}, {kind: "ANY", ask: "n.node.consul. ANY"}, {kind: "ANY", ask: "consul. ANY"},
	{kind: "SOA", ask: "consul. SOA"},
	{kind: "NS", ask: "consul. NS"},
	{kind: "address of the name server", ask: "ns.consul. A"},
	{kind: "PTR", ask: "9.9.9.10.in-addr.arpa. PTR"}, {kind: "PTR", ask: "1.0.0.10.in-addr.arpa. PTR"},
	{kind: "DNS-SD", ask: "_services._dns-sd._udp.consul. PTR"}, {kind: "DNS-SD", ask: "_a._tcp.consul. PTR"}, {kind: "DNS-SD", ask: "_a._tcp.service.consul. PTR"},
	{kind: "name without records of the type", ask: "a.service.consul. MX"}, {kind: "name without records of the type", ask: "n.node.consul. AAAA"},
	{kind: "unknown name (NXDOMAIN)", ask: "z.node.consul. A"}, {kind: "unknown name (NXDOMAIN)", ask: "z.service.consul. SRV"},
	{kind: "name outside the zones (REFUSED)", ask: ". A"}, {kind: "name outside the zones (REFUSED)", ask: ". NS"},
	{kind: "zone transfer (REFUSED)", ask: "consul. AXFR"},
	{kind: "class CH, refused", ask: "version.bind. TXT CH"},
}

// worstCase is the attack of one kind with the highest amplification.
type worstCase struct {
	attack
	question, reply int
}

func (r worstCase) ratio() float64 { return float64(r.reply) / float64(r.question) }

func TestAmplification(t *testing.T) {
	page, err := os.ReadFile(amplificationPage)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(page), "<!-- table -->\n")
	old, after, ok2 := strings.Cut(rest, "<!-- end -->")
	if !ok || !ok2 {
		t.Fatal("the page has lost its marks")
	}
	table := amplification(t)
	if os.Getenv("MUSTER_UPDATE") != "" {
		if err := os.WriteFile(amplificationPage, []byte(before+"<!-- table -->\n"+table+"<!-- end -->"+after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if old != table {
		t.Errorf("%s is out of date; MUSTER_UPDATE=1 rewrites it. The table is now\n%s", amplificationPage, table)
	}
}

// amplification measures every attack and returns the worst of each kind as a table.
func amplification(t *testing.T) string {
	src := dnstest.SourceOf(worstCatalog(t))
	h := dnstest.NewHandler(t, src, func(c *resolve.Config) { c.RateLimit, c.RateLimitErrors, c.ServiceMetaTXT = 0, 0, []string{"*"} })
	worst := map[string]worstCase{}
	for _, a := range attacks {
		for _, edns := range []bool{false, true} {
			a.edns = edns
			query := a.message(t)
			reply := forge(h, query)
			if maxSize := 1232; len(reply) > maxSize || !edns && len(reply) > 512 {
				t.Errorf("%s: %d octets", a.ask, len(reply))
			}
			r := worstCase{a, len(query), len(reply)}
			if w, ok := worst[a.kind]; !ok || r.ratio() > w.ratio() {
				worst[a.kind] = r
			}
		}
	}
	for kind, query := range map[string][]byte{"message that cannot be read (FORMERR)": make([]byte, 12), "unknown opcode (NOTIMP)": {0, 0, 0x78, 11: 0}} {
		worst[kind] = worstCase{attack{kind: kind}, len(query), len(forge(h, query))}
	}
	for _, r := range slips(t, src) {
		worst[r.kind] = r
		if r.ratio() > 1 && !r.cookie {
			t.Errorf("%s: a slip is %.2f times its question", r.ask, r.ratio())
		}
	}
	rivals := make([]worstCase, 0, len(worst))
	for _, r := range worst {
		rivals = append(rivals, r)
	}
	slices.SortFunc(rivals, func(a, b worstCase) int {
		return cmp.Or(cmp.Compare(b.ratio(), a.ratio()), cmp.Compare(a.kind, b.kind))
	})
	var out strings.Builder
	out.WriteString("| question | worst | EDNS | octets | of the reply | ratio |\n|---|---|---|---|---|---|\n")
	for _, r := range rivals {
		ask, edns := "", "no"
		if r.ask != "" {
			ask = "`" + r.ask + "`"
		}
		if r.edns {
			edns = "yes"
		}
		fmt.Fprintf(&out, "| %s | %s | %s | %d | %d | %.1f |\n", r.kind, ask, edns, r.question, r.reply, r.ratio())
	}
	return out.String()
}

// slips measures the replies to a client over the rate limit, in virtual time.
func slips(t *testing.T, src resolve.Source) (out []worstCase) {
	for _, a := range []attack{
		{kind: "slip", ask: "a.service.consul. SRV"},
		{kind: "slip with EDNS", ask: "a.service.consul. SRV", edns: true},
		{kind: "slip with a client's cookie, which teaches it ours", ask: "a.service.consul. SRV", edns: true, cookie: true},
		{kind: "slip for an unknown name", ask: "z.service.consul. A"},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := dnstest.NewHandler(t, src, func(c *resolve.Config) { c.RateLimit, c.RateLimitErrors, c.RateLimitSlip = 1, 1, 1 })
			query := a.message(t)
			forge(h, query)
			out = append(out, worstCase{a, len(query), len(forge(h, query))})
		})
	}
	return out
}

func (a attack) message(t *testing.T) []byte {
	t.Helper()
	m := new(mdns.Msg)
	dnstest.Question(t, m, a.ask)
	if a.edns {
		m.SetEdns0(65535, false)
	}
	if a.cookie {
		m.IsEdns0().Option = []mdns.EDNS0{&mdns.EDNS0_COOKIE{Code: mdns.EDNS0COOKIE, Cookie: "0102030405060708"}}
	}
	msg, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return msg
}

// forge sends a query to the in-memory handler as if from a public address over UDP.
func forge(h *dns.Handler, query []byte) []byte {
	w := &dnstest.Writer{From: netip.MustParseAddr(dnstest.PublicClient), OverUDP: true}
	h.ServeWire(context.Background(), w, query)
	return w.Replies[0]
}

// worstCatalog returns a catalog with large answers: services of 1,000 and of ten instances, a dual-stack service, much
// meta, three servers, and an address with hundreds of names.
func worstCatalog(t *testing.T) *state.State {
	var text strings.Builder
	text.WriteString("node n 10.0.0.1 meta.long=" + strings.Repeat("x", 500) + "\n")
	for i := range 3 {
		fmt.Fprintf(&text, "node srv%d 10.0.1.%d\nservice srv%d consul port=8300\n", i, i, i)
	}
	for i := range 1000 {
		fmt.Fprintf(&text, "service n a id=a%03d port=80 addr=10.1.%d.%d\n", i, i/250, i%250)
	}
	for i := range 100 {
		fmt.Fprintf(&text, "service n b id=b%d addr=10.2.0.%d meta.k=%03d%s\n", i, i, i, strings.Repeat("x", 250))
		fmt.Fprintf(&text, "service n c id=c%d addr=10.3.0.%d lan_ipv6=2001:db8::%x\n", i, i, i+1)
		fmt.Fprintf(&text, "service n p%03d id=p%d addr=10.9.9.9\n", i, i)
	}
	return dnstest.Catalog(t, text.String())
}
