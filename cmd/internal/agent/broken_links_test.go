package agent

import (
	"slices"
	"testing"
	"time"

	"muster/consensus/leader"
)

func TestServerSaysThatItIsCutOff(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 2)
		client := c.by["c1"]
		requireCutOff := func(when string, want ...string) {
			t.Helper()
			if got := client.node.CutOffServers(); !slices.Equal(got, want) {
				t.Fatalf("%s, the client takes %q as cut off, want %q", when, got, want)
			}
		}
		bothServers := func(from, to string) bool { return from[0] == 's' && to[0] == 's' }

		t.cut(func(from, to string) bool { return bothServers(from, to) && (from == "s1") != (to == "s1") })
		time.Sleep(15 * time.Second)
		requireCutOff("while s1 has lost its peers", c.by["s1"].raftAddr().String())
		if m, _ := client.node.LAN.Member("s1"); m.Tags[leader.TagNoServer] != "" {
			t.Error("s1 says that it has no server, for which a leader takes the exclusive tags from its instances")
		}

		t.cut(bothServers)
		time.Sleep(15 * time.Second)
		requireCutOff("without any leader")

		t.heal()
		time.Sleep(30 * time.Second)
		requireCutOff("after the repair")
	})
}

// Port 8300 of two servers is silent for the client, and the third has lost its peers.
func TestClientKeepsTheOnlyServerThatItReaches(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 2)
		client := c.by["c1"]
		client.setKey("k", "v")
		time.Sleep(time.Second)

		inside := func(name string) bool { return name == "s1" || name == "c1" }
		t.cut(func(from, to string) bool { return from != "c2" && to != "c2" && inside(from) != inside(to) })
		time.Sleep(30 * time.Second)
		if len(client.node.CutOffServers()) != 1 {
			t.Fatal("the client does not know that s1 is cut off")
		}

		fed := 0
		const looks = 120
		for range looks {
			client.want("GET", "/v1/kv/k?stale&raw", "", 200, "v")
			if client.view().Status().Connected {
				fed++
			}
			time.Sleep(time.Second)
		}
		if fed < looks*3/4 {
			t.Errorf("the client had a feed for %d of %d s", fed, looks)
		}
	})
}

func TestPreferReachableFollowsAReload(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 1, 2)
		near := c.by["c1"]
		far := c.by["c2"]
		for _, a := range []*testAgent{near, far} {
			a.mustPut("/v1/agent/service/register", `{"Name": "web", "Port": 80}`)
		}

		const web = "web.service.consul"
		both := near.addr() + " " + far.addr()
		near.resolves("both instances", web, both)

		turnOff := func(a *testAgent) {
			a.write("reachable.json", `{"dns_config": {"prefer_reachable": false}}`)
			a.mustPut("/v1/agent/reload", "")
		}
		require := func(when string, a *testAgent, want string) {
			t.Helper()
			if got := a.lookup(web); got != want {
				t.Fatalf("%s: %q, want %q", when, got, want)
			}
		}

		turnOff(far)
		time.Sleep(time.Second)
		t.cutBetween("c1", "c2")
		time.Sleep(10 * time.Second)
		require("by default", near, near.addr())
		require("at the agent that has it off", far, both)

		near.logged("this agent cannot reach some hosts", "hosts=c2")
		near.shows("/metrics", 200, "muster_dns_hosts_out_of_reach 1")
		near.shows("/v1/agent/self", 200, `"out_of_reach_hosts":"c2"`)
		near.shows("/v1/dns/explain?name="+web, 200, `"OutOfReach":true`)
		near.shows("/v1/health/service/web?passing", 200, far.addr())

		turnOff(near)
		require("after the key is turned off", near, both)
		near.shows("/metrics", 200, "muster_dns_hosts_out_of_reach 0")
	})
}
