package dns_test

import (
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

const readsAll = "service:* node:*"

func TestAccess(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.ACLWorld)
	view := dnstest.SourceOf(state)
	view.Access = dnstest.ReadToken(t, "service:web service:safe service:sick service:far service:none node:n1 node:a.rack node:rack node:gone")
	h := dnstest.NewHandler(t, view, func(c *resolve.Config) { c.Records = []string{"x.conf.service 0 TXT configured"} })
	const address = "node:read and service:read on all names, so it is not told whether something has the address"
	refused := func(ask, lacks string) dnstest.Case {
		return dnstest.Case{Ask: ask, Rcode: "REFUSED", Flags: "-", EDNS: "1232", EDE: "18 token a1 lacks " + lacks}
	}
	denied := func(ask, ede string) dnstest.Case {
		return dnstest.Case{Ask: ask, Rcode: "NXDOMAIN", Ns: dnstest.SOA("consul.", "consul.", state), EDNS: "1232", EDE: ede}
	}
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "web.service.consul. A", Answer: "web.service.consul. A 10.1.0.1"},
		{Ask: "n1.node.consul. A", Answer: "n1.node.consul. A 10.0.0.11"},
		denied("none.service.consul. A", `0 no service "none"`),
		denied("gone.node.consul. A", `0 no node "gone"`),
		denied("sick.service.consul. A", "0 1 instance: 1 critical"),

		refused("db.service.consul. SRV", `service:read on "db"`),
		refused("nothing.service.consul. A", `service:read on "nothing"`),
		refused("blue.db.service.consul. A", `service:read on "db"`),
		refused("_db._tcp.consul. SRV", `service:read on "db"`),
		refused("d1\\.n1._db._tcp.consul. SRV", `service:read on "db"`),
		refused("vault.node.consul. A", `node:read on "vault"`),
		refused("nobody.node.consul. TXT", `node:read on "nobody"`),
		refused("safe.service.consul. A", `node:read on nodes of service "safe"`),
		refused("green.web.service.consul. A", `node:read on nodes of service "web"`),
		refused("cage.node.consul. A", `node:read on "cage"`),

		{Name: "an alias to what may not be read", Ask: "far.service.consul. A", Rcode: "REFUSED", Flags: "-", Answer: "far.service.consul. CNAME db.service.consul."},
		{Name: "an ancestor of a configured record", Ask: "conf.service.consul. A", Ns: dnstest.SOA("consul.", "consul.", state)},
		{Name: "an ancestor", Ask: "rack.node.consul. A", Ns: dnstest.SOA("consul.", "consul.", state)},
		{Name: "an address in the name", Ask: "0a020001.addr.consul. A", Answer: "0a020001.addr.consul. A 10.2.0.1"},
		{Name: "the zone", Ask: "consul. NS", Answer: "consul. NS n1.node.dc1.consul.\nconsul. NS 0a00000c.addr.dc1.consul.",
			Extra: "n1.node.dc1.consul. A 10.0.0.11\n0a00000c.addr.dc1.consul. A 10.0.0.12"},
		{Name: "browsing", Ask: "_services._dns-sd._udp.consul. PTR",
			Answer: "_services._dns-sd._udp.consul. PTR _web._tcp.consul.\n_services._dns-sd._udp.consul. PTR _safe._tcp.consul.\n" +
				"_services._dns-sd._udp.consul. PTR _sick._tcp.consul.\n_services._dns-sd._udp.consul. PTR _far._tcp.consul."},
		{Name: "reverse", Ask: "11.0.0.10.in-addr.arpa. PTR", Answer: "11.0.0.10.in-addr.arpa. PTR n1.node.dc1.consul."},
		refused("12.0.0.10.in-addr.arpa. PTR", address),
		refused("99.0.0.10.in-addr.arpa. PTR", address),
	})
}

// TestNoAccess uses a token that does not exist. Only the zone's own records are answered.
func TestNoAccess(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.ACLWorld)
	view := dnstest.SourceOf(state)
	view.Access = resolve.NewAccess(acl.Caller{}, acl.ErrNotFound)
	const ede = "18 the token that answers go by is refused: ACL not found"
	dnstest.Run(t, dnstest.NewHandler(t, view, nil), []dnstest.Case{
		{Ask: "web.service.consul. A", Rcode: "REFUSED", Flags: "-", EDNS: "1232", EDE: ede},
		{Ask: "n1.node.consul. A", Rcode: "REFUSED", Flags: "-", EDNS: "1232", EDE: ede},
		{Ask: "_services._dns-sd._udp.consul. PTR", Rcode: "REFUSED", Flags: "-", EDNS: "1232", EDE: ede},
		{Ask: "consul. SOA", Answer: dnstest.SOA("consul.", "consul.", state), Ns: "consul. NS 0a00000b.addr.dc1.consul.\nconsul. NS 0a00000c.addr.dc1.consul.",
			Extra: "0a00000b.addr.dc1.consul. A 10.0.0.11\n0a00000c.addr.dc1.consul. A 10.0.0.12"},
	})
}

// aclSource is a source whose permissions can change.
type aclSource struct {
	dnstest.LiveSource
	access *resolve.Access
}

func (g *aclSource) View() resolve.View {
	v := g.LiveSource.View()
	v.Access = g.access
	return v
}

// TestAccessChangeAppliesAtOnce checks that cached answers follow a change of permissions in both directions.
func TestAccessChangeAppliesAtOnce(t *testing.T) {
	src := &aclSource{LiveSource: dnstest.LiveSource{dnstest.Catalog(t, dnstest.ACLWorld)}}
	d, _ := newMeteredCache(t, src, nil)
	for _, step := range []struct{ may, ask, answer, path string }{
		{readsAll, "db.service.consul. A", "10.2.0.1", "miss"},
		{"", "db.service.consul. A", "10.2.0.1", "hit"},
		{"", "none.service.consul. A", "NXDOMAIN", "negative"},
		{"node:* service:web", "db.service.consul. A", "REFUSED", "miss"},
		{"", "db.service.consul. A", "REFUSED", "hit"},
		{"", "none.service.consul. A", "REFUSED", "miss"},
		{"", "web.service.consul. A", "10.1.0.1, 10.1.0.2", "miss"},
		{"", "gone.node.consul. A", "NXDOMAIN", "negative"},
		{"node:n1 service:*", "green.web.service.consul. A", "REFUSED", "miss"},
		{"", "none.web.service.consul. A", "REFUSED", "miss"},
		{"", "gone.node.consul. A", "REFUSED", "miss"},
		{readsAll, "db.service.consul. A", "10.2.0.1", "miss"},
	} {
		if step.may != "" {
			src.access = dnstest.ReadToken(t, step.may)
		}
		answer, path := d.ask(step.ask)
		if answer == "10.1.0.2, 10.1.0.1" {
			answer = "10.1.0.1, 10.1.0.2"
		}
		if answer != step.answer || path != step.path {
			t.Errorf("%s with %q: %s by %q, want %s by %q", step.ask, step.may, answer, path, step.answer, step.path)
		}
	}
}

// TestCapturedAccess checks that a prepared query uses its own token, and resolves it again when tokens change.
func TestCapturedAccess(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.ACLWorld)
	dnstest.AddPreparedQueries(t, state, catalog.PreparedQuery{Name: "own", Service: dnstest.QueryFor("db")}, catalog.PreparedQuery{Name: "plain", Service: dnstest.QueryFor("db")})
	src := &aclSource{dnstest.LiveSource{state}, dnstest.ReadToken(t, "service:web node:*")}
	own := dnstest.ReadToken(t, readsAll)
	src.access.Captured = func(q *catalog.PreparedQuery) *resolve.Access {
		if q.Name == "own" {
			return own
		}
		return nil
	}
	d, _ := newMeteredCache(t, src, nil)
	try := func(ask, answer, path string) {
		t.Helper()
		if a, p := d.ask(ask); a != answer || p != path {
			t.Errorf("%s: %s by %q, want %s by %q", ask, a, p, answer, path)
		}
	}
	try("plain.query.consul. A", "REFUSED", "miss")
	try("own.query.consul. A", "10.2.0.1", "miss")
	try("own.query.consul. A", "10.2.0.1", "hit")
	own = dnstest.ReadToken(t, "node:*")
	dnstest.Apply(t, state, &command.SetLevel{Level: 2, Lineage: catalog.Lineage{1}},
		&command.ChangeACL{Change: acl.Change{SetPolicy: &acl.Policy{ID: dnstest.PreparedID(9), Name: "p"}}})
	try("own.query.consul. A", "REFUSED", "miss")
	own = dnstest.ReadToken(t, readsAll)
	own.Expires = time.Now().Add(time.Hour)
	dnstest.Apply(t, state, &command.ChangeACL{Change: acl.Change{DeletePolicy: dnstest.PreparedID(9)}})
	try("own.query.consul. A", "", "")
}
