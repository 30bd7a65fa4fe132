package resolve_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// TestOtherDatacenters queries remote datacenters whose copies are in various states, and an unknown one.
func TestOtherDatacenters(t *testing.T) {
	state := dnstest.Catalog(t, `
node n1 10.0.0.11
service n1 web id=web-1 port=80
service n1 away id=away-1 addr=web.service.dc2.consul port=80`)
	there := dnstest.Catalog(t, `
node far 10.9.0.1
service far web id=web-9 port=90 tags=blue
service far sick id=sick-9 status=critical
service far back id=back-9 addr=web.service.consul port=80`)
	views := map[string]resolve.View{
		"dc2":   {Snapshot: there.Snapshot(), Ready: true},
		"old":   {Snapshot: there.Snapshot(), Ready: true, Age: time.Minute},
		"stale": {Snapshot: there.Snapshot(), Ready: true, Age: 2 * time.Hour},
		"new":   {},
	}
	src := dnstest.FixedSource{Snapshot: state.Snapshot(), Ready: true, Remote: dnstest.Remote(func(dc string) (resolve.View, bool) {
		v, known := views[catalog.Fold(dc)]
		return v, known
	})}
	h := dnstest.NewHandler(t, src, func(c *resolve.Config) { c.MaxStale = time.Hour })
	consul := dnstest.SOA("consul.", "consul.", state) // the local zone's SOA, not the remote catalog's
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "web.service.consul. A", Answer: "web.service.consul. A 10.0.0.11"},
		{Ask: "web.service.dc2.consul. A", Answer: "web.service.dc2.consul. A 10.9.0.1"},
		{Ask: "blue.web.service.DC2.consul. A", Answer: "blue.web.service.DC2.consul. A 10.9.0.1"},
		{Ask: "web.service.dc2.consul. SRV", Answer: "web.service.dc2.consul. SRV 1 1 90 far.node.dc2.consul.",
			Extra: "far.node.dc2.consul. A 10.9.0.1"},
		{Ask: "far.node.dc2.consul. A", Answer: "far.node.dc2.consul. A 10.9.0.1"},
		{Ask: "far.node.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "n1.node.dc2.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "sick.service.dc2.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: "0 1 instance: 1 critical"},
		{Ask: "dc2.consul. A", Ns: consul},
		{Name: "an alias leads abroad", Ask: "away.service.consul. A",
			Answer: "away.service.consul. CNAME web.service.dc2.consul.\nweb.service.dc2.consul. A 10.9.0.1"},
		{Name: "and back", Ask: "back.service.dc2.consul. A",
			Answer: "back.service.dc2.consul. CNAME web.service.consul.\nweb.service.consul. A 10.0.0.11"},
		{Name: "a copy not current", Ask: "web.service.old.consul. A", Answer: "web.service.old.consul. A 10.9.0.1",
			EDNS: "1232", EDE: `3 the copy of datacenter "old" is 1m0s old`},
		{Name: "too old", Ask: "web.service.stale.consul. A", Flags: "-", Rcode: "SERVFAIL"},
		{Name: "known and not reached yet", Ask: "web.service.new.consul. A", Flags: "-", Rcode: "SERVFAIL"},
		{Name: "unknown", Ask: "web.service.dc9.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232",
			EDE: `0 no datacenter "dc9"; services are NAME.service, nodes NODE.node`},
	})
}

// TestAgeOfOtherDatacenters checks that max_stale_by_datacenter overrides max_stale for that datacenter only.
func TestAgeOfOtherDatacenters(t *testing.T) {
	here, there := dnstest.Catalog(t, "node n1 10.0.0.11"), dnstest.Catalog(t, "node far 10.9.0.1\nservice far web")
	q := dnstest.QueryFor("web")
	q.Failover.Datacenters = []string{"us"}
	dnstest.AddPreparedQueries(t, here, catalog.PreparedQuery{Name: "web", Service: q})
	src := dnstest.FixedSource{Snapshot: here.Snapshot(), Ready: true, Remote: dnstest.Remote(func(string) (resolve.View, bool) {
		return resolve.View{Snapshot: there.Snapshot(), Ready: true, Age: 20 * time.Second}, true
	})}
	for _, tt := range []struct {
		name     string
		change   func(*resolve.Config)
		us, ap   string // rcodes
		failover string
	}{
		{"default", func(*resolve.Config) {}, "", "", ""},
		{"less for us", func(c *resolve.Config) { c.MaxStaleOf = map[string]time.Duration{"US": 10 * time.Second} }, "SERVFAIL", "", ""},
		{"more for us", func(c *resolve.Config) {
			c.MaxStale, c.MaxStaleOf = 10*time.Second, map[string]time.Duration{"us": 30 * time.Second}
		}, "", "SERVFAIL", "SERVFAIL"},
		{"nothing stale", func(c *resolve.Config) {
			c.AllowStale, c.MaxStaleOf = false, map[string]time.Duration{"us": 30 * time.Second}
		}, "SERVFAIL", "SERVFAIL", "SERVFAIL"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := dnstest.NewHandler(t, src, tt.change)
			for name, want := range map[string]string{"web.service.us.consul.": tt.us, "web.service.ap.consul.": tt.ap, "web.query.consul.": tt.failover} {
				c := dnstest.Case{Ask: name + " A", Answer: name + " A 10.9.0.1", Rcode: want}
				if want != "" {
					c.Answer, c.Flags = "", "-"
				}
				dnstest.Run(t, h, []dnstest.Case{c})
			}
		})
	}
}

// TestExplainReportsRemoteAge checks that an explanation has the age of the remote copy, not of the local catalog.
func TestExplainReportsRemoteAge(t *testing.T) {
	here, there := dnstest.Catalog(t, "node n1 10.0.0.11\nservice n1 away addr=web.service.us.consul"), dnstest.Catalog(t, "node far 10.9.0.1\nservice far web\nservice far db")
	q := dnstest.QueryFor("db")
	q.Failover.Datacenters = []string{"us"}
	dnstest.AddPreparedQueries(t, here, catalog.PreparedQuery{Name: "db", Service: q})
	view := resolve.View{Snapshot: here.Snapshot(), Ready: true, Remote: dnstest.Remote(func(string) (resolve.View, bool) {
		return resolve.View{Snapshot: there.Snapshot(), Ready: true, Age: time.Hour}, true
	})}
	r, err := resolve.NewResolver(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	for name, from := range map[string]string{
		"n1.node.consul": "", "web.service.US.consul": "us", "none.service.us.consul": "us", "away.service.consul": "us", "db.query.consul": "us",
	} {
		question, err := resolve.NewQuestion(name, "A", true)
		if err != nil {
			t.Fatal(err)
		}
		e := r.Explain(question, view, rand.New(rand.NewPCG(1, 2)))
		age, index := time.Duration(0), here.Applied()
		if from != "" {
			age, index = time.Hour, there.Applied()
		}
		if e.Answer.Copy.Datacenter != from || e.Age != age || e.Index != index {
			t.Errorf("%s: copy %+v, age %v, index %d", name, e.Answer.Copy, e.Age, e.Index)
		}
	}
}

// TestTranslatedAddresses checks that translate_wan_addrs answers remote datacenters with their WAN addresses.
func TestTranslatedAddresses(t *testing.T) {
	here, there := dnstest.Catalog(t, "node n1 10.0.0.11"), state.New()
	wan := func(a string) map[string]string {
		return map[string]string{"lan": "10.9.0.1", "lan_ipv4": "10.9.0.1", "wan": a, "wan_ipv4": a}
	}
	for i, c := range []*command.Register{
		{Node: catalog.Node{Name: "far", Address: "10.9.0.1", TaggedAddresses: wan("192.0.2.1")},
			Instance: &catalog.Instance{ID: "web", Name: "web", Port: 80, Weights: catalog.DefaultWeights}},
		{Node: catalog.Node{Name: "far", Address: "10.9.0.1", TaggedAddresses: wan("192.0.2.1")},
			Instance: &catalog.Instance{ID: "db", Name: "db", Address: "10.9.0.2", Port: 80, Weights: catalog.DefaultWeights,
				TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "192.0.2.2", Port: 8080}}}},
	} {
		if _, err := there.Apply(uint64(i+1), c); err != nil {
			t.Fatal(err)
		}
	}
	src := dnstest.FixedSource{Snapshot: here.Snapshot(), Ready: true, Remote: dnstest.Remote(func(string) (resolve.View, bool) {
		return resolve.View{Snapshot: there.Snapshot(), Ready: true}, true
	})}
	for translate, want := range map[bool][3]string{false: {"10.9.0.1", "10.9.0.2", "80 0a090002"}, true: {"192.0.2.1", "192.0.2.2", "8080 c0000202"}} {
		dnstest.Run(t, dnstest.NewHandler(t, src, func(c *resolve.Config) { c.TranslateWAN = translate }), []dnstest.Case{
			{Ask: "far.node.dc2.consul. A", Answer: "far.node.dc2.consul. A " + want[0]},
			{Ask: "web.service.dc2.consul. A", Answer: "web.service.dc2.consul. A " + want[0]},
			{Ask: "db.service.dc2.consul. A", Answer: "db.service.dc2.consul. A " + want[1]},
			{Ask: "db.service.dc2.consul. SRV", Answer: "db.service.dc2.consul. SRV 1 1 " + want[2] + ".addr.dc2.consul.",
				Extra: want[2][len(want[2])-8:] + ".addr.dc2.consul. A " + want[1]},
			{Ask: `db\.far._db._tcp.dc2.consul. SRV`, Answer: `db\.far._db._tcp.dc2.consul. SRV 1 1 ` + want[2] + ".addr.dc2.consul.",
				Extra: want[2][len(want[2])-8:] + ".addr.dc2.consul. A " + want[1]},
		})
	}
}
