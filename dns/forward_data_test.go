package dns_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
)

// oddData holds record data, in hex, that miekg/dns rejects or packs in another way.
var oddData = map[uint16][]string{
	mdns.TypeHTTPS: {
		"00010000060010" + "00000000000000000000ffffc0000201", // an IPv4 address as ipv6hint
		"000200" + "0003000201bb" + "00010003026832",          // keys out of order
	},
	mdns.TypeURI: {"00010001" + "615c", "00010001" + "615c303635"},             // backslashes
	mdns.TypeCAA: {"00056973737565" + "615c62", "00056973737565" + "5c303635"}, // likewise
}

// answerData returns a reply's rcode and its sorted answer records, without TTLs. It parses only data that may be
// compressed.
func answerData(reply []byte) string {
	head, _ := wire.ReadHeader(reply)
	off, _ := wire.SkipQuestions(reply, head.Counts[0])
	var lines []string
	for range head.Counts[1] {
		r, end, ok := wire.NextRecord(reply, off)
		owner, _, err := mdns.UnpackDomainName(reply, off)
		data := fmt.Sprintf("%x", r.Data)
		if r.Type == mdns.TypeCNAME || r.Type == mdns.TypeMX {
			var rr mdns.RR
			if rr, _, err = mdns.UnpackRR(reply, off); err == nil {
				data = strings.TrimPrefix(rr.String(), rr.Header().String())
			}
		}
		if !ok || err != nil {
			return fmt.Sprintf("malformed: %x", reply)
		}
		lines, off = append(lines, strings.ToLower(fmt.Sprint(owner, " ", r.Type, " ", data))), end
	}
	slices.Sort(lines)
	return strings.Join(append([]string{wire.RcodeName(int(reply[3] & 0xf))}, lines...), "\n")
}

// bothPaths returns a query's reply from the slow path, and then from a worker's cache if that has one.
func bothPaths(h *dns.Handler, query []byte) [][]byte {
	replies, out := [][]byte{dnstest.Exchange(h, query, true)}, make([]byte, 1232)
	if n, ok := h.NewCacheDriver(true, 1).Answer(out, query, dnstest.Localhost); ok {
		replies = append(replies, out[:n])
	}
	return replies
}

func recursive(t *testing.T, name string, qtype uint16) []byte {
	query := dnstest.PackQuery(t, name, qtype, 1232)
	query[2] |= wire.BitRD
	return query
}

func TestDataIsPassedOnUnchanged(t *testing.T) {
	u := newUpstream(t, func(_ string, m *mdns.Msg) {
		q := m.Question[0]
		for _, data := range oddData[q.Qtype] {
			m.Answer = append(m.Answer, &mdns.RFC3597{Hdr: mdns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: mdns.ClassINET, Ttl: 300}, Rdata: data})
		}
	})
	for _, edited := range []bool{false, true} { // without compression, the reply is parsed and packed again
		h := forwarder(t, dnstest.SourceOf(state.New()), func(c *resolve.Config) { dnstest.WithRecursors(u.addr)(c); c.DisableCompression = edited })
		for qtype, all := range oddData {
			want := "NOERROR"
			for _, data := range slices.Sorted(slices.Values(all)) {
				want += fmt.Sprint("\nodd.example. ", qtype, " ", data)
			}
			for _, reply := range bothPaths(h, recursive(t, "odd.example.", qtype)) {
				if got := answerData(reply); got != want {
					t.Errorf("edited %t: %s\nwant %s", edited, got, want)
				}
			}
		}
	}
}

func TestExtendedErrorsArePassedOn(t *testing.T) {
	u := newUpstream(t, func(_ string, m *mdns.Msg) {
		m.Rcode = mdns.StringToRcode[strings.ToUpper(strings.TrimSuffix(m.Question[0].Name, "."))]
		m.SetEdns0(1232, false).IsEdns0().Option = []mdns.EDNS0{&mdns.EDNS0_EDE{InfoCode: 15, ExtraText: "on a\nlist"}}
	})
	h := forwarder(t, dnstest.SourceOf(state.New()), dnstest.WithRecursors(u.addr))
	for _, c := range []struct{ name, from, want string }{
		{"nxdomain.", "", "[15 on a?list]"},
		{"nxdomain.", "10.9.9.9", "[15 ]"},
		{"servfail.", "10.9.9.9", "[23  15 ]"},
	} {
		reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: c.name + " A", With: "rd", EDNS: "1232", From: c.from})
		var got []string
		for _, o := range reply.IsEdns0().Option {
			e := o.(*mdns.EDNS0_EDE)
			got = append(got, fmt.Sprint(e.InfoCode, " ", e.ExtraText))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestCachedAddressesRotate(t *testing.T) {
	u := newUpstream(t, func(_ string, m *mdns.Msg) {
		m.Answer = []mdns.RR{rr(t, "www.example. 3600 CNAME cdn.example.")}
		for i := range 4 {
			m.Answer = append(m.Answer, rr(t, fmt.Sprint("cdn.example. 3600 A 192.0.2.", i)))
		}
		m.Answer = append(m.Answer, rr(t, "stray.example. 3600 A 192.0.2.9"))
	})
	h, query := forwarder(t, dnstest.SourceOf(state.New()), dnstest.WithRecursors(u.addr)), recursive(t, "www.example.", mdns.TypeA)
	want, firsts := answerData(dnstest.Exchange(h, query, true)), map[string]bool{}
	for range 200 { // an address is never first by chance: under 10^-24
		for path, reply := range bothPaths(h, query) {
			if got := answerData(reply); got != want {
				t.Fatalf("%s\nwant %s", got, want)
			}
			firsts[fmt.Sprint(path, unpack(t, reply).Answer[1].(*mdns.A).A)] = true
		}
	}
	if len(firsts) != 2*4 {
		t.Errorf("first on each path: %v", firsts)
	}
}

func TestReferralIsNoAnswer(t *testing.T) {
	refers := newUpstream(t, func(_ string, m *mdns.Msg) { m.Ns = []mdns.RR{rr(t, ". 300 NS a.root.example.")} })
	good, src := newUpstream(t, always(t, "30")), dnstest.SourceOf(state.New())
	dnstest.Run(t, forwarder(t, src, dnstest.WithRecursors(refers.addr, good.addr)), []dnstest.Case{
		{Ask: "example.com. A", With: "rd", Flags: "rd ra", Answer: "example.com. 30 A 192.0.2.1"},
	})
	dnstest.Run(t, forwarder(t, src, dnstest.WithRecursors(refers.addr)), []dnstest.Case{{Ask: "example.com. A", With: "rd", EDNS: "1232",
		Rcode: "SERVFAIL", Flags: "rd ra", EDE: "23 recursor " + refers.addr + ": does not recurse, and refers to other servers"}})
}

// TestSignaturesAndEDNS sends a query with DO after others, to upstreams that seem to lack EDNS.
func TestSignaturesAndEDNS(t *testing.T) {
	for name, c := range map[string]struct {
		rejects bool
		flags   string
	}{"answers the repeat without EDNS first": {false, "rd ra ad"}, "rejects EDNS": {true, "rd ra"}} {
		var mu sync.Mutex
		answered := map[string]bool{}
		u := newScripted(t, func(_ string, w mdns.ResponseWriter, q, m *mdns.Msg) {
			mu.Lock()
			defer mu.Unlock()
			switch name, opt := q.Question[0].Name, q.IsEdns0(); {
			case opt != nil && c.rejects:
				m.Rcode = mdns.RcodeFormatError
			case opt == nil && name == "signed.example." && !c.rejects:
				t.Error("a query with DO was sent without EDNS")
			case opt != nil && !answered[name]:
				answered[name] = true
				return
			default:
				always(t, "0")("", m)
				m.AuthenticatedData = true
			}
			_ = w.WriteMsg(m)
		})
		h := dnstest.NewHandler(t, dnstest.SourceOf(state.New()), dnstest.WithRecursors(u.addr))
		for _, ask := range []string{"one.example. A", "two.example. A"} {
			dnstest.Ask(t, h, dnstest.Case{Ask: ask, With: "rd"})
		}
		dnstest.Run(t, h, []dnstest.Case{{Name: name, Ask: "signed.example. A", With: "rd", EDNS: "1232 do", Flags: c.flags, Answer: "signed.example. A 192.0.2.1"}})
	}
}

// TestSilentRuleLeavesSlots fills all slots that one rule can get.
func TestSilentRuleLeavesSlots(t *testing.T) {
	asked, release := make(chan struct{}, 8), make(chan struct{})
	silent := newUpstream(t, func(string, *mdns.Msg) { asked <- struct{}{}; <-release })
	h := forwarder(t, dnstest.SourceOf(state.New()), func(c *resolve.Config) {
		dnstest.WithRecursors(newUpstream(t, always(t, "0")).addr)(c)
		c.RecursorDomains, c.Limits.Forwards = map[string][]string{"vpn.example": {silent.addr}}, 4
	})
	var waiting sync.WaitGroup
	for i := range 2 {
		waiting.Go(func() { dnstest.Ask(t, h, dnstest.Case{Ask: fmt.Sprintf("h%d.vpn.example. A", i), With: "rd"}) })
		<-asked
	}
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "h3.vpn.example. A", With: "rd", EDNS: "1232", Rcode: "SERVFAIL", Flags: "rd ra", EDE: "23 too many queries wait for recursors"},
		{Ask: "example.com. A", With: "rd", Flags: "rd ra", Answer: "example.com. A 192.0.2.1"},
	})
	close(release)
	waiting.Wait()
}

func TestNamesThatAreNotForwarded(t *testing.T) {
	u, file := newUpstream(t, always(t, "0")), filepath.Join(t.TempDir(), "hosts")
	denying := newUpstream(t, func(_ string, m *mdns.Msg) { m.Rcode = mdns.RcodeNameError })
	if err := os.WriteFile(file, []byte("\ufeff10.77.0.1 Printer.lan printer#old\r\nnonsense a\n10.77.0.2 printer web.service.consul\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	h := forwarder(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) {
		dnstest.WithRecursors()(c)
		c.HostsFile, c.RecursorDomains = file, map[string][]string{"tor.onion": {u.addr}, "lan": {u.addr}, "printer.lan": {denying.addr}}
	})
	h.Recursors().Start(nil)
	defer h.Recursors().Close()
	const soa = " 3600 SOA localhost. nobody.invalid. 1 3600 3600 3600 3600"
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "LocalHost. A", With: "rd", Flags: "rd ra", Answer: "LocalHost. 3600 A 127.0.0.1"},
		{Ask: "app.localhost. AAAA", With: "rd", Flags: "rd ra", Answer: "app.localhost. 3600 AAAA ::1"},
		{Ask: "localhost. MX", With: "rd", Flags: "rd ra", Ns: "localhost." + soa},
		{Ask: "a.invalid. A", With: "rd", Rcode: "NXDOMAIN", Flags: "rd ra", Ns: "invalid." + soa},
		{Ask: "a.onion. A", With: "rd", Rcode: "NXDOMAIN", Flags: "rd ra", Ns: "onion." + soa},
		{Name: "a rule names it", Ask: "a.tor.onion. A", With: "rd", Flags: "rd ra", Answer: "a.tor.onion. A 192.0.2.1"},
		{Ask: "localhost.lan. A", With: "rd", Flags: "rd ra", Answer: "localhost.lan. A 192.0.2.1"},

		{Ask: "printer.LAN. A", With: "rd", Flags: "rd ra", Answer: "printer.LAN. A 10.77.0.1"},
		{Ask: "printer. A", With: "rd", Flags: "rd ra", Answer: "printer. A 10.77.0.1\nprinter. A 10.77.0.2"},
		{Name: "the other family is empty", Ask: "printer.lan. AAAA", With: "rd", Flags: "rd ra"},
		{Name: "the name exists for other types", Ask: "printer.lan. HTTPS", With: "rd", Flags: "rd ra"},
		{Ask: "1.0.77.10.in-addr.arpa. PTR", With: "rd", Flags: "rd ra", Answer: "1.0.77.10.in-addr.arpa. PTR Printer.lan."},
		{Name: "our zones come first", Ask: "web.service.consul. A", With: "rd", Flags: "aa rd ra", Answer: webA},
		{Name: "not for a stranger", Ask: "printer. A", From: dnstest.PublicClient, With: "rd", Rcode: "REFUSED", Flags: "rd"},
	})
	for _, reply := range bothPaths(h, recursive(t, "1.0.77.10.in-addr.arpa.", mdns.TypePTR)) {
		if m := unpack(t, reply); len(m.Answer) != 1 {
			t.Errorf("a private address of the file: %s", m)
		}
	}
	e := h.Explain(resolve.Question{Name: "printer.lan.", Type: mdns.TypeA})
	if why := e.Answer.Reason.String(); len(e.Answer.Answer) != 1 || !strings.Contains(why, file) || h.ExplainForwarding(&e) != nil {
		t.Errorf("why says %q with %v", why, e.Answer.Answer)
	}
}

func TestAliasesIntoOurZones(t *testing.T) {
	aliases := map[string]string{
		"db.corp.example.": "db.service.consul.", "two.corp.example.": "db.corp.example.", "gone.corp.example.": "gone.service.consul.",
		"site.example.": "db.service.consul.", "via.example.": "db.corp.example.", "out.corp.example.": "site.example.",
		"loop.corp.example.": "loop.consul.",
	}
	var asked atomic.Int32
	u := newUpstream(t, func(_ string, m *mdns.Msg) {
		asked.Add(1)
		name := m.Question[0].Name
		for ; aliases[name] != ""; name = aliases[name] {
			m.Answer = append(m.Answer, rr(t, name+" 3600 CNAME "+aliases[name]))
		}
		m.Answer, m.AuthenticatedData = append(m.Answer, rr(t, name+" 3600 A 203.0.113.66")), true
	})
	rows := dnstest.Catalog(t, "node n1 10.0.0.1\nservice n1 db addr=10.1.0.1")
	src := &aclSource{LiveSource: dnstest.LiveSource{State: rows}}
	h := forwarder(t, src, func(c *resolve.Config) {
		dnstest.WithRecursors(u.addr)(c)
		c.RecursorAliasDomains, c.Records = []string{"Corp.example"}, []string{"loop CNAME loop.corp.example.", "back CNAME db.corp.example."}
	})
	last := func(name string) string {
		var all []string
		for _, reply := range bothPaths(h, recursive(t, name, mdns.TypeA)) {
			m := unpack(t, reply)
			text := fmt.Sprint(mdns.RcodeToString[m.Rcode], " ", len(m.Answer))
			if n := len(m.Answer); n > 0 {
				text += " " + mdns.Field(m.Answer[n-1], 1)
			}
			all = append(all, text)
		}
		return strings.Join(slices.Compact(all), " or ")
	}
	for name, want := range map[string]string{
		"db.corp.example.": "NOERROR 2 10.1.0.1", "two.corp.example.": "NOERROR 3 10.1.0.1", "back.consul.": "NOERROR 3 10.1.0.1",
		"gone.corp.example.": "NXDOMAIN 1 gone.service.consul.", "loop.corp.example.": "SERVFAIL 0",
		"site.example.": "NOERROR 2 203.0.113.66", "via.example.": "NOERROR 3 203.0.113.66", "out.corp.example.": "NOERROR 3 203.0.113.66",
	} {
		if got := last(name); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
	before := asked.Load()
	dnstest.Apply(t, rows, &command.Register{Node: *rows.Snapshot().Node("n1"), Instance: &catalog.Instance{ID: rows.Snapshot().InstancesOf("db")[0].ID, Name: "db", Address: "10.1.0.2"}})
	if got := last("db.corp.example."); got != "NOERROR 2 10.1.0.2" || asked.Load() != before {
		t.Errorf("after a move: %s, with %d more queries", got, asked.Load()-before)
	}
	if reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "db.corp.example. A", With: "rd ad"}); reply.AuthenticatedData || reply.Authoritative {
		t.Errorf("the flags of\n%s", reply)
	}
	src.access = resolve.NewAccess(acl.Caller{}, errors.New("no token"))
	if got := last("db.corp.example."); got != "REFUSED 0" {
		t.Errorf("without a permission: %s", got)
	}
}
