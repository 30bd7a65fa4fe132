package agent

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/catalog"
	"muster/consensus/leader"
	"muster/contrib/testkit/testwait"
)

// The leader and a client are cut off from all others.
func TestLeaderIsCutOff(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{tweak: shortHold}.startCluster(t, 3, 2)
		c.external("web", "192.0.2.1")
		c.by["c1"].awaitLineages()
		all, old := c.running(), c.leader()
		minority := []*testAgent{old, c.by["c1"]}
		majority := slices.DeleteFunc(slices.Clone(all), func(a *testAgent) bool { return slices.Contains(minority, a) })
		outside := c.by["c2"]
		outside.put("/v1/kv/k", "old")
		q := newQueryLoad(t, "web.service.consul")
		q.begin(all...)

		t.split(old.name, "c1")
		outside.put("/v1/kv/k", "new")
		// From here on, only a stale read may return "old".
		for range 2 {
			requireRefused(minority, "GET /v1/kv/k?raw", "GET /v1/kv/k?raw&consistent", "PUT /v1/kv/lost")
		}
		for _, a := range minority {
			a.want("GET", "/v1/kv/k?raw&stale", "", 200, "old")
		}
		c.await("a leader of the majority", func() error { _, err := agree(majority); return err })
		outside.put("/v1/catalog/register", `{"Node":"y","Address":"192.0.2.2","Service":{"Service":"db"}}`)
		for _, a := range majority {
			a.resolves("beyond the cut", "db.service.consul", "192.0.2.2")
			testwait.Equal(t, a.name+" on c1", "critical", func() string {
				return string(a.node.State.Snapshot().Check("c1", catalog.SerfHealth).Status)
			})
		}
		for _, a := range minority {
			if got := a.lookup("db.service.consul"); got != "" {
				t.Errorf("%s knows %s", a.name, got)
			}
		}
		q.more(all...)

		t.heal()
		c.awaitStable()
		for _, a := range all {
			a.want("GET", "/v1/kv/k?raw", "", 200, "new")
			a.resolves("mended", "db.service.consul", "192.0.2.2")
		}
		q.more(all...)
		q.requireNoFailures()
		c.awaitEqualCatalogs()
	})
}

// awaitLineages waits until gossip has told the agent the lineage of each server. Just after the founding it may know only
// one. It then takes the other two for a majority of an older release, and avoids the first. A cut would prolong that.
func (a *testAgent) awaitLineages() {
	a.t.Helper()
	testwait.NoError(a.t, "the lineages of all servers", func() error {
		for _, m := range a.node.LAN.Servers() {
			if m.Tags[leader.TagLineage] == "" {
				return fmt.Errorf("%s knows none of %s", a.name, m.Name)
			}
		}
		return nil
	})
}

// All links are cut, so there is no leader.
func TestEveryServerIsAlone(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{tweak: shortHold}.startCluster(t, 3, 1)
		c.external("web", "192.0.2.1")
		c.writeKeys("k", 3)
		all := c.running()
		q := newQueryLoad(t, "web.service.consul")
		q.begin(all...)
		t.cut(func(from, to string) bool { return true })
		c.await("nobody leads", func() error {
			for _, a := range all {
				if a.node.IsLeader() {
					return fmt.Errorf("%s leads", a.name)
				}
			}
			return nil
		})
		requireRefused(all, "PUT /v1/kv/lost", "GET /v1/kv/k1")
		q.more(all...)
		t.heal()
		c.awaitStable()
		q.requireNoFailures()
		c.requireKeys("k", 3)
		c.writeKeys("again", 3)
		c.awaitEqualCatalogs()
	})
}

// Only the link between the leader and a client is cut. The client's writes go through other servers.
func TestOnlyTheLeaderIsOutOfReach(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{}.startCluster(t, 3, 2)
		leader, client, other := c.leader(), c.by["c1"], c.by["c2"]
		t.cutBetween(leader.name, client.name)
		for i := range 3 {
			client.want("PUT", "/v1/agent/service/register", fmt.Sprintf(`{"Name":"own%d","Address":"192.0.2.%d"}`, i, i), 200, "")
			other.resolves("registered beyond the cut", fmt.Sprintf("own%d.service.consul", i), fmt.Sprintf("192.0.2.%d", i))
		}
		// KV writes pass through a server's HTTP API. One that was in flight to the leader at the cut has an unknown
		// outcome.
		testwait.Equal(t, "a key is written", "true", func() string { _, body := client.call("PUT", "/v1/kv/k", "v"); return body })
		other.want("GET", "/v1/kv/k?raw&consistent", "", 200, "v")
		other.want("PUT", "/v1/catalog/register", `{"Node":"x","Address":"192.0.2.9","Service":{"Service":"db"}}`, 200, "true")
		if _, err := client.forwarder.Read(t.Context(), catalog.Consistent); err != nil {
			t.Error(err)
		}
		if got := client.lookup("db.service.consul"); got != "192.0.2.9" {
			t.Errorf("after a consistent read of its own state the client answers %q", got)
		}
		if now := c.leader(); now != leader {
			t.Errorf("%s leads, %s did", now.name, leader.name)
		}
		t.heal()
		c.awaitStable()
		c.awaitEqualCatalogs()
	})
}

// The link between the leader and a follower is cut. The follower's writes go through the third server.
func TestServerLosesItsLeader(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{}.startCluster(t, 3, 1)
		leader := c.leader()
		lonely := c.servers()[0]
		if lonely == leader {
			lonely = c.servers()[1]
		}
		t.cutBetween(leader.name, lonely.name)
		lonely.want("PUT", "/v1/agent/service/register", `{"Name":"own","Address":"192.0.2.1"}`, 200, "")
		c.by["c1"].resolves("registered beyond the cut", "own.service.consul", "192.0.2.1")
		t.heal()
		c.awaitStable()
		c.everywhere("mended", "own.service.consul", "192.0.2.1")
		c.awaitEqualCatalogs()
	})
}

// requireRefused checks that every agent answers each request, such as "GET /v1/kv/k", with status 500.
func requireRefused(agents []*testAgent, requests ...string) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, a := range agents {
		for _, r := range requests {
			asking.Go(func() {
				method, path, _ := strings.Cut(r, " ")
				code, body, err := a.try(method, path, "x")
				if err != nil || code != http.StatusInternalServerError {
					a.t.Errorf("%s: %s: %d %q (%v), want 500", a.name, r, code, body, err)
				}
			})
		}
	}
}

// lastContact returns the age that a stale read reports.
func (a *testAgent) lastContact(path string) (time.Duration, error) {
	resp, err := a.http.Get("http://" + a.HTTPAddrs()[0].String() + path)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("%s: %s", path, resp.Status)
	}
	ms, err := strconv.Atoi(resp.Header.Get("X-Consul-LastContact"))
	return time.Duration(ms) * time.Millisecond, err
}

func TestTwoOfThreeDie(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{tweak: shortHold}.startCluster(t, 3, 2)
		c.external("web", "192.0.2.1")
		c.writeKeys("k", 20)
		dead := []*testAgent{c.leader()}
		for _, a := range c.servers() {
			if len(dead) < 2 && a != dead[0] {
				dead = append(dead, a)
			}
		}
		q := newQueryLoad(t, "web.service.consul")
		for _, a := range c.running() {
			if a != dead[0] && a != dead[1] {
				q.begin(a)
			}
		}
		for _, a := range dead {
			c.kill(a)
		}
		left := c.running()
		q.more(left...)
		requireRefused(left, "PUT /v1/kv/lost", "GET /v1/kv/k1?raw", "GET /v1/kv/k1?raw&consistent", "GET /v1/catalog/nodes")
		for _, a := range left {
			a.want("GET", "/v1/kv/k1?raw&stale", "", 200, "of 1")
			first, err := a.lastContact("/v1/kv/k1?stale")
			if err != nil {
				t.Fatal(err)
			}
			c.await("age of stale reads", func() error {
				if then, err := a.lastContact("/v1/kv/k1?stale"); err != nil || then <= first {
					return fmt.Errorf("%s: was %v, is %v (%v)", a.name, first, then, err)
				}
				return nil
			})
		}
		q.more(left...)
		for _, a := range dead {
			c.restart(a)
		}
		c.awaitStable()
		q.more(left...)
		q.requireNoFailures()
		c.requireKeys("k", 20)
		c.writeKeys("again", 5)
		c.awaitEqualCatalogs()
	})
}
