package agent

import (
	"os"
	"testing"
	"time"

	"muster/cmd/internal/config"
)

// startOriginal starts a server and the client c1, which has the service web. The setup is that of a clone of c1.
func startOriginal(t *virtualT, cloneName string) (c *testCluster, original *testAgent, clone setup) {
	c = startCluster(t, 1, 0)
	original = c.start(setup{
		name: "c1", client: true, dataDir: t.TempDir(), files: map[string]string{"web.hcl": `service { name = "web" }`},
		tweak: func(cfg *config.Config) { cfg.Ports.SerfLAN = 8301 },
	})
	c.everywhere("registered", "web.service.consul", original.addr())

	clone = original.setup
	clone.name = cloneName
	clone.machine = "clone"
	clone.dataDir = t.TempDir()

	if err := original.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(clone.dataDir, os.DirFS(original.dataDir)); err != nil {
		t.Fatal(err)
	}

	original = c.restart(original)
	time.Sleep(5 * time.Second)
	return c, original, clone
}

// successor waits until an agent asks for a restart, and does what the command `agent` does then.
func (a *testAgent) successor() *testAgent {
	a.t.Helper()
	next := a.setup
	select {
	case move := <-a.Moves():
		next.cloned = move.Cloned
	case <-time.After(time.Minute):
		a.t.Fatal("the agent asks for no restart")
	}

	if err := a.Close(); err != nil {
		a.t.Fatal(err)
	}
	return next.start(a.t)
}

func TestACloneWaitsForItsOriginalToEnd(t *testing.T) {
	for name, remedy := range map[string]string{"c1": "node-id, set another node_name", "c2": "node-id, and restart"} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				c, original, copied := startOriginal(t, name)
				server := c.by["s1"]
				before := server.node.Snapshot().Node("c1")

				clone := copied.start(t)
				if status := clone.status("GET", "/v1/health/ready", ""); status != 503 {
					t.Errorf("the clone's first answer on its readiness is %d, want 503", status)
				}

				clone = clone.successor()
				time.Sleep(30 * time.Second)
				clone.shows("/v1/health/ready", 503, remedy)
				clone.resolves("the clone answers", "web.service.consul", original.addr())
				if now := server.node.Snapshot().Node("c1"); now == nil || now.ModifyIndex != before.ModifyIndex {
					t.Fatalf("the node has changed from %+v to %+v", before, now)
				}
				if len(clone.Moves())+len(original.Moves()) > 0 {
					t.Fatal("an agent restarts while the original runs")
				}

				c.kill(original)
				clone = clone.successor()
				server.resolves("the clone takes over", "web.service.consul", clone.addr())
				clone.shows("/v1/health/ready", 200, "")

				c.restart(original).successor().shows("/v1/health/ready", 503, clone.addr())
			})
		})
	}
}

func TestOnlyTheCloneGivesUpWhenBothHaveRegistered(t *testing.T) {
	for _, name := range []string{"c1", "c2"} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				c, original, copied := startOriginal(t, name)
				t.host("clone")
				t.cutBetween("c1", "clone")
				clone := copied.start(t)
				time.Sleep(10 * time.Second)

				t.heal()
				clone.successor()
				c.everywhere("the original has its node", "web.service.consul", original.addr())
				if len(original.Moves()) > 0 {
					t.Error("the original gives up too")
				}
			})
		})
	}
}

func TestARenamedOrMovedClientIsNoClone(t *testing.T) {
	for what, to := range map[string]setup{
		"renamed": {name: "c2", machine: "c1"},
		"moved":   {name: "c1", machine: "other"},
		"both":    {name: "c2", machine: "other"},
	} {
		t.Run(what, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				c, original, next := startOriginal(t, to.name)
				c.kill(original)

				next.machine = to.machine
				a := c.start(next)
				c.awaitStable()
				c.everywhere("the service follows", "web.service.consul", a.addr())
				if len(a.Moves()) > 0 {
					t.Error("the agent takes itself for a clone")
				}
			})
		})
	}
}

func TestAHostWhoseSuccessorHasItsNameAndAddressIsNoClone(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c, original, retired := startOriginal(t, "c1-old")
		c.kill(original)
		c.awaitDead("c1")

		successor := original.setup
		successor.dataDir = t.TempDir()
		c.start(successor)

		a := c.start(retired)
		time.Sleep(5 * time.Second)
		if len(a.Moves()) > 0 {
			t.Error("the agent takes itself for a clone")
		}
	})
}

func TestACloneThatCannotJoinSaysWhy(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c, original, copied := startOriginal(t, "c2")
		copied.dataDir = t.TempDir()
		copied.files = map[string]string{"id.hcl": `node_id = "` + original.node.ID + `"`}

		clone := copied.start(t)
		clone.shows("/v1/health/ready", 503, "another one runs with its name or node id")
		clone.shows("/v1/health/ready", 503, "delete node-id from its data directory")

		c.kill(original)
		time.Sleep(time.Minute)
		clone.shows("/v1/health/ready", 200, "")
	})
}
