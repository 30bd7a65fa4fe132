package agent

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns/dnstest"
)

func TestAliasIsResolvedByTheHostsNameServer(t *testing.T) {
	server := dnstest.Serve(t, func(_ string, w mdns.ResponseWriter, query *mdns.Msg) {
		reply := new(mdns.Msg).SetReply(query)
		if q := query.Question[0]; q.Qtype == mdns.TypeA {
			header := mdns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass, Ttl: 300}
			reply.Answer = []mdns.RR{&mdns.A{Hdr: header, A: net.IPv4(192, 0, 2, 7)}}
		}
		_ = w.WriteMsg(reply)
	})

	resolvConf := filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(resolvConf, []byte("nameserver "+server), 0o600); err != nil {
		t.Fatal(err)
	}

	a := setup{resolvConf: resolvConf}.start(t)
	a.mustPut("/v1/agent/service/register", `{"Name": "db", "Address": "db.example"}`)
	a.resolves("the alias has an address", "db.service.consul", "192.0.2.7")
	a.shows("/v1/dns/explain?name=db", 200, `"OfHost":true`)
}

func TestWhyAnAddressIsLightOrOnLoopback(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 1, 1)
		server, client := c.by["s1"], c.by["c1"]

		const register = "/v1/agent/service/register"
		server.mustPut(register, `{"Name": "web", "Weights": {"Passing": 20, "Warning": 1}}`)
		client.mustPut(register, `{"Name": "web", "ID": "canary"}`)
		client.mustPut(register, `{"Name": "web", "ID": "private", "Address": "127.0.0.1"}`)

		const why = "/v1/dns/explain?name=web"
		server.shows(why, 200, `"Verdict":"loopback","Why":"has a loopback address`)
		server.shows(why, 200, `"Why":"has a small weight, so it is in only 5 % of the answers"`)
		server.shows(why, 200, `"Light":0.05`)
	})
}
