package agent

import (
	"testing"
	"time"
)

const joinName = "servers.example"

// startBehindName starts some servers and the client c1, which all join by joinName. Only the first server has
// bootstrap_expect. The cluster's key a is "kept".
func startBehindName(t *virtualT, servers ...string) *testCluster {
	c := &testCluster{t: t, by: map[string]*testAgent{}}
	t.point(joinName, servers...)

	c.startJoining(t, setup{name: servers[0], dataDir: t.TempDir(), expect: len(servers), join: []string{joinName}})
	for _, name := range servers[1:] {
		c.startJoining(t, setup{name: name, dataDir: t.TempDir(), expect: noNumber, join: []string{joinName}})
	}
	client := c.startJoining(t, setup{name: "c1", dataDir: t.TempDir(), client: true, join: []string{joinName}})

	c.awaitStable()
	client.put("/v1/kv/a", "kept")
	time.Sleep(10 * time.Second)
	return c
}

func TestANewClusterGetsTheJoinName(t *testing.T) {
	for _, tc := range []struct {
		name    string
		servers []string
		event   func(*virtualT, *testCluster)
	}{
		{"an old server stops", []string{"s1", "s2", "s3"}, func(_ *virtualT, old *testCluster) { old.kill(old.by["s3"]) }},
		{"the only old server has never found another", []string{"s1"}, func(*virtualT, *testCluster) {}},
		{"an old client is cut off now and then", []string{"s1"}, func(t *virtualT, _ *testCluster) {
			for range 4 {
				t.split("c1")
				time.Sleep(15 * time.Second)
				t.heal()
				time.Sleep(15 * time.Second)
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				old := startBehindName(t, tc.servers...)
				other := old.startJoining(t, setup{name: "new", dataDir: t.TempDir()})
				t.point(joinName, "new")

				tc.event(t, old)
				time.Sleep(time.Minute)

				if n := len(other.node.LAN.Members()); n != 1 {
					t.Errorf("the new cluster has %d members, want only its server", n)
				}
				old.by["c1"].want("GET", "/v1/kv/a?raw", "", 200, "kept")
			})
		})
	}
}

// The first server is rebuilt elsewhere, and founds an empty cluster with two new servers.
func TestEmptyServersDisplaceNoSurvivors(t *testing.T) {
	for name, meet := range map[string]bool{"they get the join name": false, "a client joins both": true} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				c := startBehindName(t, "s1", "s2", "s3")
				c.kill(c.by["s1"])

				rebuilt := c.startJoining(t, setup{name: "s1", machine: "spare", dataDir: t.TempDir(), expect: 3})
				for _, name := range []string{"s4", "s5"} {
					c.startJoining(t, setup{name: name, dataDir: t.TempDir(), expect: noNumber}, "spare")
				}
				rebuilt.put("/v1/kv/b", "founded")
				time.Sleep(20 * time.Second)

				t.point(joinName, "spare")
				if meet {
					c.by["c1"].mustPut("/v1/agent/join/"+joinName, "")
				}
				time.Sleep(time.Minute)

				for _, name := range []string{"s2", "s3", "c1"} {
					c.by[name].want("GET", "/v1/kv/a?raw", "", 200, "kept")
				}

				if meet {
					c.kill(c.by["c1"])
					c.restart(c.by["c1"])
					time.Sleep(10 * time.Second)
					c.by["c1"].want("GET", "/v1/kv/a?raw", "", 200, "kept")
				}
			})
		})
	}
}

func TestRebuiltServerFindsOnlyItselfAtFirst(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startBehindName(t, "s1", "s2", "s3")
		c.kill(c.by["s1"])

		t.point(joinName, "spare")
		rebuilt := c.startJoining(t, setup{name: "s1", machine: "spare", dataDir: t.TempDir(), join: []string{joinName}})
		time.Sleep(30 * time.Second)

		t.point(joinName, "spare", "s2", "s3")
		time.Sleep(30 * time.Second)
		rebuilt.logged("this server withdraws")
	})
}

// The first server is rebuilt without a join address.
func TestRebuiltFirstServerMeetsItsCluster(t *testing.T) {
	for _, tc := range []struct {
		name, machine string
		expect        int
		joins, yields bool
	}{
		{name: "with bootstrap, at its old address", machine: "s1", yields: true},
		{name: "with bootstrap, by a join", machine: "spare", joins: true, yields: true},
		{name: "with bootstrap_expect, by a join", machine: "spare", expect: 3, joins: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				c := startBehindName(t, "s1", "s2", "s3")
				c.kill(c.by["s1"])
				time.Sleep(20 * time.Second)

				rebuilt := c.startJoining(t, setup{name: "s1", machine: tc.machine, dataDir: t.TempDir(), expect: tc.expect})
				if tc.joins {
					rebuilt.mustPut("/v1/agent/join/"+c.by["s2"].addr(), "")
				}
				time.Sleep(time.Minute)

				if tc.yields {
					rebuilt.logged("this server withdraws")
				} else {
					rebuilt.want("GET", "/v1/kv/a?raw&stale", "", 200, "kept")
				}
				c.by["c1"].want("GET", "/v1/kv/a?raw", "", 200, "kept")
			})
		})
	}
}
