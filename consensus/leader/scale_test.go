package leader

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/health"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/gossip"
	"muster/consensus/liveness"
	"muster/consensus/rpc"
)

// crowd is a leader with a CA and many clients. Each client has an instance of one service.
type crowd struct {
	*Leader
	t       testing.TB
	log     *fakeLog
	clients []gossip.Member
	holders []liveness.Holder // of the clients, in their order

	connected atomic.Int64 // how many clients have a lease, from the first on
	reported  notify.Notifier
	listings  atomic.Int64 // of the members
}

func newCrowd(t testing.TB, hosts int) *crowd {
	c := &crowd{t: t, log: &fakeLog{state: state.New()}}
	c.apply(&command.SetLevel{Level: catalog.Level})
	ca := enrolment.Authority{Cert: "cert", Key: "key"}
	c.apply(&command.ChangeEnrolment{SetTrust: &enrolment.Trust{Generation: 1, Signer: ca}})
	self := member(t, "n1 server", time.Now())
	self.Level = catalog.Level
	for i := range hosts {
		m := member(t, "c2 synced", time.Now())
		m.Name, m.ID, m.Level = fmt.Sprintf("host%05d", i), uuid.New().String(), catalog.Level
		m.Addr = netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)})
		c.clients = append(c.clients, m)
		c.holders = append(c.holders, liveness.HolderOf(m.Name, m.Addr.String()))
		rows := registration(&m, "dc1", "", health.Alive, nil)
		rows.Instance = &catalog.Instance{ID: "web", Name: "web"}
		c.apply(rows)
	}
	c.connect(hosts)
	log, snapshot := slog.New(slog.DiscardHandler), c.log.state.Snapshot
	c.Leader = New(Config{
		Datacenter: "dc1", Node: self.ID, Snapshot: snapshot, Autopilot: catalog.DefaultAutopilot(), Logger: log,
		Raft: struct {
			*fakeLog
			fixedConfig
		}{c.log, fixedConfig{}},
		Cluster: changingMembers{list: func() ([]gossip.Member, <-chan struct{}) {
			c.listings.Add(1)
			return append([]gossip.Member{self}, c.clients...), nil
		}},
		Status:   func() rpc.ServerStatus { return rpc.ServerStatus{} },
		Sessions: NewSessionClock(c.log, snapshot, log),
		Gossip:   silentGossip{}, Leases: c.leases,
		Limits: func() liveness.Limits { return liveness.Limits{Silence: liveness.DefaultSilence} },
	})
	return c
}

func (c *crowd) apply(cmd command.Command) {
	c.t.Helper()
	if _, err := c.log.Apply(c.t.Context(), cmd); err != nil {
		c.t.Fatal(err)
	}
}

// connect gives leases to the first n clients, and to no others.
func (c *crowd) connect(n int) {
	c.connected.Store(int64(n))
	c.reported.Notify()
}

func (c *crowd) leases(ctx context.Context, _ liveness.Member, known uint64) (liveness.Leases, error) {
	changed := c.reported.Changed()
	n := c.connected.Load()
	if version := uint64(n + 1); version != known {
		return liveness.Leases{Version: version, Holders: slices.Sorted(slices.Values(c.holders[:n]))}, nil
	}
	return liveness.Leases{Version: known}, wait.SleepOrWake(ctx, 500*time.Millisecond, changed)
}

// markDead records a client as dead, whatever the leader knows.
func (c *crowd) markDead(client int) {
	c.apply(failure(c.log.state.Snapshot().Node(c.clients[client].Name)))
}

func (c *crowd) lastIsAlive() bool {
	return c.log.state.Snapshot().NodeCondition(c.clients[len(c.clients)-1].Name) == health.Alive
}

func TestOnePassCoversManyChangesInALargeCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hosts = 1000
		c := newCrowd(t, hosts)
		defer c.startTerm(t.Context())()
		time.Sleep(time.Second)
		c.listings.Store(0)
		for _, m := range c.clients[hosts-200:] {
			c.apply(&command.Deregister{Node: m.Name})
			time.Sleep(time.Millisecond)
		}
		time.Sleep(50 * time.Millisecond)
		if passes, nodes := c.listings.Load(), c.log.state.Snapshot().Counts().Nodes; passes > 12 || nodes != hosts+1 {
			t.Errorf("%d nodes after %d passes, want %d after at most 12", nodes, passes, hosts+1)
		}

		time.Sleep(time.Second)
		c.apply(&command.Deregister{Node: c.clients[hosts-1].Name})
		synctest.Wait()
		if !c.lastIsAlive() {
			t.Error("a change after a quiet time waits")
		}
	})
}
