package agent

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// When its server dies, a client resumes the feed by index at another server, without a full resync.
func TestViewIsResumed(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 2)
	c.external("web", "192.0.2.1")
	client := c.by["c1"]
	before := client.node.View.Status()
	server := c.following(client)
	if server.node.IsLeader() {
		// This tests the feed, not the election.
		if err := server.node.Replica.TransferLeadership(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		c.settled()
	}
	q := newAsker(t, "web.service.consul")
	q.begin(client)
	begun := time.Now()
	c.kill(server)
	c.await("another server", func() error {
		if s := client.node.View.Status(); !s.Connected || s.Server == server.node.RaftAddr.String() {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	took := time.Since(begun)
	c.running()[0].want("PUT", "/v1/catalog/register", `{"Node":"x","Address":"192.0.2.2","Service":{"Service":"db"}}`, 200, "true")
	client.resolves("from another server", "db.service.consul", "192.0.2.2")
	after := client.node.View.Status()
	t.Logf("another server after %v, the kill included", took)
	if took > 3*time.Second || after.Resyncs != before.Resyncs || after.Index <= before.Index {
		t.Errorf("after %v: %+v, was %+v", took, after, before)
	}
	q.verdict()
	c.equal()
}

// following returns the server whose feed a client reads.
func (c *testCluster) following(client *testAgent) *testAgent {
	c.t.Helper()
	var server *testAgent
	c.await(client.name+" follows a server", func() error {
		s := client.node.View.Status()
		for _, a := range c.servers() {
			if s.Connected && s.Server == a.node.RaftAddr.String() {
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
	t.Parallel()
	n := newTestNetwork()
	c := setup{}.startCluster(t, n, 3, 1)
	c.external("web", "192.0.2.1")
	client := c.by["c1"]
	before := client.node.View.Status()
	server := c.following(client)
	n.cutBetween("c1", server.name)
	c.await("another server", func() error {
		if s := client.node.View.Status(); !s.Connected || s.Server == server.node.RaftAddr.String() {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	c.leader().want("PUT", "/v1/catalog/register", `{"Node":"x","Address":"192.0.2.2","Service":{"Service":"db"}}`, 200, "true")
	client.resolves("from another server", "db.service.consul", "192.0.2.2")
	if after := client.node.View.Status(); after.Resyncs != before.Resyncs {
		t.Errorf("%+v, was %+v", after, before)
	}
}

// Every committed change reaches the DNS answers of the clients.
func TestChangesShowEverywhere(t *testing.T) {
	c := startCluster(t, 3, 2)
	leader := c.leader()
	const changes = 200
	took := map[string][]time.Duration{}
	for i := range changes {
		address := fmt.Sprintf("192.0.2.%d", i+1)
		_, err := leader.node.Forwarder.Apply(t.Context(), &command.Register{
			Node: catalog.Node{Name: "x", Address: address}, Instance: &catalog.Instance{Name: "web", ID: "web", Weights: catalog.DefaultWeights},
		})
		if err != nil {
			t.Fatal(err)
		}
		committed := time.Now()
		for _, name := range []string{"c1", "c2"} {
			eventually(t, "change at "+name, address, func() string { return c.by[name].lookup("web.service.consul") })
			took[name] = append(took[name], time.Since(committed))
		}
	}
	for name, all := range took {
		slices.Sort(all)
		p99 := all[len(all)*99/100]
		t.Logf("%s: %d changes, p50 %v, p99 %v, most %v", name, len(all), all[len(all)/2], p99, all[len(all)-1])
		if p99 > time.Second {
			t.Errorf("%s: p99 is %v", name, p99)
		}
	}
}
