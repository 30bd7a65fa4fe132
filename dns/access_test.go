package dns_test

import (
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// reader is what a token with some rules may read by DNS. Each word is RESOURCE:NAME, and a trailing '*' is for a prefix.
func readToken(t testing.TB, words string) *resolve.Access {
	t.Helper()
	var text strings.Builder
	for word := range strings.FieldsSeq(words) {
		resource, name, _ := strings.Cut(word, ":")
		if prefix, is := strings.CutSuffix(name, "*"); is {
			resource, name = resource+"_prefix", prefix
		}
		text.WriteString(resource + ` "` + name + `" { policy = "read" }` + "\n")
	}
	rules, err := acl.ParseRules(text.String())
	if err != nil {
		t.Fatal(err)
	}
	return resolve.NewAccess(acl.Caller{AccessorID: "a1", Authorizer: acl.Compile(acl.Deny, rules)}, nil)
}

const readsAll = "service:* node:*"

// guardedWorld has what the token of TestAccess may read, and what it may not: db, and all on the node vault.
const guardedWorld = `
node n1 10.0.0.11
node vault 10.0.0.12
node a.rack 10.0.0.13
node b.cage 10.0.0.14
service n1 consul id=c port=8300
service vault consul id=c port=8300
service n1 web id=w1 addr=10.1.0.1 port=80 tags=blue
service vault web id=w2 addr=10.1.0.2 port=80 tags=green
service vault safe id=s1 addr=10.1.0.3 port=80
service n1 db id=d1 addr=10.2.0.1 port=80
service n1 sick id=k1 addr=10.1.0.4 status=critical
service n1 far id=f1 addr=db.service.consul
`

func TestAccess(t *testing.T) {
	state := dnstest.Catalog(t, guardedWorld)
	view := dnstest.SourceOf(state)
	view.Access = readToken(t, "service:web service:safe service:sick service:far service:none node:n1 node:a.rack node:rack node:gone")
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

// TestNoAccess is a token that does not exist: the zone answers, and nothing in it.
func TestNoAccess(t *testing.T) {
	state := dnstest.Catalog(t, guardedWorld)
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

// guarded is a catalog with what the token of DNS may read at the moment.
type guarded struct {
	dnstest.LiveSource
	access *resolve.Access
}

func (g *guarded) View() resolve.View {
	v := g.LiveSource.View()
	v.Access = g.access
	return v
}

// TestAccessTakenAtOnce: an answer that was kept is not given once the token may not have it, and the other way round.
func TestAccessTakenAtOnce(t *testing.T) {
	src := &guarded{LiveSource: dnstest.LiveSource{dnstest.Catalog(t, guardedWorld)}}
	d, _ := newDesk(t, src, nil)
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
			src.access = readToken(t, step.may)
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

// TestCapturedAccess: a prepared query looks for instances with a token of its own. When tokens change, it is asked for that again.
func TestCapturedAccess(t *testing.T) {
	state := dnstest.Catalog(t, guardedWorld)
	prepare(t, state, catalog.PreparedQuery{Name: "own", Service: asks("db")}, catalog.PreparedQuery{Name: "plain", Service: asks("db")})
	src := &guarded{dnstest.LiveSource{state}, readToken(t, "service:web node:*")}
	own := readToken(t, readsAll)
	src.access.Captured = func(q *catalog.PreparedQuery) *resolve.Access {
		if q.Name == "own" {
			return own
		}
		return nil
	}
	d, _ := newDesk(t, src, nil)
	try := func(ask, answer, path string) {
		t.Helper()
		if a, p := d.ask(ask); a != answer || p != path {
			t.Errorf("%s: %s by %q, want %s by %q", ask, a, p, answer, path)
		}
	}
	try("plain.query.consul. A", "REFUSED", "miss")
	try("own.query.consul. A", "10.2.0.1", "miss")
	try("own.query.consul. A", "10.2.0.1", "hit")
	own = readToken(t, "node:*")
	dnstest.Apply(t, state, &command.SetLevel{Level: 2, Lineage: catalog.Lineage{1}},
		&command.ChangeACL{Change: acl.Change{SetPolicy: &acl.Policy{ID: preparedID(9), Name: "p"}}})
	try("own.query.consul. A", "REFUSED", "miss")
	own = readToken(t, readsAll)
	own.Expires = time.Now().Add(time.Hour)
	dnstest.Apply(t, state, &command.ChangeACL{Change: acl.Change{DeletePolicy: preparedID(9)}})
	try("own.query.consul. A", "", "")
}
