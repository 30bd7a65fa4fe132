package dns_test

import (
	"fmt"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"
	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// zoneOf returns the records of a zone as text, with names in lower case.
func zoneOf(t testing.TB, z *resolve.ExportedZone, s *state.Snapshot) map[string]mdns.RR {
	t.Helper()
	out := map[string]mdns.RR{}
	z.Records(s, func(rr mdns.RR) bool {
		text := strings.ToLower(rr.String())
		if out[text] != nil {
			t.Errorf("twice: %s", text)
		}
		out[text] = mdns.Copy(rr)
		return true
	})
	return out
}

func TestExportedZone(t *testing.T) {
	state := dnstest.Catalog(t, `
node srv1 10.0.0.1
service srv1 consul port=8300
node n1 10.0.0.11 meta.rack=r1
node host-node outside.example.com
service n1 web id=web-1 port=80 tags=blue,v1.green,* weights=10/2
service n1 web id=web-2 addr=10.1.0.2 port=81 status=critical
service n1 far addr=www.example.com port=8
service n1 own addr=10.1.0.3 port=9
service n1 taken port=10`)
	cfg := resolve.DefaultConfig()
	cfg.AltDomain, cfg.Records = "corp", []string{"www CNAME web.service", "taken.service A 192.0.2.1"}
	cfg.ReverseNetworks = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	cfg.Transfer.NameServers = []string{"ns1.example.org", "n1.node.consul", "n9.node.consul"}
	p, err := resolve.NewZoneExporter(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if got := p.Origins(); !slices.Equal(got, []string{"consul.", "corp.", "10.in-addr.arpa."}) || p.Zone("example.org") != nil {
		t.Errorf("zones %v", got)
	}
	const zone = `
@ NS srv1.node.dc1.@
@ NS ns1.example.org.
@ NS n1.node.consul.
ns.@ A 10.0.0.1
srv1.node.@ A 10.0.0.1
srv1.node.dc1.@ A 10.0.0.1
n1.node.@ A 10.0.0.11
n1.node.dc1.@ A 10.0.0.11
n1.node.@ TXT "rack=r1"
n1.node.dc1.@ TXT "rack=r1"
host-node.node.@ CNAME outside.example.com.
host-node.node.dc1.@ CNAME outside.example.com.
www.@ CNAME web.service.@
taken.service.@ A 192.0.2.1
taken.service.dc1.@ A 10.0.0.11
0a010003.addr.dc1.@ A 10.1.0.3
S consul A 10.0.0.1
S consul SRV 1 1 8300 srv1.node.dc1.@
P consul SRV 1 1 8300 srv1.node.dc1.@
S web A 10.0.0.11
S web SRV 1 10 80 n1.node.dc1.@
P web SRV 1 10 80 n1.node.dc1.@
S blue.web A 10.0.0.11
S blue.web SRV 1 10 80 n1.node.dc1.@
S v1.green.web A 10.0.0.11
S v1.green.web SRV 1 10 80 n1.node.dc1.@
_web._blue.service.@ SRV 1 10 80 n1.node.dc1.@
_web._blue.service.dc1.@ SRV 1 10 80 n1.node.dc1.@
_web._*.service.@ SRV 1 10 80 n1.node.dc1.@
_web._*.service.dc1.@ SRV 1 10 80 n1.node.dc1.@
S far SRV 1 1 8 www.example.com.
P far SRV 1 1 8 www.example.com.
S own A 10.1.0.3
S own SRV 1 1 9 0a010003.addr.dc1.@
P own SRV 1 1 9 0a010003.addr.dc1.@
P taken SRV 1 1 10 n1.node.dc1.@
taken.service.dc1.@ SRV 1 1 10 n1.node.dc1.@
`
	for _, origin := range []string{"consul.", "corp."} {
		var want []string
		for line := range strings.Lines(zone) {
			kind, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
			name, data, _ := strings.Cut(rest, " ")
			for _, owner := range map[string][]string{
				"S": {name + ".service.@", name + ".service.dc1.@"},
				"P": {"_" + name + "._tcp.@", "_" + name + "._tcp.dc1.@", "_" + name + "._tcp.service.@", "_" + name + "._tcp.service.dc1.@"},
			}[kind] {
				want = append(want, owner+" "+data)
			}
			if len(kind) > 1 || kind == "@" {
				want = append(want, strings.TrimSpace(line))
			}
		}
		for i, text := range want {
			rr, err := mdns.NewRR(strings.ReplaceAll(strings.Replace(text, " ", " 0 IN ", 1), "@", origin))
			if err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			want[i] = strings.ToLower(rr.String())
		}
		got := zoneOf(t, p.Zone(origin), state.Snapshot())
		for _, text := range want {
			if got[text] == nil {
				t.Errorf("missing: %s", text)
			}
			delete(got, text)
		}
		for _, text := range slices.Sorted(maps.Keys(got)) {
			t.Errorf("too much: %s", text)
		}
	}
	reverse := slices.Sorted(maps.Keys(zoneOf(t, p.Zone("10.in-addr.arpa"), state.Snapshot())))
	if len(reverse) != 6 || !slices.Contains(reverse, "3.0.1.10.in-addr.arpa.\t0\tin\tptr\town.service.dc1.consul.") {
		t.Errorf("reverse zone: %q", reverse)
	}
}

// TestExportMatchesAnswers checks that an exported zone has the records that clients get, and that each diff leads from
// one version to the next. It uses random catalogs and settings.
func TestExportMatchesAnswers(t *testing.T) {
	dnstest.Slow(t)
	rapid.Check(t, func(rt *rapid.T) {
		cfg := drawConfig(rt)
		cfg.ARecordLimit, cfg.UDPAnswerLimit, cfg.PreferLocal, cfg.SortByRTT = 0, 0, false, false
		p, err := resolve.NewZoneExporter(cfg)
		if err != nil {
			rt.Fatal(err)
		}
		state := state.New()
		apply := func(c command.Command) {
			if _, err := state.Apply(state.Applied()+1, c); err != nil && catalog.CodeOf(err) == "" {
				rt.Fatal(err)
			}
		}
		apply(&command.SetLevel{Level: catalog.Level})
		apply(&command.SetZone{Settings: cfg.ZoneSettings()})
		state.ZoneJournal().Keep(1000)
		change := func() {
			if rapid.IntRange(0, 5).Draw(rt, "update") == 0 {
				apply(drawUpdate(rt))
			} else {
				apply(drawChange(rt))
			}
		}
		for range rapid.IntRange(1, 30).Draw(rt, "changes") {
			change()
		}
		first, _ := state.Snapshot().ZoneSerial()
		for range rapid.IntRange(1, 12).Draw(rt, "later changes") {
			change()
		}

		cfg.ARecordLimit = math.MaxUint16 // with any limit, answers have their light addresses, as transfers do
		h, err := dns.NewHandler(cfg, dnstest.LiveSource{State: state}, dnstest.NewDeps())
		if err != nil {
			rt.Fatal(err)
		}
		for _, origin := range p.Origins() {
			z := p.Zone(origin)
			now := zoneOf(t, z, state.Snapshot())
			if !hasLoopbackInstance(state.Snapshot()) { // a transfer keeps it, and an answer may not
				compareWithAnswers(rt, h, now)
			}
			steps, ok := state.ZoneJournal().Since(first)
			if !ok || len(steps) == 0 {
				rt.Fatal("the journal lacks a serial that it had")
			}
			compareWithDifference(t, rt, z, steps, state.Snapshot())
		}
	})
}

func hasLoopbackInstance(s *state.Snapshot) bool {
	for i := range s.Instances {
		if net.ParseIP(i.Address).IsLoopback() {
			return true
		}
	}
	return false
}

// drawUpdate writes or removes a dynamic record at a name that the catalog may also get.
func drawUpdate(t *rapid.T) command.Command {
	name, err := dynamic.ParseName(rapid.SampledFrom([]string{
		"@", "free", "x.free", "_s0._tcp", "_acme-challenge.s0.service", "_acme-challenge.n1.node", "1.0.0.10.in-addr.arpa.", "77.0.0.10.in-addr.arpa.",
	}).Draw(t, "name"))
	if err != nil {
		t.Fatal(err)
	}
	id := dynamic.ID{Owner: name, Type: mdns.TypeTXT, Data: []byte{1, byte(rapid.IntRange('a', 'c').Draw(t, "text"))}}
	c := &command.ChangeRecords{Checked: true}
	if rapid.Bool().Draw(t, "remove") {
		c.Remove = []dynamic.ID{id}
	} else {
		c.Put = []dynamic.Record{{ID: id, TTL: 60, Key: "k", Written: time.Unix(1, 0)}}
	}
	return c
}

func compareWithAnswers(t *rapid.T, h *dns.Handler, zone map[string]mdns.RR) {
	sets := map[mdns.Question][]string{}
	for text, rr := range zone {
		q := mdns.Question{Name: strings.ToLower(rr.Header().Name), Qtype: rr.Header().Rrtype, Qclass: mdns.ClassINET}
		sets[q] = append(sets[q], text)
	}
	for q, want := range sets {
		m := &mdns.Msg{Question: []mdns.Question{q}}
		msg, err := m.Pack()
		if err != nil {
			t.Fatal(err)
		}
		reply := unpack(t, exchange(&dnstest.Writer{}, h, msg))
		var got []string
		for _, rr := range reply.Answer {
			if rr.Header().Rrtype == q.Qtype && strings.EqualFold(rr.Header().Name, q.Name) {
				got = append(got, strings.ToLower(rr.String()))
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("%s: the zone has %q, clients are answered %q", q.String(), want, got)
		}
	}
}

// Two instances share an address, and one is removed. The address keeps its name, because the other is still answered, with a warning.
func TestDifferenceKeepsASharedAddress(t *testing.T) {
	p, err := resolve.NewZoneExporter(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	st, node := state.New(), catalog.Node{Name: "n", Address: "10.0.0.1"}
	var versions []*state.Snapshot
	for i, c := range []command.Command{
		&command.Register{
			Node: node, Instance: &catalog.Instance{ID: "stays", Name: "stays", Address: "192.0.2.1", Port: 80},
			Checks: []*catalog.Check{{ID: "k", ServiceID: "stays", Status: catalog.Warning}},
		},
		&command.Register{Node: node, Instance: &catalog.Instance{ID: "goes", Name: "goes", Address: "192.0.2.1", Port: 81}},
		&command.Deregister{Node: "n", ServiceID: "goes"},
	} {
		if _, err := st.Apply(uint64(i+1), c); err != nil {
			t.Fatal(err)
		}
		versions = append(versions, st.Snapshot())
	}
	gone, _, _ := p.Zone("consul.").Diff(versions[1], versions[2], state.ZoneDelta{Services: []string{"goes"}})
	if len(gone) == 0 {
		t.Error("nothing is removed")
	}
	for _, rr := range gone {
		if strings.Contains(rr.Header().Name, ".addr.") {
			t.Errorf("removed: %s", rr)
		}
	}
}

func compareWithDifference(t testing.TB, rt *rapid.T, z *resolve.ExportedZone, steps []state.ZoneVersion, now *state.Snapshot) {
	var parts state.ZoneDelta
	for _, s := range steps[1:] {
		parts.Add(s.Delta)
	}
	was, is := zoneOf(t, z, steps[0].Snapshot), zoneOf(t, z, now)
	gone, added, ok := z.Diff(steps[0].Snapshot, steps[len(steps)-1].Snapshot, parts)
	if !ok {
		rt.Fatal("few changes are too many")
	}
	for _, rr := range gone {
		text := strings.ToLower(rr.String())
		if was[text] == nil {
			rt.Fatalf("removed, and was not there: %s", text)
		}
		delete(was, text)
	}
	for _, rr := range added {
		text := strings.ToLower(rr.String())
		if was[text] != nil {
			rt.Fatalf("added, and was there: %s", text)
		}
		was[text] = rr
	}
	for text := range is {
		if was[text] == nil {
			rt.Fatalf("not added: %s, changes %+v", text, parts)
		}
		delete(was, text)
	}
	for text := range was {
		rt.Fatalf("not removed: %s, changes %+v", text, parts)
	}
}

// Whatever the catalog accepts gives a zone that other servers load, and the rest is reported.
func TestOmissions(t *testing.T) {
	longTag := strings.Repeat(strings.Repeat("t", 57)+".", 4)[:231]
	text := "node n1 10.0.0.1\nservice n1 web port=80 tags=" + longTag
	for i := range 2000 {
		text += fmt.Sprintf("\nservice n1 big id=%d addr=10.1.%d.%d port=80 priority=%d", i, i/250, i%250, 2-i/1900)
	}
	rows := dnstest.Catalog(t, text)
	stored := func(owner string, rrtype uint16, data ...byte) dynamic.Record {
		return dynamic.Record{ID: dynamic.ID{Owner: dynamic.MakeName([]string{owner}, false), Type: rrtype, Data: data}, Key: "k", Written: time.Unix(0, 0)}
	}
	for _, c := range []command.Command{
		&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
		&command.ChangeRecords{Put: []dynamic.Record{stored("mail", mdns.TypeMX, 0, 1), stored("mail", mdns.TypeA, 10, 0, 0, 9)}, Checked: true},
	} {
		if _, err := rows.Apply(rows.Applied()+1, c); err != nil {
			t.Fatal(err)
		}
	}
	cfg := resolve.DefaultConfig()
	cfg.Records = []string{"host SSHFP 4 2 abcd"}
	exporter, err := resolve.NewZoneExporter(cfg)
	if err != nil {
		t.Fatal(err)
	}
	zone := exporter.Zone("consul.")
	records, counts := zoneOf(t, zone, rows.Snapshot()), map[string]int{}
	for _, rr := range records {
		packed := make([]byte, 1024)
		end, err := mdns.PackRR(rr, packed, 0, nil, false)
		if err == nil {
			_, _, err = mdns.UnpackRR(packed[:end], 0)
		}
		if err != nil {
			t.Errorf("%v: %v", rr, err)
		}
		key := rr.Header().Name + " " + mdns.Type(rr.Header().Rrtype).String()
		if srv, ok := rr.(*mdns.SRV); ok {
			key += fmt.Sprint(" ", srv.Priority)
		}
		counts[key]++
	}
	for key, want := range map[string]int{
		"big.service.consul. SRV 1": 100, "big.service.consul. SRV 2": 1296, "big.service.consul. A": 100,
		longTag + ".web.service.consul. A": 1, "mail.consul. A": 1, "mail.consul. MX": 0, "host.consul. SSHFP": 0,
	} {
		if counts[key] != want {
			t.Errorf("%s: %d records, want %d", key, counts[key], want)
		}
	}
	if again := zoneOf(t, zone, rows.Snapshot()); !slices.Equal(slices.Sorted(maps.Keys(again)), slices.Sorted(maps.Keys(records))) {
		t.Error("two transfers of one version differ")
	}
	var omitted []string
	zone.Omissions(t.Context(), rows.Snapshot(), func(o resolve.Omission) { omitted = append(omitted, o.String()) })
	for _, want := range []string{
		`"mail.consul." has a malformed MX record`, `"host.consul." has a malformed SSHFP record`,
		`"big.service.consul." has 2000 SRV records, of which 1396 fit`, `"` + longTag[:80] + `..." is too long for DNS`,
	} {
		if !slices.Contains(omitted, want) {
			t.Errorf("%s is not among %q", want, omitted)
		}
	}
}
