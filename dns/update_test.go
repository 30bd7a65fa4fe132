package dns_test

import (
	"context"
	"encoding/base64"
	"log/slog"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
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
	"muster/metrics"
)

// zoneUpdater sends signed updates to a catalog.
type zoneUpdater struct {
	t *testing.T
	*dns.Updater
	state *state.State
}

var tsigSecret = []byte("0123456789abcdef0123456789abcdef")

func (u *zoneUpdater) apply(c command.Command) {
	u.t.Helper()
	if _, err := u.state.Apply(u.state.Applied()+1, c); err != nil {
		u.t.Fatal(err)
	}
}

// oneServer applies commands to a state, as a cluster of one server does.
type oneServer struct{ state *state.State }

func (s oneServer) Apply(_ context.Context, c command.Command) (command.Result, error) {
	return s.state.Apply(s.state.Applied()+1, c)
}

func newZoneUpdater(t *testing.T, state *state.State, adjust func(*resolve.Config)) (*zoneUpdater, *dns.Handler) {
	h := dnstest.NewHandler(t, dnstest.LiveSource{State: state}, adjust)
	u := &zoneUpdater{t: t, state: state, Updater: &dns.Updater{Handler: h, State: state, Raft: oneServer{state}, Logger: slog.New(slog.DiscardHandler)}}
	return u, h
}

// send sends an update that adds records to a zone, and returns the reply's rcode and extended error.
func (u *zoneUpdater) send(key, zone string, records ...string) string {
	u.t.Helper()
	return u.exchange(u.sign(key, zone, nil, records...))
}

// signed is a message with what is needed to verify its reply.
type signed struct {
	wire []byte
	id   uint16
	mac  string
}

// sign builds an update that adds records, with the prerequisite that the unused names have none.
func (u *zoneUpdater) sign(key, zone string, unused []string, records ...string) signed {
	u.t.Helper()
	m := new(mdns.Msg).SetUpdate(zone)
	for _, name := range unused {
		m.NameNotUsed([]mdns.RR{&mdns.ANY{Hdr: mdns.RR_Header{Name: name}}})
	}
	for _, text := range records {
		rr, err := mdns.NewRR(text)
		if err != nil {
			u.t.Fatal(err)
		}
		m.Insert([]mdns.RR{rr})
	}
	m.SetEdns0(1232, false)
	msg, mac := []byte(nil), ""
	var err error
	if key == "" {
		msg, err = m.Pack()
	} else {
		m.SetTsig(key+".", mdns.HmacSHA256, 300, time.Now().Unix())
		msg, mac, err = mdns.TsigGenerate(m, base64.StdEncoding.EncodeToString(tsigSecret), "", false)
	}
	if err != nil {
		u.t.Fatal(err)
	}
	return signed{msg, m.Id, mac}
}

func (u *zoneUpdater) exchange(m signed) string {
	u.t.Helper()
	reply, err := u.Answer(u.t.Context(), netip.MustParseAddr("192.0.2.1"), m.wire)
	if err != nil {
		u.t.Fatal(err)
	}
	out := new(mdns.Msg)
	if err := out.Unpack(reply); err != nil || out.Id != m.id || !out.Response || out.Opcode != mdns.OpcodeUpdate {
		u.t.Fatalf("the reply is %v, %v", out, err)
	}
	text := mdns.RcodeToString[out.Rcode]
	if o := out.IsEdns0(); o != nil && len(o.Option) > 0 {
		text += " " + o.Option[0].(*mdns.EDNS0_EDE).ExtraText
	}
	if m.mac != "" && out.Rcode != mdns.RcodeNotAuth && out.Rcode != mdns.RcodeNotImplemented {
		if err := mdns.TsigVerify(reply, base64.StdEncoding.EncodeToString(tsigSecret), m.mac, false); err != nil {
			u.t.Errorf("%s: the client does not take the reply: %v", text, err)
		}
	}
	return text
}

func TestUpdates(t *testing.T) {
	state := dnstest.Catalog(t, `
		node srv1 10.0.0.1
		service srv1 consul port=8300
		service srv1 web addr=10.1.0.1 port=80`)
	u, h := newZoneUpdater(t, state, func(c *resolve.Config) {
		c.AltDomain, c.Records = "alt.example", []string{"www A 192.0.2.1"}
		c.ReverseNetworks = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	})
	if got := u.send("all", "consul.", "a.consul. 60 A 192.0.2.5"); got != "NOTIMP" {
		t.Errorf("before there is a key: %s", got)
	}
	u.apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	u.apply(&command.SetTSIGKey{Key: dynamic.Key{Name: "all", Algorithm: "hmac-sha256", Secret: tsigSecret, Names: []string{"*", "@", "10.0.0.0/8", "*.9.10.in-addr.arpa."}}})
	for _, tt := range []struct{ key, zone, records, want string }{
		{"", "consul.", "a.consul. 60 A 192.0.2.5", "REFUSED updates have to be signed with a key"},
		{"other", "consul.", "a.consul. 60 A 192.0.2.5", "NOTAUTH TSIG: BADKEY"},
		{"all", "example.", "a.example. 60 A 192.0.2.5", "NOTAUTH example. is not a zone of this server"},
		{"all", "dhcp.consul.", "a.dhcp.consul. 60 A 192.0.2.5", "NOTAUTH dhcp.consul. is not a zone of this server"},
		{"all", "consul.", "a.alt.example. 60 A 192.0.2.5", "NOTZONE a.alt.example. is outside the zone"},
		{"all", "consul.", "www.consul. 60 A 192.0.2.5", "REFUSED www: the name has configured records (dns_records)"},
		{"all", "consul.", "web.service.consul. 60 A 192.0.2.5", "REFUSED web.service: names of services, nodes and prepared queries come from the catalog; only _acme-challenge may be written below them"},
		{"all", "consul.", "free.service.consul. 60 A 192.0.2.5", "REFUSED free.service: names of services, nodes and prepared queries come from the catalog; only _acme-challenge may be written below them"},
		{"all", "consul.", "x.node.consul. 60 A 192.0.2.5", "REFUSED x.node: names of services, nodes and prepared queries come from the catalog; only _acme-challenge may be written below them"},
		{"all", "consul.", "_web._tcp.consul. 60 SRV 1 1 1 a.consul.", "REFUSED _web._tcp: it is the name of service web"},
		{"all", "consul.", "web.query.consul. 60 A 192.0.2.5", `REFUSED web.query: names under "query" are reserved`},
		{"all", "consul.", "node.dc1.consul. 60 A 192.0.2.5", "REFUSED node.dc1: the name is reserved for names below it"},
		{"all", "consul.", "consul. 60 DS 1 13 99 00", "REFUSED @: the DS records of a zone belong into its parent"},
		{"all", "consul.", "ns.consul. 60 A 192.0.2.5", "REFUSED ns: ns is the name of this domain's servers"},
		{"all", "consul.", "consul. 60 CNAME a.consul.", "REFUSED @: the domain itself has SOA and NS records, and there can be no other record beside a CNAME"},
		{"all", "10.in-addr.arpa.", "1.0.0.10.in-addr.arpa. 60 PTR a.consul.", "REFUSED 1.0.0.10.in-addr.arpa.: a node or service in the catalog has the address"},
		{"all", "consul.", "*.consul. 60 A 192.0.2.5", "REFUSED *: wildcards are not served"},
		{"all", "10.in-addr.arpa.", "*.0.9.10.in-addr.arpa. 60 PTR a.consul.", "REFUSED *.0.9.10.in-addr.arpa.: wildcards are not served"},
		{"all", "consul.", `a.b\255.consul. 60 A 192.0.2.5`, `REFUSED a.b\255: a label ends in octet 255, which stands for the end of a gap between signed names`},

		{"all", "consul.", "a.dhcp.consul. 60 A 10.9.0.1;_acme-challenge.web.service.consul. 60 TXT x;_ldap._tcp.consul. 60 SRV 1 1 389 a.dhcp.consul.", "NOERROR"},
		{"all", "consul.", "consul. 60 TXT v=spf1;alias.consul. 60 CNAME a.dhcp.consul.", "NOERROR"},
		{"all", "consul.", "ingress.k8s.consul. 60 A 10.9.1.1;node.dhcp.consul. 60 A 10.9.1.2;a.node.dhcp.consul. 60 A 10.9.1.3", "NOERROR"},
		{"all", "consul.", "ingress.consul. 60 A 10.9.1.4;_acme-challenge.web.query.consul. 60 TXT y", "NOERROR"},
		{"all", "alt.example.", "printer.alt.example. 60 A 10.9.0.2", "NOERROR"},
		{"all", "10.in-addr.arpa.", "1.0.9.10.in-addr.arpa. 60 PTR a.dhcp.consul.", "NOERROR"},
	} {
		if got := u.send(tt.key, tt.zone, strings.Split(tt.records, ";")...); got != tt.want {
			t.Errorf("%s in %s: %s, want %s", tt.records, tt.zone, got, tt.want)
		}
	}
	ns := dnstest.SOA("consul.", "consul.", state)
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "A.dhcp.consul. A", Answer: "A.dhcp.consul. 60 A 10.9.0.1"},
		{Ask: "a.dhcp.alt.example. A", Answer: "a.dhcp.alt.example. 60 A 10.9.0.1"},
		{Ask: "printer.consul. A", Answer: "printer.consul. 60 A 10.9.0.2"},
		{Ask: "alias.consul. A", Answer: "alias.consul. 60 CNAME a.dhcp.consul.\na.dhcp.consul. 60 A 10.9.0.1"},
		{Ask: "consul. TXT", Answer: `consul. 60 TXT "v=spf1"`},
		{Ask: "_acme-challenge.web.service.consul. TXT", Answer: `_acme-challenge.web.service.consul. 60 TXT "x"`},
		{Ask: "web.service.consul. A", Answer: "web.service.consul. A 10.1.0.1"},
		{Ask: "1.0.9.10.in-addr.arpa. PTR", Answer: "1.0.9.10.in-addr.arpa. 60 PTR a.dhcp.consul."},
		{Ask: "ingress.k8s.consul. A", Answer: "ingress.k8s.consul. 60 A 10.9.1.1"},
		{Ask: "node.dhcp.consul. A", Answer: "node.dhcp.consul. 60 A 10.9.1.2"},
		{Ask: "a.node.dhcp.consul. A", Answer: "a.node.dhcp.consul. 60 A 10.9.1.3"},
		{Ask: "ingress.consul. A", Answer: "ingress.consul. 60 A 10.9.1.4"},
		{Ask: "_acme-challenge.web.query.consul. TXT", Answer: `_acme-challenge.web.query.consul. 60 TXT "y"`},
		{Name: "another type", Ask: "a.dhcp.consul. TXT", Ns: ns},
		{Name: "above a record", Ask: "dhcp.consul. A", Ns: ns},
		{Name: "beside a record", Ask: "b.dhcp.consul. A", Rcode: "NXDOMAIN", Ns: ns},
	})

	// A service and a node that are registered later hide the records, which stay stored.
	u.apply(&command.Register{Node: catalog.Node{Name: "n2", Address: "10.9.0.1"}, Instance: &catalog.Instance{ID: "ldap", Name: "ldap", Port: 389, Weights: catalog.DefaultWeights}})
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "_ldap._tcp.consul. SRV", Answer: "_ldap._tcp.consul. SRV 1 1 389 n2.node.dc1.consul.", Extra: "n2.node.dc1.consul. A 10.9.0.1"},
		{Ask: "1.0.9.10.in-addr.arpa. PTR", Answer: "1.0.9.10.in-addr.arpa. PTR n2.node.dc1.consul."},
	})
	q, err := resolve.NewQuestion("_ldap._tcp.consul", "SRV", true)
	if err != nil {
		t.Fatal(err)
	}
	if w := h.Explain(q).Steps[0].Written; len(w.Records) != 1 || w.HiddenBy != "service ldap" {
		t.Errorf("why says %+v", w)
	}
	u.apply(&command.Deregister{Node: "n2"})
	dnstest.Run(t, h, []dnstest.Case{{Ask: "_ldap._tcp.consul. SRV", Answer: "_ldap._tcp.consul. 60 SRV 1 1 389 a.dhcp.consul.", Extra: "a.dhcp.consul. 60 A 10.9.0.1"}})
}

// A key must not take over the names of a datacenter that joins later.
func TestDatacenterHidesDynamicRecords(t *testing.T) {
	rows := dnstest.Catalog(t, "node n1 10.0.0.1")
	u, _ := newZoneUpdater(t, rows, nil)
	u.apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	u.apply(&command.SetTSIGKey{Key: dynamic.Key{Name: "all", Algorithm: "hmac-sha256", Secret: tsigSecret, Names: []string{"*"}}})
	if got := u.send("all", "consul.", "web.service.dc2.consul. 60 A 192.0.2.66"); got != "NOERROR" {
		t.Fatal(got)
	}
	remote := dnstest.Catalog(t, "node far 10.2.0.1\nservice far web port=80")
	joined := &remoteView{rows, remote}
	dnstest.Run(t, dnstest.NewHandler(t, joined, nil), []dnstest.Case{{Ask: "web.service.dc2.consul. A", Answer: "web.service.dc2.consul. A 10.2.0.1"}})
}

// A key cannot take the name of a service in several datacenters, but it can prove that it owns one.
func TestUpdatesBelowSeveralDatacenters(t *testing.T) {
	u, _ := newZoneUpdater(t, dnstest.Catalog(t, "node n1 10.0.0.1"), nil)
	u.apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	u.apply(&command.SetTSIGKey{Key: dynamic.Key{Name: "all", Algorithm: "hmac-sha256", Secret: tsigSecret, Names: []string{"*"}}})
	for record, want := range map[string]string{
		"web.service.all.dcs.consul. 60 A 192.0.2.66":           "REFUSED",
		"_web._tcp.nearest.dcs.consul. 60 SRV 1 1 1 a.example.": "REFUSED",
		"_acme-challenge.web.service.all.dcs.consul. 60 TXT x":  "NOERROR",
		"dcs.consul. 60 A 192.0.2.66":                           "NOERROR",
	} {
		if got := u.send("all", "consul.", record); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, want %s", record, got, want)
		}
	}
}

// remoteView is a source that knows the datacenter dc2.
type remoteView struct{ own, dc2 *state.State }

func (v *remoteView) View() resolve.View {
	return resolve.View{Snapshot: v.own.Snapshot(), Ready: true, Remote: dnstest.Remote(func(dc string) (resolve.View, bool) {
		return resolve.View{Snapshot: v.dc2.Snapshot(), Ready: true}, dc == "dc2"
	})}
}

// nsupdate finds the zone with a signed SOA query. A client agent has no keys, so a server must answer it.
func TestSignedSOAQueryAtAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := dnstest.Catalog(t, "node n1 10.0.0.1")
		server := newSigningServer(t, rows, func(c *resolve.Config) { c.SOA.Refresh = 1 })
		client := server.client(t, dnstest.Catalog(t, "node n1 10.0.0.1"), "", nil)
		secret := base64.StdEncoding.EncodeToString(tsigSecret)
		ask := func() (refresh uint32, verified error) {
			query, mac, err := mdns.TsigGenerate(new(mdns.Msg).SetQuestion("a.dhcp.consul.", mdns.TypeSOA).SetTsig("k.", mdns.HmacSHA256, 300, time.Now().Unix()), secret, "", false)
			if err != nil {
				t.Fatal(err)
			}
			return client.exchange(query).Ns[0].(*mdns.SOA).Refresh, mdns.TsigVerify(dnstest.Exchange(client.Handler, query, true), secret, mac, false)
		}
		if refresh, _ := ask(); refresh == 1 {
			t.Error("the client passes on the answer of a server that has checked no key")
		}
		u := zoneUpdater{t: t, state: rows}
		u.apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
		u.apply(&command.SetTSIGKey{Key: dynamic.Key{Name: "k", Algorithm: "hmac-sha256", Secret: tsigSecret, Names: []string{"*"}}})
		if _, err := ask(); err != nil {
			t.Errorf("the reply does not verify: %v", err)
		}
	})
}

// drawDynamic writes or removes a dynamic record.
func drawDynamic(t *rapid.T) command.Command {
	owner, err := dynamic.ParseName(rapid.SampledFrom([]string{
		"w", "x.w", "@", "_s0._tcp", "fixed", "deep.er", "ingress.k8s", "node.dhcp", "_acme-challenge.s0.service", "_acme-challenge", "9.0.0.10.in-addr.arpa.", "12.1.0.10.in-addr.arpa.",
	}).Draw(t, "owner"))
	if err != nil {
		t.Fatal(err)
	}
	id := dynamic.ID{Owner: owner, Type: mdns.TypeA, Data: []byte{10, 8, 0, byte(rapid.IntRange(1, 3).Draw(t, "host"))}}
	if rapid.Bool().Draw(t, "text") {
		id.Type, id.Data = mdns.TypeTXT, []byte("\x02hi")
	}
	if rapid.IntRange(0, 2).Draw(t, "gone") == 0 {
		return &command.ChangeRecords{Remove: []dynamic.ID{id}, Checked: true}
	}
	return &command.ChangeRecords{Put: []dynamic.Record{{ID: id, TTL: 60, Key: "k", Written: time.Unix(0, 0)}}, Checked: true}
}

// TestRepeatedUpdate checks that a repeated message gets the same rcode and changes nothing.
func TestRepeatedUpdate(t *testing.T) {
	state := state.New()
	u, _ := newZoneUpdater(t, state, nil)
	registry := metrics.New(metrics.Build{})
	u.Metrics = registry.Updates
	u.apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	u.apply(&command.SetTSIGKey{Key: dynamic.Key{Name: "all", Algorithm: "hmac-sha256", Secret: tsigSecret, Names: []string{"*"}}})
	first := u.sign("all", "consul.", []string{"a.consul."}, "a.consul. 60 A 192.0.2.5")
	second := u.sign("all", "consul.", []string{"a.consul."}, "a.consul. 60 A 192.0.2.6")
	for _, step := range []struct {
		message signed
		want    string
	}{{first, "NOERROR"}, {first, "NOERROR"}, {second, "YXDOMAIN a.consul. exists"}, {second, "YXDOMAIN the same message was refused before"}} {
		if got := u.exchange(step.message); got != step.want {
			t.Errorf("%s, want %s", got, step.want)
		}
	}
	records, _ := state.Snapshot().Records("")
	drop := &command.DropRecords{}
	for _, r := range records {
		drop.Records = append(drop.Records, command.DroppedRecord{ID: r.ID, ModifyIndex: r.ModifyIndex})
	}
	u.apply(drop)
	for _, replayed := range []signed{first, second} {
		u.exchange(replayed)
	}
	if records, _ := state.Snapshot().Records(""); len(records) > 0 {
		t.Errorf("a recorded message writes %d records", len(records))
	}
	reading, err := registry.Read()
	if err != nil {
		t.Fatal(err)
	}
	counted := map[string]float64{}
	for _, c := range reading.Counters {
		if c.Name == "muster_dns_updates_total" && c.Value > 0 {
			counted[c.Labels["result"]] = c.Value
		}
	}
	if want := map[string]float64{"made": 1, "refused": 1, "repeated": 4}; !maps.Equal(counted, want) {
		t.Errorf("counted %v, want %v", counted, want)
	}
}
