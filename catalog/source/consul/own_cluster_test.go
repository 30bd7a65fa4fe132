package consul

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

var ownAgent = identity{leader: ourServers()[0], isMuster: true}

// become lets another agent answer at the fake's address. No request fails, as behind a proxy.
func (f *fakeConsul) become(who identity, rows *table) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.identity = who
	f.rows = rows
	f.restored.Notify()
}

// advance raises the index of a table's catalog.
func (b *table) advance(changes int) {
	for port := range changes {
		b.set(fmt.Sprintf("busy 10.0.9.9 busy:%d", 1+port))
	}
}

// syncedRig returns a rig that has copied one service and one key from Consul.
func syncedRig(t *testing.T, who identity) *rig {
	r := newRig(t)
	r.consul.do(func(b *table) {
		r.consul.identity = who
		b.set("db1 10.0.0.21 db:5432")
		b.apply(&command.SetKey{Key: []byte("app/color"), Value: []byte("blue")})
	})

	testwait.NoError(t, "the first copies", r.differences)
	return r
}

func (r *rig) awaitProblem(text string) {
	r.t.Helper()
	testwait.NoError(r.t, "the sync to report "+text, func() error {
		if problem := r.status.problem(); !strings.Contains(problem, text) {
			return fmt.Errorf("its status is %s, and muster has:\n%v", problem, r.muster)
		}
		return nil
	})
}

func TestCopiesStayWhenOwnAgentReplacesConsul(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name               string
		agent              identity
		inMuster, inConsul int // further changes. The indexes must differ, or no blocking query returns
		newLeader          bool
	}{
		{name: "the index rises", agent: ownAgent, inMuster: 100},
		{name: "the index falls", agent: ownAgent, inConsul: 100},
		{name: "the agent names a former leader", agent: identity{leader: ourServers()[1], isMuster: true}, inMuster: 100},
		{name: "the agent has no leader", agent: identity{isMuster: true}, inMuster: 100},
		{name: "the agent hides its leader", agent: identity{isMuster: true, hidesLeader: true}, inMuster: 100},
		{name: "the sync starts afterwards", agent: ownAgent, newLeader: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := syncedRig(t, realConsul)
			r.stop()
			r.muster.advance(c.inMuster)
			r.consul.do(func(b *table) { b.advance(c.inConsul) })
			if !c.newLeader {
				r.lead()
				r.consul.do(func(b *table) { b.set("db1 10.0.0.21 db:5433") })
				testwait.NoError(t, "the sync to resume", r.differences)

				// The first read may have brought that change. Only a blocking query that has begun notices an index that falls.
				r.consul.do(func(b *table) { b.set("db1 10.0.0.21 db:5434") })
				testwait.NoError(t, "a blocking query to return", r.differences)
			}

			consulRows := r.consul.rows
			r.consul.become(c.agent, r.muster)
			if c.newLeader {
				r.lead()
			}

			// The error of the services comes first, and hides those of the keys.
			r.awaitProblem("set consul.address")
			testwait.NoError(t, "the services to be out of sync", func() error {
				if problem := r.status.problem(); strings.HasPrefix(problem, "keys") {
					return errors.New(problem)
				}
				return nil
			})
			if !strings.Contains(r.muster.String(), "~db1 10.0.0.21 db:") {
				t.Errorf("the copy of db is gone:\n%v", r.muster)
			}

			r.consul.become(realConsul, consulRows)
			r.consul.do(func(b *table) { b.set("db2 10.0.0.22 db:5432") })
			testwait.NoError(t, "the sync to recover", r.differences)
		})
	}
}

func TestOtherClustersAreCopied(t *testing.T) {
	t.Parallel()
	for name, who := range map[string]identity{
		"another muster":                       {leader: "10.1.0.1:8310", isMuster: true},
		"a Consul with our leader's address":   {leader: ourServers()[0]},
		"a Consul that has just lost its lead": {},
		"a Consul that blocks /v1/status":      {hidesLeader: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := syncedRig(t, who)

			r.consul.do(func(b *table) { b.drop("db1 db") })
			testwait.NoError(t, "the copy to be deleted", r.differences)
		})
	}
}

// The agent can change between the question on connecting and any later read.
func TestOwnCatalogNeverBecomesTheView(t *testing.T) {
	t.Parallel()
	agent := newFakeConsul(t)
	agent.do(func(b *table) { b.set("m1 10.0.0.1 api:80") })
	side := newConsulSide(agent.client(t), "", ourServers)
	all, err := side.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	agent.become(ownAgent, agent.rows)
	f := follower{consulSide: side, hosts: map[string]hostAt{}, latest: map[string]listing{}}
	err = f.update(t.Context(), news{whole: all}, []string{"m1"})

	if seen, _ := side.current(); !errors.Is(err, errOwnCluster) || seen.known {
		t.Errorf("the error is %v, and the view has %d nodes", err, len(seen.hosts))
	}
}

func TestKeysAreNotComparedWithThemselves(t *testing.T) {
	t.Parallel()
	for _, prefix := range rigPrefixes {
		r := syncedRig(t, realConsul)
		r.stop()
		r.muster.apply(&command.SetKey{Key: []byte("new/size"), Value: []byte("7")})
		r.consul.become(ownAgent, r.muster)
		before := r.muster.index

		k := keyCopier{
			keyPlanner: keyPlanner{KeyPrefix: prefix}, musterSide: &musterSide{r, r.muster.state.Snapshot},
			api: r.consul.client(t), own: ourServers, log: slog.New(slog.DiscardHandler),
		}
		if _, err := k.round(t.Context(), time.Now()); !errors.Is(err, errOwnCluster) {
			t.Errorf("%s: the round ends with %v, want the error that names consul.address", prefix.Prefix, err)
		}
		if r.muster.index != before {
			t.Errorf("%s: the round has written to muster", prefix.Prefix)
		}
	}
}

func TestServicesAreNotCopiedIntoOwnCluster(t *testing.T) {
	t.Parallel()
	muster := newTable(t)
	muster.set("m1 10.0.0.1 api:80")
	agent := newFakeConsul(t)
	agent.become(ownAgent, muster)

	toConsul := ToConsul(muster.state.Snapshot())
	changes, _, _ := toConsul.Plan(HostsOf(muster.state.Snapshot()), nil)
	err := newConsulSide(agent.client(t), "", ourServers).apply(t.Context(), changes)

	if !errors.Is(err, errOwnCluster) || muster.String() != "m1 10.0.0.1 api:80" {
		t.Errorf("the error is %v, and muster has:\n%v", err, muster)
	}
}

func TestNewLeaderCountsCopiesWhileConsulIsAway(t *testing.T) {
	t.Parallel()
	r := syncedRig(t, realConsul)
	r.stop()
	r.consul.do(func(*table) { r.consul.lost = true })

	r.lead()
	r.awaitProblem("the catalog of Consul is empty")

	if n := r.status.services.Load(); n != 1 {
		t.Errorf("the status has %d services from Consul, want the copy of db", n)
	}
}
