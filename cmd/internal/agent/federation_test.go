package agent

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/api"
	"muster/cmd/internal/config"
	"muster/contrib/testkit/testwait"
)

// twoDatacenters starts dc1 with three servers and a client, and dc2 with one of each. The service web is in both, at
// 192.0.2.1 and 192.0.2.2.
func twoDatacenters(t *virtualT, s setup) (dc1, dc2 *testCluster) {
	t.Helper()
	s.dc = "dc1"
	dc1 = s.startCluster(t, 3, 1)
	s.dc = "dc2"
	dc2 = s.startCluster(t, 1, 1)
	dc1.external("web", "192.0.2.1")
	dc2.external("web", "192.0.2.2")
	dc1.joinWAN(dc2)
	return dc1, dc2
}

func TestTwoDatacenters(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1, dc2 := twoDatacenters(t, setup{})
		all := append(dc1.running(), dc2.running()...)
		for _, a := range all {
			a.resolves("at "+a.name, "web.service.dc1.consul", "192.0.2.1")
			a.resolves("at "+a.name, "web.service.dc2.consul", "192.0.2.2")
			a.resolves("at "+a.name, "s1.node.dc2.consul", dc2.by["s1"].addr())
			own := map[string]string{"dc1": "192.0.2.1", "dc2": "192.0.2.2"}[a.config().Datacenter]
			a.resolves("its own, at "+a.name, "web.service.consul", own)
			if r, err := a.ask(t.Context(), "web.service.nowhere.consul"); r == nil || r.Rcode != dns.RcodeNameError {
				t.Errorf("%s, a datacenter that does not exist: %+v %v", a.name, r, err)
			}
			var names []string
			_, body := a.call("GET", "/v1/catalog/datacenters", "")
			if err := json.Unmarshal([]byte(body), &names); err != nil || len(names) != 2 || names[0] != a.config().Datacenter {
				t.Errorf("%s, datacenters: %s", a.name, body)
			}
			a.want("GET", "/v1/catalog/nodes?dc=nowhere", "", 500, "No path to datacenter")
			a.want("PUT", "/v1/kv/k?dc=nowhere", "x", 500, "No path to datacenter")
		}
		for _, a := range all {
			for _, dc := range []string{"dc1", "dc2", "DC2"} {
				key := "/v1/kv/of-" + a.name + "?dc=" + dc
				a.want("PUT", key, "by "+a.name+" for "+dc, 200, "true")
				a.want("GET", key+"&raw", "", 200, "by "+a.name+" for "+dc)
				a.want("GET", key+"&raw&consistent", "", 200, "by "+a.name+" for "+dc)
				want := map[string]string{"dc1": "192.0.2.1", "dc2": "192.0.2.2"}[strings.ToLower(dc)]
				for _, path := range []string{"/v1/catalog/service/web?dc=", "/v1/health/service/web?passing&dc="} {
					code, body := a.call("GET", path+dc, "")
					if code != 200 || !strings.Contains(body, want) || strings.Count(body, `"ServiceID"`)+strings.Count(body, `"Service":{`) != 1 {
						t.Errorf("%s: %s%s: %d %s", a.name, path, dc, code, body)
					}
				}
			}
		}
		dc1.by["c1"].want("PUT", "/v1/catalog/register?dc=dc2", `{"Node":"far","Address":"192.0.2.8","Service":{"Service":"far"}}`, 200, "true")
		for _, a := range all {
			a.resolves("registered from afar, at "+a.name, "far.service.dc2.consul", "192.0.2.8")
			if got := a.lookup("far.service.dc1.consul"); got != "" {
				t.Errorf("%s has it in dc1 too: %s", a.name, got)
			}
		}
	})
}

// DNS answers for an unreachable datacenter from the local copy.
func TestWANIsCut(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1, dc2 := twoDatacenters(t, setup{tweak: func(cfg *config.Config) {
			cfg.DNS.StaleAfter = 2 * time.Second
		}})
		for _, a := range dc1.running() {
			a.resolves("at "+a.name, "web.service.dc2.consul", "192.0.2.2")
		}
		q := newQueryLoad(t, "web.service.dc2.consul")
		q.begin(dc1.running()...)
		t.cutOff("dc2")
		for _, a := range dc1.running() {
			testwait.Equal(t, a.name+" says that it is stale", "3", func() string {
				r, err := a.ask(t.Context(), "web.service.dc2.consul")
				if err != nil {
					return err.Error()
				}
				return extended(r)
			})
			if r, err := a.ask(t.Context(), "web.service.consul"); err != nil || extended(r) != "" {
				t.Errorf("%s, its own: %s %v", a.name, extended(r), err)
			}
		}
		dc1.await("requests are refused", func() error {
			if code, body := dc1.by["c1"].call("GET", "/v1/catalog/nodes?dc=dc2", ""); code != 500 || body != "No path to datacenter" {
				return fmt.Errorf("%d %s", code, body)
			}
			return nil
		})
		dc2.by["s1"].want("PUT", "/v1/catalog/register", `{"Node":"ext-web","Address":"192.0.2.3","Service":{"Service":"web"}}`, 200, "true")
		t.heal()
		for _, a := range dc1.running() {
			a.resolves("mended, at "+a.name, "web.service.dc2.consul", "192.0.2.3")
			testwait.Equal(t, a.name+" is up to date", "", func() string {
				r, _ := a.ask(t.Context(), "web.service.dc2.consul")
				return extended(r)
			})
		}
		q.requireNoFailures()
	})
}

// threeDatacenters starts dc1 with two servers and a client, and us and ap with one server each. The service web is in
// us (192.0.2.2) and ap (192.0.2.3).
func threeDatacenters(t *virtualT, s setup) (dc1, us, ap *testCluster) {
	t.Helper()
	s.dc = "dc1"
	dc1 = s.startCluster(t, 2, 1)
	s.dc = "us"
	us = s.startCluster(t, 1, 0)
	s.dc = "ap"
	ap = s.startCluster(t, 1, 0)
	us.external("web", "192.0.2.2")
	ap.external("web", "192.0.2.3")
	dc1.joinWAN(us, ap)
	for _, a := range dc1.running() {
		a.resolves("at "+a.name, "web.service.us.consul", "192.0.2.2")
		a.resolves("at "+a.name, "web.service.ap.consul", "192.0.2.3")
	}
	return dc1, us, ap
}

// Gossip can count a healthy server as failed. Requests still reach it while it sends its catalog. Keys must not change,
// because it would miss the change in the WAN pool.
func TestDatacentersFailOnlyInGossip(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1, us, ap := threeDatacenters(t, setup{files: encrypted(oldKey), tweak: quickWANDetection})
		s1, s2 := dc1.by["s1"], dc1.by["s2"]
		for _, dc := range []string{"us", "ap"} {
			testwait.Equal(t, "the leader has recorded "+dc, true, func() bool { return s1.node.Replicated().Find(dc) != nil })
		}
		t.cutWANGossip(s1, s2, us.by["s1"], ap.by["s1"])
		s1.awaitFailedInWAN(3)
		s2.awaitFailedInWAN(3)
		for _, a := range dc1.running() {
			a.want("PUT", "/v1/kv/k?dc=us", a.name, 200, "true")
			us.by["s1"].want("GET", "/v1/kv/k?raw", "", 200, a.name)
			a.want("GET", "/v1/kv/k?dc=ap", "", 404, "")
		}
		code, text := s1.call("PUT", "/v1/operator/keyring", fmt.Sprintf(`{"Key":%q}`, oldKey))
		for _, want := range []string{"no key was changed", "datacenter ap did not answer", "datacenter us did not answer"} {
			if code != 500 || !strings.Contains(text, want) {
				t.Errorf("a change of keys: %d %s, want %q", code, text, want)
			}
		}
	})
}

// A server that is cut off from a remote datacenter reaches it through another local server.
func TestRelayThroughLocalServer(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1, us, _ := threeDatacenters(t, setup{})
		t.cutBetween("s1", "s1.us")
		s1 := dc1.by["s1"]
		us.by["s1"].want("PUT", "/v1/kv/color", "blue", 200, "true")
		testwait.NoError(t, "an answer through the neighbour", func() error {
			if code, body := s1.call("GET", "/v1/kv/color?raw&dc=us", ""); code != 200 || body != "blue" {
				return fmt.Errorf("%d %s", code, body)
			}
			return nil
		})
		s1.want("PUT", "/v1/kv/color?dc=us", "red", 200, "true")
		us.by["s1"].want("GET", "/v1/kv/color?raw", "", 200, "red")
		us.external("new", "192.0.2.9")
		dc1.everywhere("registered after the cut", "new.service.us.consul", "192.0.2.9")
		testwait.Equal(t, "the copy is current", "", func() string { r, _ := s1.ask(t.Context(), "web.service.us.consul"); return extended(r) })
	})
}

// Clients fail over in the same order as their servers.
func TestFailoverOrderIsTheSame(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1, _, _ := threeDatacenters(t, setup{})
		testwait.NoError(t, "one order", func() error {
			_, first := dc1.by["s1"].call("GET", "/v1/catalog/datacenters", "")
			for _, a := range dc1.running() {
				if _, got := a.call("GET", "/v1/catalog/datacenters", ""); got != first || strings.Count(got, ",") != 2 {
					return fmt.Errorf("%s has %s, s1 %s", a.name, got, first)
				}
				if got := a.remoteViews.Nearest(); !slices.Equal(got, dc1.by["s1"].remoteViews.Nearest()) {
					return fmt.Errorf("%s fails over to %v", a.name, got)
				}
			}
			return nil
		})
	})
}

// Servers and clients report a lost datacenter and the age of their copy.
func TestLostDatacenterIsReported(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		s := setup{dc: "dc1", tweak: func(cfg *config.Config) { cfg.DNS.StaleAfter = time.Second }}
		dc1 := s.startCluster(t, 1, 1)
		s.dc = "dc2"
		dc2 := s.startCluster(t, 1, 0)
		dc1.joinWAN(dc2)
		dc2.external("web", "192.0.2.2")
		state := func(a *testAgent) string {
			_, body := a.call("GET", "/v1/agent/self", "")
			var self api.AgentSelf
			if err := json.Unmarshal([]byte(body), &self); err != nil {
				return err.Error()
			}
			at, known := self.Datacenters["dc2"]
			return fmt.Sprintf("known=%t copy=%t lost=%t", known, at.CopyIndex > 0, at.LostSince != nil)
		}
		for _, a := range dc1.running() {
			a.resolves("at "+a.name, "web.service.dc2.consul", "192.0.2.2")
			testwait.Equal(t, a.name+" reaches it", "known=true copy=true lost=false", func() string { return state(a) })
		}
		t.cutOff("dc2")
		for _, a := range dc1.running() {
			testwait.Equal(t, a.name+" has lost it", "known=true copy=true lost=true", func() string { return state(a) })
			if _, text := a.call("GET", "/v1/agent/metrics?format=prometheus", ""); !strings.Contains(text, `muster_datacenter_age_seconds{datacenter="dc1"} 0`) ||
				!strings.Contains(text, `muster_datacenter_age_seconds{datacenter="dc2"} `) {
				t.Errorf("%s has no metric of it", a.name)
			}
		}
	})
}

// createQuery creates a prepared query.
func (a *testAgent) createQuery(name, dc, failover string) {
	a.t.Helper()
	code, body := a.call("POST", "/v1/query?dc="+dc, fmt.Sprintf(`{"Name":%q,"Service":{"Service":"web","Failover":%s},"DNS":{"TTL":"7s"}}`, name, failover))
	if code != http.StatusOK || !strings.Contains(body, `"ID"`) {
		a.t.Fatalf("%s: query %s: %d %s", a.name, name, code, body)
	}
}

// execute runs a prepared query and summarizes the result: datacenter, failovers and addresses.
func (a *testAgent) execute(path string) string {
	code, body := a.call("GET", "/v1/query/"+path, "")
	var got api.QueryResult
	if err := json.Unmarshal([]byte(body), &got); code != http.StatusOK || err != nil {
		return fmt.Sprint(code, " ", body)
	}
	out := fmt.Sprint(got.Datacenter, " ", got.Failovers)
	for _, n := range got.Nodes {
		out += " " + n.Node.Address
	}
	return out
}

// Prepared queries fail over to a remote datacenter on all agents, even while it is unreachable.
func TestQueriesFailOver(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1, dc2 := twoDatacenters(t, setup{tweak: func(cfg *config.Config) { cfg.DNS.StaleAfter = 2 * time.Second }})
		c1 := dc1.by["c1"]
		c1.createQuery("listed", "dc1", `{"Datacenters":["nowhere","dc2"]}`)
		c1.createQuery("nearest", "dc1", `{"NearestN":3}`)
		c1.createQuery("target", "dc1", `{"Targets":[{"Service":"none"},{"Datacenter":"dc2","Service":"other"}]}`)
		c1.createQuery("alone", "dc1", `{}`)
		c1.createQuery("theirs", "dc2", `{"Datacenters":["dc1"]}`)
		dc2.external("other", "192.0.2.7")
		found := func(when string, want map[string]string) {
			t.Helper()
			for _, a := range dc1.running() {
				for path, want := range want {
					testwait.Equal(t, when+", "+a.name+" executes "+path, want, func() string { return a.execute(path) })
				}
			}
		}
		resolved := func(when string, want map[string]string) {
			t.Helper()
			for _, a := range dc1.running() {
				for name, address := range want {
					a.resolves(when+", at "+a.name, name+".query.consul", address)
				}
			}
		}
		for _, a := range dc1.running() {
			a.resolves("at "+a.name, "web.service.dc2.consul", "192.0.2.2")
		}
		found("both well", map[string]string{
			"listed/execute": "dc1 0 192.0.2.1", "nearest/execute": "dc1 0 192.0.2.1", "target/execute": "dc1 0 192.0.2.1", "alone/execute": "dc1 0 192.0.2.1",
			"theirs/execute?dc=dc2": "dc2 0 192.0.2.2", "theirs/execute": "404 Query not found",
		})
		resolved("both well", map[string]string{"listed": "192.0.2.1", "nearest": "192.0.2.1", "target": "192.0.2.1", "theirs": ""})

		c1.want("PUT", "/v1/catalog/register", `{"Node":"ext-web","Address":"192.0.2.1","Check":{"Name":"down","Status":"critical"}}`, 200, "true")
		failedOver := map[string]string{
			"listed/execute": "dc2 1 192.0.2.2", "nearest/execute": "dc2 1 192.0.2.2", "target/execute": "dc2 2 192.0.2.7", "alone/execute": "dc1 0",
		}
		found("down here", failedOver)
		names := map[string]string{"listed": "192.0.2.2", "nearest": "192.0.2.2", "target": "192.0.2.7", "alone": ""}
		resolved("down here", names)
		for _, a := range dc1.running() {
			if r, err := a.ask(t.Context(), "listed.query.consul"); err != nil || len(r.Answer) != 1 || !strings.Contains(r.Answer[0].String(), "\t7\tIN\tA\t") || extended(r) != "" {
				t.Errorf("%s: %+v %v", a.name, r, err)
			}
		}

		t.cutOff("dc2")
		dc1.await("requests are refused", func() error {
			if code, body := c1.call("GET", "/v1/query/theirs/execute?dc=dc2", ""); code != 500 || body != "No path to datacenter" {
				return fmt.Errorf("%d %s", code, body)
			}
			return nil
		})
		found("cut off", failedOver)
		resolved("cut off", names)
		dc2.by["s1"].want("PUT", "/v1/catalog/register", `{"Node":"ext-web","Address":"192.0.2.3","Service":{"Service":"web"}}`, 200, "true")
		t.heal()
		resolved("mended", map[string]string{"listed": "192.0.2.3", "nearest": "192.0.2.3"})
		found("mended", map[string]string{"theirs/execute?dc=dc2": "dc2 0 192.0.2.3"})
	})
}
