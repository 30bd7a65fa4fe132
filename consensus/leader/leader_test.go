package leader

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/liveness"
	"muster/consensus/rpc"
)

// fakeLog applies commands to a state like a single server. It fails while it is down.
type fakeLog struct {
	state *state.State

	mu      sync.Mutex
	down    bool
	latency time.Duration // from append to commit
	last    chan struct{} // closed when the newest command is committed; nil: there is none
	calls   int
}

func (d *fakeLog) setDown(down bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.down = down
}

func (d *fakeLog) setLatency(latency time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.latency = latency
}

func (d *fakeLog) count() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.calls
}

// enqueue appends a command to the log.
func (d *fakeLog) enqueue() (before, own chan struct{}, latency time.Duration, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.calls++
	if d.down {
		return nil, nil, 0, catalog.Errorf(catalog.Unavailable, "no leader")
	}
	before, own = d.last, make(chan struct{})
	d.last = own
	return before, own, d.latency, nil
}

func (d *fakeLog) Apply(_ context.Context, c command.Command) (command.Result, error) {
	before, own, latency, err := d.enqueue()
	if err != nil {
		return command.Result{}, err
	}
	defer close(own)
	if latency > 0 {
		time.Sleep(latency)
	}
	if before != nil {
		<-before
	}
	return d.state.Apply(d.state.Applied()+1, c)
}

// fixedMembers is a membership that refuses changes.
type fixedMembers []gossip.Member

func (m fixedMembers) AdmittedMembers() ([]gossip.Member, <-chan struct{}) {
	return slices.Clone(m), nil
}
func (fixedMembers) HasFailed(string) bool { return false }
func (fixedMembers) Expel(string) error    { return errFixedMembers }

var errFixedMembers = errors.New("the members are fixed")

// noCoordinates is a pool that is only asked for coordinates.
type noCoordinates struct{ Gossip }

func (noCoordinates) Coordinates() map[string]gossip.Coordinate { return nil }

// fixedConfig is a raft configuration that refuses changes.
type fixedConfig struct{}

func (fixedConfig) LeaderWatch() (string, <-chan struct{}) { return "", nil }

func (fixedConfig) Servers() []consensus.Server {
	return []consensus.Server{{ID: "id-n1", Address: "10.0.0.1:8300", Voter: true, Leader: true}}
}
func (fixedConfig) AddServer(context.Context, consensus.Server) error {
	return errors.New("nobody asked for that")
}
func (fixedConfig) RemoveServer(context.Context, string) error {
	return errors.New("nobody asked for that")
}
func (fixedConfig) DemoteServer(context.Context, string) error {
	return errors.New("nobody asked for that")
}

func TestLeaderKeepsItsRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := state.New()
		raft := &fakeLog{state: state, down: true}
		log := slog.New(slog.DiscardHandler)
		d := New(Config{
			Datacenter: "dc1", Node: "id-n1", Snapshot: state.Snapshot, Autopilot: catalog.DefaultAutopilot(), Logger: log,
			Raft: struct {
				*fakeLog
				fixedConfig
			}{raft, fixedConfig{}},
			Cluster: fixedMembers{member(t, "n1 server", time.Now())}, Gossip: noCoordinates{},
			Status:   func() rpc.ServerStatus { return rpc.ServerStatus{} },
			Sessions: NewSessionClock(raft, state.Snapshot, log),
			Limits:   func() liveness.Limits { return liveness.Limits{} },
			Leases: func(ctx context.Context, _ liveness.Member, _ uint64) (liveness.Leases, error) {
				<-ctx.Done()
				return liveness.Leases{}, ctx.Err()
			},
		})
		ctx, cancel := context.WithCancel(t.Context())
		leading := make(chan bool)
		done := make(chan struct{})
		go func() { d.Run(ctx, leading); close(done) }()
		stands := func(when string) {
			t.Helper()
			synctest.Wait()
			snap := state.Snapshot()
			if c := snap.Check("n1", catalog.SerfHealth); c == nil || c.Status != catalog.Passing {
				t.Errorf("%s: serfHealth is %+v", when, c)
			}
			if got := snap.InstancesOf("consul"); len(got) != 1 || got[0].Port != 8300 {
				t.Errorf("%s: servers are %+v", when, got)
			}
		}
		leading <- true
		synctest.Wait()
		raft.setDown(false)
		time.Sleep(time.Second) // past the retry
		stands("after a failed try")
		if _, known := d.ServerHealth("id-n1"); !known {
			t.Error("the leader does not poll the health of the servers")
		}
		settled := raft.count()
		time.Sleep(10 * time.Minute)
		if raft.count() != settled {
			t.Errorf("%d writes though nothing changed", raft.count()-settled)
		}
		for _, loss := range []command.Command{
			&command.Deregister{Node: "n1", ServiceID: "consul"},
			&command.SetStatus{Node: "n1", CheckID: catalog.SerfHealth, Status: catalog.Critical},
			&command.Deregister{Node: "n1"},
		} {
			if _, err := raft.Apply(ctx, loss); err != nil {
				t.Fatal(err)
			}
			stands("after a loss")
		}
		leading <- false
		synctest.Wait()
		if _, err := raft.Apply(ctx, &command.Deregister{Node: "n1"}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if state.Snapshot().Node("n1") != nil {
			t.Error("a server that does not lead wrote to the catalog")
		}
		if _, known := d.ServerHealth("id-n1"); known {
			t.Error("the health of the servers outlives the term")
		}
		cancel()
		<-done
	})
}
