//go:build long

package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/api"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
	"muster/contrib/testkit/testwait"
)

// All agents fail over to the next datacenter while the first one is unreachable or in maintenance.
func TestLongFailoverSkipsLostDatacenter(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1, us, _ := threeDatacenters(t, setup{})
		c1 := dc1.by["c1"]
		c1.createQuery("web", "dc1", `{"Datacenters":["us","ap"]}`)
		everywhere := func(when, address, dc string) {
			t.Helper()
			for _, a := range dc1.running() {
				a.resolves(when+", at "+a.name, "web.query.consul", address)
				testwait.Equal(t, when+", "+a.name+" executes", dc, func() string { return strings.Fields(a.execute("web/execute"))[0] })
			}
		}
		everywhere("all well", "192.0.2.2", "us")

		c1.want("PUT", "/v1/operator/datacenter/maintenance?name=us&enable=true&reason=disks", "", 200, "true")
		everywhere("us is taken out", "192.0.2.3", "ap")
		c1.resolves("asked for directly", "web.service.us.consul", "192.0.2.2")
		c1.want("PUT", "/v1/operator/datacenter/maintenance?name=us&enable=false", "", 200, "true")
		everywhere("us is put back", "192.0.2.2", "us")
		us.by["s1"].want("PUT", "/v1/operator/datacenter/maintenance?name=us&enable=true", "", 200, "true")
		everywhere("us takes itself out", "192.0.2.3", "ap")
		us.by["s1"].want("PUT", "/v1/operator/datacenter/maintenance?name=us&enable=false", "", 200, "true")
		everywhere("us is back", "192.0.2.2", "us")

		t.cutOff("us")
		everywhere("us is lost", "192.0.2.3", "ap")
		for _, a := range dc1.running() {
			if r, err := a.ask(t.Context(), "web.query.consul"); err != nil || extended(r) != "" {
				t.Errorf("%s: a current answer is marked %s, %v", a.name, extended(r), err)
			}
		}
		t.cutOff("us", "ap")
		everywhere("both are lost", "192.0.2.2", "us")
		for _, a := range dc1.running() {
			testwait.Equal(t, a.name+" says that it is stale", "3", func() string { r, _ := a.ask(t.Context(), "web.query.consul"); return extended(r) })
			resp, err := a.http.Get("http://" + a.Agent.http.Addrs()[0].String() + "/v1/query/web/execute")
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			age, _ := strconv.Atoi(resp.Header.Get("X-Consul-LastContact"))
			if age < 5000 || resp.Header.Get("X-Consul-KnownLeader") != "false" {
				t.Errorf("%s: age %d ms, leader %s", a.name, age, resp.Header.Get("X-Consul-KnownLeader"))
			}
		}
		t.heal()
		everywhere("mended", "192.0.2.2", "us")
	})
}

// An unreachable datacenter stays known, even across restarts, until its servers are forced to leave.
func TestLongDatacenterIsRemoved(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1, us, ap := threeDatacenters(t, setup{})
		c1, s1 := dc1.by["c1"], dc1.by["s1"]
		testwait.NoError(t, "copies on disk", func() error {
			for _, dc := range []string{"us", "ap"} {
				if _, err := os.Stat(filepath.Join(c1.dataDir, "view", dc)); err != nil {
					return err
				}
			}
			return nil
		})
		us.kill(us.by["s1"])
		ap.kill(ap.by["s1"])
		for _, a := range []*testAgent{c1, s1} {
			if err := a.Close(); err != nil {
				t.Error(err)
			}
			a = dc1.restart(a)
			a.resolves("restarted, at "+a.name, "web.service.us.consul", "192.0.2.2")
		}
		dc1.awaitStable()
		s2 := dc1.by["s2"]
		testwait.NoError(t, "the dead are noticed", func() error {
			for _, m := range s2.node.WAN.Members() {
				if strings.HasPrefix(m.Name, "s1.") && m.Datacenter != "dc1" && m.Status != "failed" {
					return fmt.Errorf("%+v", m)
				}
			}
			return nil
		})
		dc1.everywhere("out of reach", "web.service.us.consul", "192.0.2.2")

		began := time.Now()
		s2.want("PUT", "/v1/agent/force-leave/s1.us?wan&prune", "", 200, "")
		if _, names := s2.call("GET", "/v1/catalog/datacenters", ""); strings.Contains(names, "us") {
			t.Errorf("the server that got the request still lists %s", names)
		}
		dc1.everywhere("given up", "web.service.us.consul", "")
		t.Logf("gone everywhere after %v", time.Since(began))
		dc1.by["c1"].want("DELETE", "/v1/operator/datacenter?name=ap", "", 200, "")
		dc1.everywhere("removed", "web.service.ap.consul", "")
		for _, a := range dc1.running() {
			if r, err := a.ask(t.Context(), "web.service.us.consul"); r == nil || r.Rcode != dns.RcodeNameError {
				t.Errorf("%s: %+v %v", a.name, r, err)
			}
			testwait.NoError(t, "copies of "+a.name+" are gone", func() error {
				if names, _ := filepath.Glob(filepath.Join(a.dataDir, "view", "[ua][sp]*")); len(names) > 0 {
					return fmt.Errorf("%v", names)
				}
				return nil
			})
		}

		back := us.restart(us.by["s1"])
		back.want("PUT", "/v1/agent/join/"+s2.node.WAN.Addr().String()+"?wan", "", 200, "")
		dc1.everywhere("it returns", "web.service.us.consul", "192.0.2.2")
	})
}

// A second cluster joins under the name us. Agents stay with the first one, even across server restarts, and the API
// lists the other cluster's servers.
func TestLongDuplicateDatacenterName(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1, _, _ := threeDatacenters(t, setup{})
		second := setup{dc: "us"}.startCluster(t, 1, 0, "s9")
		second.external("web", "192.0.2.66")
		dc1.by["s1"].want("PUT", "/v1/agent/join/"+second.by["s9"].node.WAN.Addr().String()+"?wan", "", 200, "")
		for _, a := range dc1.servers() {
			testwait.NoError(t, a.name+" reports it", func() error {
				_, body := a.call("GET", "/v1/operator/datacenters", "")
				var all []api.Datacenter
				if err := json.Unmarshal([]byte(body), &all); err != nil {
					return err
				}
				for _, d := range all {
					if len(d.Others) == 1 && d.Name == "us" && d.Others[0].Name == "s9.us" && d.Others[0].Leader != "" {
						return nil
					}
				}
				return errors.New(body)
			})
		}
		s2 := dc1.by["s2"]
		if err := s2.Close(); err != nil {
			t.Error(err)
		}
		dc1.restart(s2)
		dc1.awaitStable()
		dc1.everywhere("two clusters", "web.service.us.consul", "192.0.2.2")
		if log := dc1.leader().log.String() + s2.log.String() + dc1.by["s1"].log.String(); !strings.Contains(log, "two clusters use the name of one datacenter") {
			t.Error("nobody reports it")
		}
	})
}

// The last server of a datacenter leaves within the time that a signal allows, while clients are alive. Remote
// datacenters see that it left, and its clients find it again after a restart.
func TestLongLastServerLeaves(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1 := setup{dc: "dc1"}.startCluster(t, 1, 0)
		dc2 := setup{dc: "dc2", tweak: func(cfg *config.Config) {
			cfg.Gossip.WAN.Timing = gossip.WANTiming() // WAN gossip is slow
		}}.startCluster(t, 1, 1)
		dc1.joinWAN(dc2)
		last := dc2.by["s1"]
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := last.Leave(ctx); err != nil {
			t.Error(err)
		}
		if err := last.Close(); err != nil {
			t.Error(err)
		}
		last.dead = true
		dc1.await("it left", func() error {
			for _, m := range dc1.by["s1"].node.WAN.Members() {
				if m.ID == last.node.ID && m.Status != gossip.Left {
					return fmt.Errorf("%+v", m)
				}
			}
			return nil
		})
		again := last.setup
		again.join, again.after = nil, last
		back := again.start(t)
		dc2.by["s1"] = back
		dc2.awaitStable()
	})
}
