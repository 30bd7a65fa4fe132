package agent

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/cmd/internal/config"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

func TestClusterForms(t *testing.T) {
	scenario(t)
	for _, order := range []string{"s1 s2 s3 c1 c2", "c1 s3 c2 s2 s1"} {
		t.Run(order, func(t *testing.T) {
			c := startCluster(t, 3, 2, strings.Fields(order)...)
			c.everywhere("servers", "consul.service.consul", "127.0.0.1")
			for _, a := range c.running() {
				if code, body := a.call("GET", "/v1/status/peers", ""); code != http.StatusOK || strings.Count(body, ":") != 3 {
					t.Errorf("peers at %s: %d %s", a.name, code, body)
				}
			}
		})
	}
}

func TestAnyAgentServesAnything(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 2)
		for _, a := range c.running() {
			a.want("PUT", "/v1/kv/"+a.name, "by "+a.name, 200, "true")
			a.want("PUT", "/v1/agent/service/register", fmt.Sprintf(`{"Name":"web-%s","Address":"192.0.2.1"}`, a.name), 200, "")
		}
		for _, a := range c.running() {
			for _, b := range c.running() {
				a.want("GET", "/v1/kv/"+b.name+"?raw", "", 200, "by "+b.name)
				a.want("GET", "/v1/kv/"+b.name+"?raw&consistent", "", 200, "by "+b.name)
				a.resolves("at "+a.name, "web-"+b.name+".service.consul", "192.0.2.1")
			}
		}
	})
}

func TestLeaderDies(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 2)
		c.by["c1"].want("PUT", "/v1/agent/service/register", `{"Name":"web","Address":"192.0.2.1"}`, 200, "")
		c.everywhere("before", "web.service.consul", "192.0.2.1")
		for range 2 {
			dead := c.leader()
			c.kill(dead)
			for _, a := range c.running() {
				a.want("PUT", "/v1/kv/after", "x", 200, "true") // waits for the next leader
				if got := a.lookup("web.service.consul"); got != "192.0.2.1" {
					t.Errorf("%s answers %q while there is no leader", a.name, got)
				}
			}
			c.awaitDead(dead.name)
			c.restart(dead)
			c.awaitStable()
		}
	})
}

// The leader detects the death of a client, and it returns at another address, without waiting for gossip probes.
func TestDeadClientIsDropped(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{tweak: func(cfg *config.Config) { cfg.Gossip.LAN.Timing.ProbeInterval = time.Hour }}.startCluster(t, 3, 2)
		c.by["c1"].want("PUT", "/v1/agent/service/register", `{"Name":"web","Address":"192.0.2.1"}`, 200, "")
		c.everywhere("before", "web.service.consul", "192.0.2.1")
		dead := c.by["c1"]
		c.kill(dead)
		c.everywhere("dead", "web.service.consul", "")
		c.restart(dead)
		c.everywhere("back", "web.service.consul", "192.0.2.1")
	})
}

func TestLeaveIsForGood(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 1)
		gone := c.leader()
		gone.want("PUT", "/v1/agent/leave", "", 200, "")
		<-gone.Done()
		if err := gone.Close(); err != nil {
			t.Error(err)
		}
		gone.dead = true
		c.awaitStable()
		c.await("the others forget it", func() error {
			for _, a := range c.running() {
				if a.node.State.Snapshot().Node(gone.name) != nil {
					return fmt.Errorf("%s knows %s", a.name, gone.name)
				}
			}
			return nil
		})
	})
}

func TestClientRebootsAlone(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 1, 1)
		c.by["s1"].want("PUT", "/v1/catalog/register", `{"Node":"x","Address":"192.0.2.1","Service":{"Service":"web"}}`, 200, "true")
		client := c.by["c1"]
		client.resolves("before", "web.service.consul", "192.0.2.1")
		c.kill(c.by["s1"])
		if err := client.Close(); err != nil {
			t.Error(err)
		}
		client.tweak = shortHold
		alone := client.setup.start(t)
		alone.resolves("with no server in reach", "web.service.consul", "192.0.2.1")
		if s := alone.view().Status(); !s.FromDisk || s.Connected {
			t.Errorf("status %+v", s)
		}
		if code, body := alone.call("GET", "/v1/kv/k", ""); code != http.StatusInternalServerError {
			t.Errorf("a key with no server in reach: %d %s", code, body)
		}
	})
}

// A cluster of one server grows with copies of its configuration, and the first server returns without its disk.
// Neither creates a second cluster. A server that finds nobody still bootstraps alone.
func TestCopiedConfigurationMakesNoSecondCluster(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		server := func(name string) *testAgent {
			return c.start(setup{name: name, expect: 1, dataDir: t.TempDir(), tweak: func(cfg *config.Config) {
				cfg.Autopilot.ServerStabilizationTime = 50 * time.Millisecond
			}})
		}
		first := server("s1")
		c.writeKeys("k", 5)
		c.awaitVoter(server("s2"))
		c.awaitVoter(server("s3"))
		c.awaitStable()
		testwait.Equal(t, "the rules in use", strconv.Itoa(catalog.Level), func() string { return first.reporter.Stats()["catalog"]["level"] })

		c.kill(first)
		c.awaitVoter(c.wipe(first))
		c.awaitStable()
		c.requireKeys("k", 5)
		c.awaitEqualCatalogs()

		nobody := first.node.LAN.Addr().String()
		for _, a := range c.running() {
			c.kill(a)
		}
		alone := setup{name: "s4", expect: 1, dataDir: t.TempDir(), join: []string{nobody}}.start(t)
		testwait.NoError(t, "a cluster of its own", func() error { _, err := agree([]*testAgent{alone}); return err })
		if log := alone.log.String(); strings.Count(log, "new cluster bootstrapped") != 1 {
			t.Errorf("want one new cluster in %s", log)
		}
	})
}

// An agent cannot take the name of another one while that is alive.
func TestDuplicateName(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 2)
		owner := c.by["c1"]
		owner.want("PUT", "/v1/agent/service/register", `{"Name":"web","Address":"192.0.2.1"}`, 200, "")
		s := owner.setup
		s.dataDir, s.join = t.TempDir(), c.addresses()
		s.files = map[string]string{"web.json": `{"service": {"name": "web", "address": "192.0.2.66"}}`}
		duplicate := s.start(t)
		testwait.Equal(t, "the duplicate is refused", "true", func() string {
			return strconv.FormatBool(strings.Contains(duplicate.log.String(), "name or id is taken") && strings.Contains(duplicate.log.String(), owner.node.ID))
		})
		c.everywhere("while its owner lives", "web.service.consul", "192.0.2.1")
		for _, a := range c.running() {
			if n := a.node.State.Snapshot().Node("c1"); n == nil || n.ID != owner.node.ID {
				t.Errorf("%s has c1 as %+v", a.name, n)
			}
			if m := a.node.MemberByID(duplicate.node.ID); m != nil {
				t.Errorf("%s has let in %+v", a.name, m)
			}
		}
		c.kill(owner)
		c.by["c1"] = duplicate
		c.everywhere("when its owner is dead", "web.service.consul", "192.0.2.66")
		c.awaitStable()
		if n := c.by["s1"].node.State.Snapshot().Node("c1"); n.ID != duplicate.node.ID {
			t.Errorf("c1 is %+v", n)
		}
	})
}

// Each agent creates, renews and destroys a session, and acquires the lock that the previous one gave up.
func TestAnyAgentServesSessions(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 1)
		says := func(a *testAgent, method, path, body string, status int, part string) {
			t.Helper()
			if code, got := a.call(method, path, body); code != status || !strings.Contains(got, part) {
				t.Errorf("%s: %s %s: %d %s, want %d and %q", a.name, method, path, code, got, status, part)
			}
		}
		for _, a := range c.running() {
			c.await("the leader adds serfHealth, which a session needs", func() error {
				if a.node.State.Snapshot().Check(a.name, catalog.SerfHealth) == nil {
					return fmt.Errorf("%s has none", a.name)
				}
				return nil
			})
			status, body := a.call("PUT", "/v1/session/create", `{"TTL": "10s", "LockDelay": "0s"}`)
			var made struct{ ID string }
			if err := json.Unmarshal([]byte(body), &made); err != nil || status != 200 {
				t.Fatalf("create: %d %s", status, body)
			}
			says(a, "PUT", "/v1/session/renew/"+made.ID, "", 200, made.ID)
			a.want("PUT", "/v1/kv/lead?acquire="+made.ID, "", 200, "true")
			says(a, "PUT", "/v1/txn", `[{"KV": {"Verb": "check-session", "Key": "lead", "Session": "`+made.ID+`"}}, {"KV": {"Verb": "set", "Key": "done"}}]`, 200, made.ID)
			says(a, "PUT", "/v1/txn", `[{"KV": {"Verb": "get", "Key": "done"}}, {"KV": {"Verb": "check-not-exists", "Key": "done"}}]`, 409, "exists")
			a.want("PUT", "/v1/session/destroy/"+made.ID, "", 200, "true")
			says(a, "PUT", "/v1/session/renew/"+made.ID, "", 404, "not found")
		}
		if _, body := c.leader().call("GET", "/v1/kv/lead", ""); !strings.Contains(body, `"LockIndex":4`) {
			t.Errorf("after four holders: %s", body)
		}
	})
}

// When its server dies, a client resumes the feed by index at another server, without a full resync.
func TestViewIsResumed(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 2)
		c.external("web", "192.0.2.1")
		client := c.by["c1"]
		before := client.view().Status()
		server := c.following(client)
		if server.node.IsLeader() {
			// This tests the feed, not the election.
			if err := server.server().replica.TransferLeadership(t.Context(), ""); err != nil {
				t.Fatal(err)
			}
			c.awaitStable()
		}
		q := newQueryLoad(t, "web.service.consul")
		q.begin(client)
		c.kill(server)
		c.awaitOtherFeed(client, server)
		c.running()[0].want("PUT", "/v1/catalog/register", `{"Node":"x","Address":"192.0.2.2","Service":{"Service":"db"}}`, 200, "true")
		client.resolves("from another server", "db.service.consul", "192.0.2.2")
		after := client.view().Status()
		if after.Resyncs != before.Resyncs || after.Index <= before.Index {
			t.Errorf("%+v, was %+v", after, before)
		}
		q.requireNoFailures()
		c.awaitEqualCatalogs()
	})
}

// awaitOtherFeed waits until a client reads its feed from another server than old.
func (c *testCluster) awaitOtherFeed(client, old *testAgent) {
	c.t.Helper()
	c.await("another server", func() error {
		if s := client.view().Status(); !s.Connected || s.Server == old.raftAddr().String() {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
}

// following returns the server whose feed a client reads.
func (c *testCluster) following(client *testAgent) *testAgent {
	c.t.Helper()
	var server *testAgent
	c.await(client.name+" follows a server", func() error {
		s := client.view().Status()
		for _, a := range c.servers() {
			if s.Connected && s.Server == a.raftAddr().String() {
				server = a
				return nil
			}
		}
		return fmt.Errorf("%+v", s)
	})
	return server
}

// A client moves to another server when its feed goes silent.
func TestFrozenFeed(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{}.startCluster(t, 3, 1)
		c.external("web", "192.0.2.1")
		client := c.by["c1"]
		before := client.view().Status()
		server := c.following(client)
		t.cutBetween("c1", server.name)
		c.awaitOtherFeed(client, server)
		c.leader().want("PUT", "/v1/catalog/register", `{"Node":"x","Address":"192.0.2.2","Service":{"Service":"db"}}`, 200, "true")
		client.resolves("from another server", "db.service.consul", "192.0.2.2")
		if after := client.view().Status(); after.Resyncs != before.Resyncs {
			t.Errorf("%+v, was %+v", after, before)
		}
	})
}

// Every committed change reaches the DNS answers of the clients.
func TestChangesShowEverywhere(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 2)
		leader := c.leader()
		for i := range 200 {
			c.changeAndResolve(leader, i)
		}
	})
}

// changeAndResolve commits the ith address of a service, and waits until both clients answer with it.
func (c *testCluster) changeAndResolve(leader *testAgent, i int) {
	c.t.Helper()
	address := fmt.Sprintf("192.0.2.%d", i%200+1)
	_, err := leader.forwarder.Apply(c.t.Context(), &command.Register{
		Node: catalog.Node{Name: "x", Address: address}, Instance: &catalog.Instance{Name: "web", ID: "web", Weights: catalog.DefaultWeights},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, name := range []string{"c1", "c2"} {
		c.by[name].resolves("change at "+name, "web.service.consul", address)
	}
}

// BenchmarkChangeReachesClients measures the time from a write to the answers of the clients. Expect milliseconds.
func BenchmarkChangeReachesClients(b *testing.B) {
	c := startCluster(b, 3, 2)
	leader := c.leader()
	for i := 0; b.Loop(); i++ {
		c.changeAndResolve(leader, i)
	}
}

// BenchmarkFeedFailover measures the time from a server's crash until its client has another feed. Expect under 3 s.
func BenchmarkFeedFailover(b *testing.B) {
	c := startCluster(b, 3, 1)
	client := c.by["c1"]
	for b.Loop() {
		server := c.following(client)
		c.kill(server)
		c.awaitOtherFeed(client, server)
		b.StopTimer()
		c.restart(server)
		c.awaitStable()
		b.StartTimer()
	}
}

// BenchmarkDeadClientLeavesDNS measures the time from a client's crash until no agent answers with it. Expect under 5 s.
func BenchmarkDeadClientLeavesDNS(b *testing.B) {
	c := startCluster(b, 3, 2)
	c.by["c1"].mustPut("/v1/agent/service/register", `{"Name":"web","Address":"192.0.2.1"}`)
	c.everywhere("before", "web.service.consul", "192.0.2.1")
	for b.Loop() {
		c.kill(c.by["c1"])
		c.everywhere("dead", "web.service.consul", "")
		b.StopTimer()
		c.restart(c.by["c1"])
		c.everywhere("back", "web.service.consul", "192.0.2.1")
		b.StartTimer()
	}
}

// bindTo makes an agent bind and advertise an address, and serve clients on all addresses.
func bindTo(bind string, more func(*config.Config)) func(*config.Config) {
	return func(c *config.Config) {
		a := netip.MustParseAddr(bind)
		c.BindAddr, c.AdvertiseAddr, c.AdvertiseAddrWAN = a, a, a
		c.ClientAddrs = []netip.Addr{netip.IPv6Unspecified()}
		if more != nil {
			more(c)
		}
	}
}

// Agents with IPv4 and IPv6 addresses form one cluster, and each serves both families.
func TestMixedAddressFamilies(t *testing.T) {
	testhost.NeedAddrs(t, "::1", "127.0.0.2")
	t.Parallel()
	six := setup{name: "six", dataDir: t.TempDir(), tweak: bindTo("::1", nil)}.start(t)
	join := []string{six.node.LAN.Addr().String()}
	four := setup{name: "four", dataDir: t.TempDir(), client: true, join: join, tweak: bindTo("127.0.0.1", nil)}.start(t)
	both := setup{name: "both", dataDir: t.TempDir(), client: true, join: join, tweak: bindTo("127.0.0.2", func(c *config.Config) {
		c.AdvertiseIPv6 = netip.IPv6Loopback()
	})}.start(t)
	for _, a := range []*testAgent{four, both} {
		a.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Port": 80}`, 200, "")
	}
	both.want("PUT", "/v1/agent/service/register", `{"Name": "own", "Port": 80, "Address": "10.1.0.1", "TaggedAddresses": {"lan_ipv6": {"Address": "fd00::1", "Port": 80}}}`, 200, "")
	for _, a := range []*testAgent{six, four, both} {
		for name, want := range map[string]string{
			"six.node.consul": "::1", "four.node.consul": "127.0.0.1", "both.node.consul": "127.0.0.2 ::1",
			"web.service.consul": "127.0.0.1 127.0.0.2 ::1", "own.service.consul": "10.1.0.1 fd00::1", "consul.service.consul": "::1",
		} {
			a.resolves(a.name, name, want)
		}
		for _, host := range []string{"127.0.0.1", "::1"} {
			_, port, _ := net.SplitHostPort(a.Agent.http.Addrs()[0].String())
			resp, err := a.http.Get("http://" + net.JoinHostPort(host, port) + "/v1/status/leader")
			if err != nil {
				t.Errorf("%s at %s: %v", a.name, host, err)
				continue
			}
			_ = resp.Body.Close()
		}
		if log := a.log.String(); strings.Contains(log, "misconfigured") {
			t.Errorf("%s: %s", a.name, log)
		}
	}
	const want = `"TaggedAddresses":{"lan":"127.0.0.2","lan_ipv4":"127.0.0.2","lan_ipv6":"::1","wan":"127.0.0.2","wan_ipv4":"127.0.0.2"}`
	if _, body := six.call("GET", "/v1/catalog/node/both", ""); !strings.Contains(body, want) {
		t.Errorf("the catalog has %s", body)
	}
}
