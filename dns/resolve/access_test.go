package resolve_test

import (
	"testing"

	"muster/catalog/acl"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

func TestAccess(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.ACLWorld)
	view := dnstest.SourceOf(state)
	view.Access = dnstest.ReadToken(t, "service:web service:safe service:sick service:far service:none node:n1 node:a.rack node:rack node:gone")
	h := dnstest.NewHandler(t, view, func(c *resolve.Config) { c.Records = []string{"x.conf.service 0 TXT configured"} })
	const address = "node:read and service:read on all names, so the answer does not reveal whether the address is in use"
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
