package resolve_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

func TestPreparedQueries(t *testing.T) {
	state := dnstest.Catalog(t, `
node n1 10.0.0.11 meta.rack=a
node n2 10.0.0.12
service n1 web id=w1 addr=10.1.0.1 port=80 tags=v1,blue weights=3/1 meta.zone=x
service n2 web id=w2 port=81 tags=v1 status=warning
service n2 web id=w3 addr=10.1.0.3 port=82 status=critical
service n1 six id=six addr=2001:db8::1 port=1
service n1 host id=host addr=www.example.com port=1
service n1 sick id=sick status=critical`)
	failover := dnstest.QueryFor("sick")
	failover.Failover.Targets = []catalog.QueryTarget{{Service: "none"}, {Service: "six"}}
	blue, notBlue, passing, ignoring, zoned := dnstest.QueryFor("web"), dnstest.QueryFor("web"), dnstest.QueryFor("web"), dnstest.QueryFor("web"), dnstest.QueryFor("web")
	blue.Tags, notBlue.Tags = []string{"BLUE", "v1"}, []string{"!blue"}
	passing.OnlyPassing, ignoring.IgnoreCheckIDs = true, []string{"service:w2", "service:w3"}
	zoned.ServiceMeta, zoned.NodeMeta = map[string]string{"zone": "x"}, map[string]string{"rack": "b"}
	tagged := dnstest.QueryFor("web")
	tagged.Tags = []string{"${match(1)}"}
	dnstest.AddPreparedQueries(t, state,
		catalog.PreparedQuery{ID: dnstest.PreparedID(1), Name: "Web", Service: dnstest.QueryFor("web"), TTL: "30s"},
		catalog.PreparedQuery{Name: "blue", Service: blue}, catalog.PreparedQuery{Name: "not-blue", Service: notBlue},
		catalog.PreparedQuery{Name: "passing", Service: passing}, catalog.PreparedQuery{Name: "ignoring", Service: ignoring},
		catalog.PreparedQuery{Name: "zoned", Service: zoned}, catalog.PreparedQuery{Name: "next", Service: failover},
		catalog.PreparedQuery{Name: "host", Service: dnstest.QueryFor("host")}, catalog.PreparedQuery{Name: "sick", Service: dnstest.QueryFor("sick")},
		catalog.PreparedQuery{Name: "none", Service: dnstest.QueryFor("none")}, catalog.PreparedQuery{Name: "a.dotted", Service: dnstest.QueryFor("six")},
		catalog.PreparedQuery{Name: "tag-", Template: &catalog.QueryTemplate{Regexp: "^tag-(.*)$"}, Service: tagged},
	)
	h := dnstest.NewHandler(t, dnstest.LiveSource{State: state}, func(c *resolve.Config) { c.ServiceTTL = map[string]time.Duration{"web": 5 * time.Second} })
	consul := dnstest.SOA("consul.", "consul.", state)
	const both = "web.query.consul. 30 A 10.1.0.1\nweb.query.consul. 30 A 10.0.0.12"
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "web.query.consul. A", Answer: both},
		{Ask: "WEB.Query.consul. A", Answer: strings.ReplaceAll(both, "web.query.consul.", "WEB.Query.consul.")},
		{Ask: "web.query.dc1.consul. A", Answer: strings.ReplaceAll(both, "query.", "query.dc1.")},
		{Ask: "_web._tcp.query.consul. A", Answer: strings.ReplaceAll(both, "web.query.", "_web._tcp.query.")},
		{Ask: "_web._any.query.consul. A", Answer: strings.ReplaceAll(both, "web.query.", "_web._any.query.")},
		{Ask: dnstest.PreparedID(1) + ".query.consul. A", Answer: strings.ReplaceAll(both, "web.query.", dnstest.PreparedID(1)+".query.")},
		{Ask: "web.query.consul. AAAA", Ns: consul},
		{Ask: "web.query.consul. SRV",
			Answer: "web.query.consul. 30 SRV 1 3 80 0a010001.addr.dc1.consul.\nweb.query.consul. 30 SRV 1 1 81 n2.node.dc1.consul.",
			Extra:  "0a010001.addr.dc1.consul. 30 A 10.1.0.1\nn2.node.dc1.consul. 30 A 10.0.0.12"},
		{Ask: "blue.query.consul. A", Answer: "blue.query.consul. 5 A 10.1.0.1"},
		{Ask: "not-blue.query.consul. A", Answer: "not-blue.query.consul. 5 A 10.0.0.12"},
		{Ask: "passing.query.consul. A", Answer: "passing.query.consul. 5 A 10.1.0.1"},
		{Ask: "ignoring.query.consul. A", Answer: "ignoring.query.consul. 5 A 10.1.0.1\nignoring.query.consul. 5 A 10.0.0.12\nignoring.query.consul. 5 A 10.1.0.3"},
		{Ask: "tag-BLUE.query.consul. A", Answer: "tag-BLUE.query.consul. 5 A 10.1.0.1"},
		{Ask: "next.query.consul. AAAA", Answer: "next.query.consul. AAAA 2001:db8::1"},
		{Ask: "host.query.consul. A", Answer: "host.query.consul. CNAME www.example.com."},
		{Ask: "_host._tcp.query.consul. A", Ns: consul},
		{Ask: "zoned.query.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: "0 no instance has the tags and meta that the prepared query requires"},
		{Ask: "sick.query.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: "0 1 instance: 1 critical"},
		{Ask: "none.query.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: `0 no service "none"`},
		{Ask: "tag-none.query.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "other.query.consul. A", Rcode: "NXDOMAIN", Ns: consul, EDNS: "1232", EDE: "0 there is no such prepared query"},
		{Ask: "web.query.dc9.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "dotted.query.consul. A", Ns: consul},
		{Ask: "_a.dotted._tcp.query.consul. SRV", Answer: "_a.dotted._tcp.query.consul. SRV 1 1 1 20010db8000000000000000000000001.addr.dc1.consul.",
			Extra: "20010db8000000000000000000000001.addr.dc1.consul. AAAA 2001:db8::1"},
		{Ask: "_A.Dotted._any.query.dc1.consul. AAAA", Answer: "_A.Dotted._any.query.dc1.consul. AAAA 2001:db8::1"},
		{Ask: "dotted._tcp.query.consul. SRV", Ns: consul},
		{Ask: "b.dotted._tcp.query.consul. SRV", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "_b.dotted._tcp.query.consul. SRV", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "web._tcp.query.consul. SRV", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "_tcp.query.consul. A", Ns: consul},
		{Ask: "_x._tcp.query.consul. A", Rcode: "NXDOMAIN", Ns: consul},
		{Ask: "query.consul. A", Ns: consul},
	})
}

// TestPreparedQueriesFailOver fails over from the local datacenter to a remote one, and the other way.
func TestPreparedQueriesFailOver(t *testing.T) {
	home, far := dnstest.Catalog(t, "node n1 10.0.0.1\nservice n1 web status=critical\nservice n1 db"), dnstest.Catalog(t, "node far 10.9.0.1\nservice far web port=9")
	nearest, listed, lost, back := dnstest.QueryFor("web"), dnstest.QueryFor("web"), dnstest.QueryFor("web"), dnstest.QueryFor("db")
	nearest.Failover.NearestN = 1
	listed.Failover.Datacenters = []string{"dc9", "new", "DC2"}
	lost.Failover.Datacenters = []string{"dc9", "new"}
	back.Failover.Datacenters = []string{"dc1"}
	dnstest.AddPreparedQueries(t, home, catalog.PreparedQuery{Name: "nearest", Service: nearest}, catalog.PreparedQuery{Name: "listed", Service: listed}, catalog.PreparedQuery{Name: "lost", Service: lost})
	dnstest.AddPreparedQueries(t, far, catalog.PreparedQuery{Name: "back", Service: back})
	src := dnstest.FixedSource{Snapshot: home.Snapshot(), Ready: true, Remote: dnstest.Remote(func(dc string) (resolve.View, bool) {
		switch catalog.Fold(dc) {
		case "dc2":
			return resolve.View{Snapshot: far.Snapshot(), Ready: true, Age: time.Minute}, true
		case "new":
			return resolve.View{}, true
		}
		return resolve.View{}, false
	}, "dc2")}
	dnstest.Run(t, dnstest.NewHandler(t, src, nil), []dnstest.Case{
		{Ask: "nearest.query.consul. SRV", Answer: "nearest.query.consul. SRV 1 1 9 far.node.dc2.consul.", Extra: "far.node.dc2.consul. A 10.9.0.1", EDNS: "1232", EDE: `3 the copy of datacenter "dc2" is 1m0s old`},
		{Ask: "listed.query.consul. A", Answer: "listed.query.consul. A 10.9.0.1"},
		{Name: "nobody can tell", Ask: "lost.query.consul. A", Flags: "-", Rcode: "SERVFAIL"},
		{Ask: "back.query.dc2.consul. SRV", Answer: "back.query.dc2.consul. SRV 1 1 0 n1.node.dc1.consul.", Extra: "n1.node.dc1.consul. A 10.0.0.1"},
	})
}

func TestExplainsPreparedQueries(t *testing.T) {
	state := dnstest.Catalog(t, "node n1 10.0.0.1\nservice n1 web id=w1 tags=blue\nservice n1 web id=w2")
	q := dnstest.QueryFor("${match(1)}")
	q.Tags = []string{"!blue"}
	dnstest.AddPreparedQueries(t, state, catalog.PreparedQuery{Name: "not-", Template: &catalog.QueryTemplate{Regexp: "not-(.*)"}, Service: q})
	r, err := resolve.NewResolver(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	question, err := resolve.NewQuestion("not-web.query.consul", "A", true)
	if err != nil {
		t.Fatal(err)
	}
	e := r.Explain(question, dnstest.LiveSource{State: state}.View(), rand.New(rand.NewPCG(1, 2)))
	if got := e.Steps[0].String(); got != `prepared query "not-web" for service "web"` {
		t.Errorf("read as %s", got)
	}
	var verdicts []string
	for _, c := range e.Steps[0].Considered {
		verdicts = append(verdicts, c.Instance.ID+" "+c.Verdict.Code())
	}
	if got := strings.Join(verdicts, ", "); got != "w1 not-wanted, w2 answered" {
		t.Error(got)
	}
}

// TestPreparedQueriesSkipLostDatacenters checks failover_max_age and stopped datacenters, and that a last-resort answer
// reports its age.
func TestPreparedQueriesSkipLostDatacenters(t *testing.T) {
	home := dnstest.Catalog(t, "node n1 10.0.0.1")
	us, ap := dnstest.Catalog(t, "node us 10.1.0.1\nservice us web"), dnstest.Catalog(t, "node ap 10.2.0.1\nservice ap web\nservice ap other")
	listed, nearest := dnstest.QueryFor("web"), dnstest.QueryFor("web")
	listed.Failover.Datacenters, nearest.Failover.NearestN = []string{"us", "ap"}, 1
	dnstest.AddPreparedQueries(t, home, catalog.PreparedQuery{Name: "listed", Service: listed}, catalog.PreparedQuery{Name: "nearest", Service: nearest})
	const lost = 3 * time.Second // less than stale_after
	for _, tt := range []struct {
		name    string
		us, ap  time.Duration
		stopped bool // us
		want    string
		ede     string
	}{
		{"both well", 0, 0, false, "10.1.0.1", ""},
		{"us is lost", lost, 0, false, "10.2.0.1", ""},
		{"both are lost", lost, lost, false, "10.1.0.1", `3 the copy of datacenter "us" is 3s old`},
		{"us was lost before this agent was cut off", 2 * lost, lost, false, "10.2.0.1", `3 the copy of datacenter "ap" is 3s old`},
		{"us is taken out", 0, 0, true, "10.2.0.1", ""},
		{"us is taken out, ap is lost", 0, lost, true, "10.2.0.1", `3 the copy of datacenter "ap" is 3s old`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			views := map[string]resolve.View{
				"us": {Snapshot: us.Snapshot(), Ready: true, Age: tt.us, Stopped: tt.stopped}, "ap": {Snapshot: ap.Snapshot(), Ready: true, Age: tt.ap},
			}
			src := dnstest.FixedSource{
				Snapshot: home.Snapshot(), Ready: true,
				Remote: dnstest.Remote(func(dc string) (resolve.View, bool) { v, known := views[catalog.Fold(dc)]; return v, known }, "us", "ap"),
			}
			src.Remote = fixedStandings{src.Remote, &resolve.Standings{Others: []resolve.Standing{{Name: "us"}, {Name: "ap", Presumed: tt.ap < tt.us}}}}
			h := dnstest.NewHandler(t, src, func(c *resolve.Config) { c.FailoverMaxAge = 2 * time.Second })
			for _, name := range []string{"listed.query.consul.", "nearest.query.consul."} {
				dnstest.Run(t, h, []dnstest.Case{{Ask: name + " A", Answer: name + " A " + tt.want, EDNS: "1232", EDE: tt.ede}})
			}
		})
	}
}
