package agent

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/contrib/testkit/testwait"
)

// A query that arrives while an agent starts waits for the catalog.
func TestQueriesWaitForTheCatalog(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 1, 0)
		server := c.by["s1"]
		server.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.1"}`, 200, "")
		for range 3 {
			c.kill(server)
			server = c.restart(server)
			if got := server.lookup("web.service.consul"); got != "192.0.2.1" {
				t.Errorf("after a restart: %q", got)
			}
		}
		// Without any catalog the agent answers SERVFAIL instead of letting the query time out.
		alone := setup{name: "c9", client: true, dataDir: t.TempDir(), join: []string{"127.0.0.1:1"}}.start(t)
		if got := alone.lookup("web.service.consul"); !strings.Contains(got, "server misbehaving") {
			t.Errorf("a client without peers answers %q", got)
		}
	})
}

// explain calls /v1/dns/explain.
func (a *testAgent) explain(query string) api.Explanation {
	a.t.Helper()
	code, body := a.call("GET", "/v1/dns/explain?"+query, "")
	var e api.Explanation
	if err := json.Unmarshal([]byte(body), &e); code != 200 || err != nil {
		a.t.Fatalf("%s: %d %s (%v)", query, code, body, err)
	}
	return e
}

// brief summarizes an explanation in one line: the rcode, and the verdict on each instance.
func brief(e api.Explanation) string {
	out := e.Rcode
	if e.Reason != "" {
		out += " (" + e.Reason + ")"
	}
	for _, n := range e.Names {
		for _, c := range n.Considered {
			out += "; " + c.ID + " on " + c.Node + " " + c.Verdict
			for _, check := range c.Checks {
				if check.Against {
					out += fmt.Sprintf(" by %s %q %q since=%t", check.CheckID, check.Output, check.Notes, check.Since != nil)
				}
			}
		}
	}
	return out
}

func TestExplainFollowsTheCatalog(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": `{"services": [
		{"name": "web", "id": "web1", "address": "192.0.2.1", "port": 80},
		{"name": "web", "id": "web2", "address": "192.0.2.2", "port": 81, "check": {"ttl": "1h"}},
	]}`})
	becomes := func(what, want string) {
		t.Helper()
		testwait.Equal(t, what, want, func() string { return brief(a.explain("name=web.service.consul")) })
	}
	becomes("at first", `NOERROR; web1 on n1 answered; web2 on n1 critical by service:web2 "" "" since=true`)
	// A change of output alone reaches the catalog minutes later, but the probing agent knows it now.
	a.want("PUT", "/v1/agent/check/fail/service:web2?note=no+disk", "", 200, "")
	becomes("after a verdict", `NOERROR; web1 on n1 answered; web2 on n1 critical by service:web2 "no disk" "" since=true`)
	a.want("PUT", "/v1/agent/check/pass/service:web2?note=fine", "", 200, "")
	becomes("mended", "NOERROR; web1 on n1 answered; web2 on n1 answered")
	moved := a.explain("name=web.service.consul").Names[0].Considered[1].Checks
	if tr := moved[len(moved)-1].Transitions; len(tr) != 1 || tr[0].From != "critical" || tr[0].To != "passing" || tr[0].Reason != "fine" {
		t.Errorf("checks %+v", moved)
	}
	if _, body := a.call("GET", "/v1/agent/check/service:web2/history", ""); !strings.Contains(body, `"Reason":"fine"`) {
		t.Errorf("history %s", body)
	}
	if _, body := a.call("GET", "/v1/agent/checks/standing", ""); !strings.Contains(body, `"Output":"fine"`) || !strings.Contains(body, `"NextIn":"1h0m0s"`) && !strings.Contains(body, `"NextIn":"59m`) {
		t.Errorf("standings %s", body)
	}
	a.want("PUT", "/v1/agent/service/maintenance/web1?enable=true&reason=upgrade", "", 200, "")
	becomes("in maintenance", `NOERROR; web1 on n1 maintenance by _service_maintenance:web1 "" "upgrade" since=true; web2 on n1 answered`)
	a.want("PUT", "/v1/agent/maintenance?enable=true&reason=reboot", "", 200, "")
	becomes("the whole node", `NXDOMAIN (2 instances: 2 in maintenance)`+
		`; web1 on n1 maintenance by _node_maintenance "" "reboot" since=true by _service_maintenance:web1 "" "upgrade" since=true`+
		`; web2 on n1 maintenance by _node_maintenance "" "reboot" since=true`)
}

// The explanation invents no details for checks that another agent runs.
func TestExplainOtherNodes(t *testing.T) {
	a := startAgent(t, "", nil)
	a.resolves("the leader has come", "n1.node.consul", "127.0.0.1")
	a.want("PUT", "/v1/catalog/register", `{"Node": "far", "Address": "192.0.2.9", "Service": {"Service": "db", "Port": 5432},
		"Check": {"CheckID": "ping", "Status": "critical", "Output": "lost"}}`, 200, "true")
	e := a.explain("name=db&type=srv")
	if got, want := brief(e), `NXDOMAIN (1 instance: 1 critical); db on far critical by ping "lost" "" since=false`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	c := e.Names[0].Considered[0]
	if c.Weight != nil || c.Port != 5432 || c.Checks[0].ModifyIndex == 0 || !c.Checks[0].OfNode || c.Why == "" {
		t.Errorf("considered %+v", c)
	}
	if e.Name != "db.service.consul." || e.Type != "SRV" || e.Agent.Node != "n1" || e.Agent.Datacenter != "dc1" ||
		!e.Agent.Ready || e.Agent.Age != "0s" || e.Agent.Index < c.Checks[0].ModifyIndex {
		t.Errorf("got %+v", e)
	}
}

func TestExplainNames(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": `{"domain": "corp.example.", "service": {"name": "web", "address": "192.0.2.1"}}`})
	a.resolves("up", "web.service.corp.example", "192.0.2.1")
	for query, want := range map[string]string{
		"name=web":                      "web.service.corp.example. NOERROR",
		"name=corp.example&type=soa":    "corp.example. NOERROR",
		"name=web.":                     "web. REFUSED",
		"name=n1.node.corp.example&tcp": "n1.node.corp.example. NOERROR",
	} {
		if e := a.explain(query); e.Name+" "+e.Rcode != want {
			t.Errorf("%s: %s %s, want %s", query, e.Name, e.Rcode, want)
		}
	}
	for query, want := range map[string]string{
		"name=a..b":            `"a..b" is not a domain name (labels of 1 to 63 octets, 255 in all)`,
		"name=web&type=bogus":  `"bogus" is not a record type such as A, SRV or TYPE65`,
		"name=web&type=TYPE-1": `"TYPE-1" is not a record type such as A, SRV or TYPE65`,
	} {
		a.want("GET", "/v1/dns/explain?"+query, "", 400, want)
	}
}

// TestExplainForwarding uses a second agent as the recursor for its domain.
func TestExplainForwarding(t *testing.T) {
	corp := startAgent(t, "", map[string]string{"a.json": `{"domain": "corp.example", "dns_records": ["db 600 A 192.0.2.1"]}`})
	corp.resolves("up", "db.corp.example", "192.0.2.1")
	at := corp.dns.Addrs()[0].String()
	a := startAgent(t, "", map[string]string{"a.json": fmt.Sprintf(`{"dns_config": {"recursor_domains": {"corp.example": [%q]}}}`, at)})
	a.resolves("forwarded", "db.corp.example", "192.0.2.1")
	f := a.explain("name=DB.corp.example").Forwarding
	if f == nil || f.Domain != "corp.example." || f.Recursors[0].Address != at || len(f.Cached) != 1 || f.Cached[0].From != at || len(f.Cached[0].Answer) != 1 {
		t.Fatalf("got %+v", f)
	}
	a.want("PUT", "/v1/dns/flush?name=other.example", "", 200, `{"Flushed":0}`)
	a.want("PUT", "/v1/dns/flush?name=corp.example", "", 200, `{"Flushed":1}`)
	if f := a.explain("name=db.corp.example").Forwarding; len(f.Cached) > 0 {
		t.Errorf("after a flush: %+v", f)
	}
	all := startAgent(t, "", map[string]string{"a.json": fmt.Sprintf(`{"recursors": [%q]}`, at)})
	if e := all.explain("name=.&type=NS"); e.Forwarding == nil || len(e.Recursors) != 1 || e.Recursors[0] != at { // doctor asks this
		t.Errorf("the root: %+v", e)
	}
	if f := a.explain("name=example.org").Forwarding; f != nil {
		t.Errorf("a name without a recursor: %+v", f)
	}
}

func TestURLsAreStoredAndLeftOutOfDNS(t *testing.T) {
	const url = "grpc://192.0.2.5:9000"
	a := startAgent(t, "", map[string]string{"a.json": `{"service": {"id": "a", "name": "rpc", "address": "` + url + `"}}`})
	a.want("PUT", "/v1/agent/service/register", `{"ID": "b", "Name": "rpc", "Address": "192.0.2.6", "TaggedAddresses": {"grpc": {"Address": "`+url+`"}}}`, 200, "")
	a.resolves("only the IP address", "rpc.service.consul", "192.0.2.6")
	if _, body := a.call("GET", "/v1/catalog/service/rpc", ""); strings.Count(body, url) != 2 {
		t.Errorf("the catalog has %s", body)
	}
	for _, c := range a.explain("name=rpc.service.consul").Names[0].Considered {
		if !slices.Equal(c.URLs, []string{url}) || c.In != (c.ID == "b") {
			t.Errorf("explained as %+v", c)
		}
	}
}

// Every agent keeps the braked instances in its answers, across leader changes, until the brake is lifted.
func TestBrakeInACluster(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 1)
		c1 := c.by["c1"]
		const all = "192.0.2.1 192.0.2.2 192.0.2.3 192.0.2.4"
		for n := 1; n <= 4; n++ {
			c1.want("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node":"ext-%d","Address":"192.0.2.%d",
			"Service":{"Service":"web","Guard":{"BrakePercent":50,"BrakeWindow":"1h"}},"Check":{"CheckID":"up","Name":"up","ServiceID":"web","Status":"passing"}}`, n, n), 200, "true")
		}
		c.everywhere("all well", "web.service.consul", all)
		turn := func(n int, status string) {
			t.Helper()
			a := c.running()[n%len(c.running())]
			a.want("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node":"ext-%d","SkipNodeUpdate":true,"Check":{"CheckID":"up","Name":"up","ServiceID":"web","Status":%q}}`, n, status), 200, "true")
		}
		braked := func(when, want string) {
			t.Helper()
			for _, a := range c.running() {
				testwait.Equal(t, when+": brakes at "+a.name, want, func() string {
					brakes, _ := a.node.State.Snapshot().Brakes()
					var out []string
					for _, b := range brakes {
						out = append(out, fmt.Sprintf("%s %d/%d lifted %t", b.Service, b.Failed, b.Of, b.Lifted))
					}
					return strings.Join(out, " ")
				})
			}
		}
		turn(1, "critical")
		c.everywhere("one failed", "web.service.consul", "192.0.2.2 192.0.2.3 192.0.2.4")
		turn(2, "critical")
		turn(3, "critical")
		c.everywhere("too many failed", "web.service.consul", all)
		braked("too many failed", "web 3/4 lifted false")

		old := c.leader()
		c.kill(old)
		c.leader()
		c.everywhere("the leader died", "web.service.consul", all)
		turn(4, "critical")
		c.everywhere("the last failed", "web.service.consul", all)
		braked("the leader died", "web 3/4 lifted false")
		c.restart(old)
		c.awaitStable()
		c.everywhere("the leader returned", "web.service.consul", all)
		braked("the leader returned", "web 3/4 lifted false")

		c1.want("PUT", "/v1/operator/brake/lift?service=web", "", 200, "true")
		c.everywhere("lifted", "web.service.consul", "")
		turn(4, "passing")
		c.everywhere("one is back", "web.service.consul", "192.0.2.4")
	})
}
