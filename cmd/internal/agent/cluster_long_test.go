//go:build long

package agent

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog/health"
	"muster/cmd/internal/config"
	"muster/consensus"
	"muster/consensus/certs"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testrace"
	"muster/contrib/testkit/testwait"
)

// Autopilot removes a dead server once another one has replaced it.
func TestLongDeadServerIsReplaced(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{tweak: func(cfg *config.Config) { cfg.Autopilot.ServerStabilizationTime = 50 * time.Millisecond }}.startCluster(t, 3, 1)
		c.writeKeys("k", 5)
		dead := c.leader()
		c.kill(dead)
		c.awaitDead(dead.name)
		fourth := dead.setup
		fourth.name, fourth.dataDir = "s4", t.TempDir()
		next := c.start(fourth)
		c.await("the dead one is removed", func() error {
			in := map[string]consensus.Server{}
			for _, s := range c.leader().server().replica.Servers() {
				in[s.ID] = s
			}
			_, there := in[dead.node.ID]
			switch {
			case !there && !in[next.node.ID].Voter:
				t.Fatal("removed before another had its vote")
			case there:
				return fmt.Errorf("%+v", in)
			}
			return nil
		})
		c.await("its rows are gone everywhere", func() error {
			for _, a := range c.running() {
				if n := a.node.State.Snapshot().Node(dead.name); n != nil {
					return fmt.Errorf("%s has %+v", a.name, n)
				}
			}
			return nil
		})
		c.awaitStable()
		c.requireKeys("k", 5)
		// A quorum is two of three again.
		c.kill(c.leader())
		c.writeKeys("again", 3)
	})
}

// Servers restart at each other's addresses, as can happen under a container scheduler. They find each other, and raft
// lists their new addresses.
func TestLongServersExchangeAddresses(t *testing.T) {
	testrace.SkipMovingServers(t)
	t.Parallel()
	for _, tc := range []struct {
		name  string
		moved []string // each takes the address of the next
	}{
		{"two of three", []string{"s2", "s3"}},
		{"all", []string{"s1", "s2", "s3"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				c := startCluster(t, 3, 1)
				c.writeKeys("before", 5)
				var dead []*testAgent
				for _, name := range tc.moved {
					dead = append(dead, c.by[name])
				}
				for _, a := range dead {
					c.kill(a)
				}
				for i, a := range dead {
					delete(c.by, a.name)
					s := a.setup
					s.after = dead[(i+1)%len(dead)]
					if got := c.start(s); got.node.ID != a.node.ID {
						t.Fatalf("%s has another id", a.name)
					}
				}
				c.awaitStable()
				c.await("every server is listed where it is", func() error {
					listed := map[string]string{}
					for _, s := range c.leader().server().replica.Servers() {
						listed[s.ID] = s.Address
					}
					for _, a := range c.servers() {
						if listed[a.node.ID] != a.raftAddr().String() {
							return fmt.Errorf("%s is at %s, listed at %s", a.name, a.raftAddr(), listed[a.node.ID])
						}
					}
					return nil
				})
				c.writeKeys("after", 5)
				c.requireKeys("before", 5)
				c.requireKeys("after", 5)
				c.awaitEqualCatalogs()
			})
		})
	}
}

// The servers of a cluster restart one by one, each at an IPv6 address.
func TestLongServersMoveToIPv6(t *testing.T) {
	testhost.NeedAddrs(t, "::1")
	testrace.SkipMovingServers(t)
	t.Parallel()
	c := startCluster(t, 3, 1)
	c.writeKeys("before", 5)
	for _, name := range []string{"s1", "s2", "s3"} {
		old := c.by[name]
		c.kill(old)
		delete(c.by, name)
		s := old.setup
		s.tweak = bindTo("::1", nil)
		c.start(s)
		c.awaitStable()
		c.await(name+" is at its new address", func() error {
			for _, s := range c.leader().server().replica.Servers() {
				if s.ID == old.node.ID && !strings.HasPrefix(s.Address, "[::1]:") {
					return fmt.Errorf("listed at %s", s.Address)
				}
			}
			return nil
		})
		c.writeKeys(name, 5)
	}
	c.requireKeys("before", 5)
	c.awaitEqualCatalogs()
}

// The certificate of a client expires while its feed is open.
func TestLongExpiredCertificate(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		ca := newTestCA(t)
		ca.issue("s1", certs.RoleServer)
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		server := c.start(setup{name: "s1", dataDir: t.TempDir(), files: ca.files("s1")})
		c.awaitStable()
		c.external("web", "192.0.2.1")
		ca.issueFor("c1", certs.RoleClient, 10*time.Second)
		client := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: ca.files("c1")})
		client.resolves("before the expiry", "web.service.consul", "192.0.2.1")
		logs := func(text string) {
			t.Helper()
			testwait.NoError(t, text, func() error {
				if !strings.Contains(client.log.String(), text) {
					return errors.New("is not in the log")
				}
				return nil
			})
		}
		logs("the certificate expires soon")
		lockedOut := func() {
			t.Helper()
			client.shows("/v1/health/ready", 503, "the certificate of the server port expired")
			client.shows("/v1/dns/explain?name=web", 200, `"Stale":true`)
			client.resolves("after the expiry", "web.service.consul", "192.0.2.1")
		}
		lockedOut()
		testwait.Equal(t, "the catalog reports it", false, func() bool { return health.Reports(server.node.State.Snapshot().NodeCondition("c1")) })

		if err := client.Close(); err != nil {
			t.Fatal(err)
		}
		delete(c.by, "c1")
		client = c.restartInPlace(client)
		lockedOut()
		logs("the certificate has expired")
		if _, err := client.Reload(); err != nil {
			t.Errorf("a reload with the same files: %v", err)
		}

		ca.issue("c1", certs.RoleClient)
		if _, err := client.Reload(); err != nil {
			t.Fatal(err)
		}
		client.shows("/v1/health/ready", 200, "ready")
		client.shows("/v1/dns/explain?name=web", 200, `"Stale":false`)
	})
}

// The leader's certificate expires. The others elect another leader, so check results keep flowing.
func TestLongExpiredLeaderCertificate(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		ca := newTestCA(t)
		c := secureCluster(t, ca)
		old := c.by["s1"]
		c.kill(old)
		ca.issueFor("s1", certs.RoleServer, 10*time.Second)
		old = c.restartInPlace(old)
		c.await("s1 leads", func() error {
			if leader := c.leader(); leader != old && !old.certs.RPC.Expired() {
				return errors.Join(errors.New("not yet"), leader.server().replica.TransferLeadership(t.Context(), old.node.ID))
			}
			return nil
		})
		old.shows("/v1/health/ready", 503, "expired")
		testwait.Equal(t, "another leader marks its node", false, func() bool { return health.Reports(c.by["c1"].node.State.Snapshot().NodeCondition("s1")) })
		c.by["c1"].mustPut("/v1/kv/a", "1")

		ca.issue("s1", certs.RoleServer)
		if _, err := old.Reload(); err != nil {
			t.Fatal(err)
		}
		old.shows("/v1/health/ready", 200, "ready")
		old.shows("/v1/kv/a?stale&raw", 200, "1")
	})
}
