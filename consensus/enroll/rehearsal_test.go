package enroll

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/archive"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/state"
)

// recovery opens a snapshot of the cluster as it is now.
func (c *cluster) recovery() *Recovery {
	var file bytes.Buffer
	must(archive.Write(&file, c.state.Snapshot(), archive.About{Datacenter: "dc1", Created: time.Now()}))
	return must(OpenRecovery(&file))
}

func TestFindOriginal(t *testing.T) {
	// What may be at the address of one of the snapshot's servers.
	nobody := func(*cluster, string) {}
	leaderless := func(c *cluster, addr string) { c.addFollower(addr, follower{}) }
	led := func(c *cluster, addr string) { c.addFollower(addr, follower{leader: serverAddr}) }
	stranger := func(c *cluster, addr string) {
		other := c.sibling("dc1", addr)
		key, keyPEM := newKey()
		other.start(must(other.issuer.Found("s1", key, addr)), key, keyPEM)
	}

	type servers []func(*cluster, string)
	for _, test := range []struct {
		name      string
		servers   servers
		answering int
		runs      bool
	}{
		{"all servers are lost", servers{nobody, nobody, nobody}, 0, false},
		{"all servers run", servers{led, led, led}, 3, true},
		{"most servers are holding an election", servers{leaderless, nobody, leaderless}, 2, true},
		{"most servers have been replaced", servers{nobody, led, nobody}, 1, true},
		{"one server has survived", servers{leaderless, nobody, nobody}, 1, false},
		{"half of the servers have survived", servers{leaderless, nobody}, 1, false},
		{"another cluster has the address", servers{stranger}, 0, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				for i, start := range test.servers {
					ip := fmt.Sprint("10.0.1.", i)
					c.listServer(ip)
					start(c, ip+":8300")
				}

				got := must(c.recovery().FindOriginal(t.Context(), c.dial))
				if len(got.Servers) != test.answering || got.Runs != test.runs {
					t.Errorf("the original is %+v, want %d servers, and that it runs: %t", got, test.answering, test.runs)
				}
			})
		})
	}
}

func TestALeaderThatHasJustLostItsQuorumDoesNotCountAsRunning(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		for _, ip := range []string{"10.0.0.1", "10.0.1.2", "10.0.1.3"} {
			c.listServer(ip)
		}
		time.AfterFunc(4*time.Second, func() { c.follower.Store(true) })

		if got := must(c.recovery().FindOriginal(t.Context(), c.dial)); got.Runs {
			t.Errorf("the original is %+v, want a lost one", got)
		}
	})
}

// listServer puts a server into the catalog, as the leader does.
func (c *cluster) listServer(ip string) {
	c.apply(&command.Register{
		Node:     catalog.Node{Name: "at-" + ip, Address: ip},
		Instance: &catalog.Instance{ID: catalog.ServersService, Name: catalog.ServersService, Port: 8300},
	})
}

func TestACopyHasNoAddressesOfLinkedDatacenters(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		ca := must(NewAuthority()).Cert
		c.apply(&command.ChangeEnrolment{
			SetLink: &enrolment.Link{Datacenter: "dc2", Version: 1, CAs: []string{ca}, Gossip: []string{"10.0.2.1:8302"}},
		})

		r := c.recovery()
		c.check(r.ForgetLinkedServers())
		key, _ := newKey()
		seed := state.New()
		c.check(seed.Restore(bytes.NewReader(must(r.Found(c.issuer, "copy", key, serverAddr, "")).File)))

		if link := seed.Snapshot().Trust().Link("dc2"); !link.Active() || len(link.Gossip) > 0 {
			t.Errorf("the copy's link is %+v, want one that is active and has no addresses", link)
		}
	})
}

// The copy has the original's CA, and has revoked its servers.
func TestNobodyBelievesACopyAtTheAddressOfAServer(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		w, dc1 := newWorld(c)
		dc2 := w.invited(dc1, "dc2")
		s2 := must(c.enroll("s2", c.founding.Servers))
		time.Sleep(settle)

		c.isHeir.Store(true)
		c.apply(&command.ChangeEnrolment{RevokeHost: "s2"})
		time.Sleep(settle)

		if link := dc2.state.Snapshot().Trust().Link("dc1"); len(link.RevokedServers) > 0 {
			t.Errorf("the linked datacenter takes %d servers for revoked", len(link.RevokedServers))
		}
		if _, err := c.renewer(s2).ask(t.Context(), serverAddr); err == nil || isRevocation(err) {
			t.Errorf("a server's renewal ends with %v, want an error that is no revocation", err)
		}
	})
}
