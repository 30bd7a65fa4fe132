package leader

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/notify"
	"muster/catalog/state"
	"muster/consensus/gossip"
	"muster/consensus/liveness"
	"muster/consensus/rpc"
)

// silentGossip reaches nobody.
type silentGossip struct{}

func (silentGossip) Reach(context.Context, string) bool                           { return false }
func (silentGossip) AskWitness(context.Context, string, string, bool) (_, _ bool) { return false, true }
func (silentGossip) Accepts(netip.AddrPort, time.Duration) bool                   { return false }
func (silentGossip) DeclareFailed(string, uint64)                                 {}
func (silentGossip) Reconnect(string)                                             {}

func TestNamesThatNeverRepeat(t *testing.T) { churn(t, 4000) }

// Hosts come in waves under new names. One in ten dies, and gossip forgets it. The others leave.
func churn(t *testing.T, names int) {
	const wave = 500
	synctest.Test(t, func(t *testing.T) {
		self := member(t, "n1 server", time.Now())
		var (
			mu      sync.Mutex
			members = []gossip.Member{self}
			changed notify.Notifier
			leases  liveness.LeaseTable
		)
		setClients := func(clients []gossip.Member) {
			mu.Lock()
			defer mu.Unlock()
			members = append([]gossip.Member{self}, clients...)
			changed.Notify()
		}
		raft, log := &fakeLog{state: state.New()}, slog.New(slog.DiscardHandler)
		raft.state.KeepChanges(1 << 10)
		d := New(Config{
			Datacenter: "dc1", Node: self.ID, Snapshot: raft.state.Snapshot, Autopilot: catalog.DefaultAutopilot(), Logger: log,
			Raft: struct {
				*fakeLog
				fixedConfig
			}{raft, fixedConfig{}},
			Cluster: changingMembers{list: func() ([]gossip.Member, <-chan struct{}) {
				mu.Lock()
				defer mu.Unlock()
				return members, changed.Changed()
			}},
			Status:   func() rpc.ServerStatus { return rpc.ServerStatus{} },
			Sessions: NewSessionClock(raft, raft.state.Snapshot, log),
			Gossip:   silentGossip{},
			Leases: func(ctx context.Context, _ liveness.Member, known uint64) (liveness.Leases, error) {
				return leases.Await(ctx, known), nil
			},
			Limits: func() liveness.Limits { return liveness.Limits{} },
		})
		defer d.startTerm(t.Context())()
		heapAfter := func(from, to int) int64 {
			for first := from; first < to; first += wave {
				clients := make([]gossip.Member, wave)
				for i := range clients {
					name := fmt.Sprint("host", first+i)
					clients[i] = gossip.Member{Name: name, ID: "id-" + name, Datacenter: "dc1", Status: gossip.Alive, Addr: netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)})}
					leases.Renew(liveness.HolderOf(name, clients[i].Addr.String()))
				}
				setClients(clients)
				time.Sleep(500 * time.Millisecond)
				if last := clients[wave-1].Name; raft.state.Snapshot().Node(last) == nil {
					t.Fatalf("%s has no node", last)
				}
				for i := range clients {
					if clients[i].Status = gossip.Left; i%10 == 0 {
						clients[i].Status = gossip.Failed
					}
				}
				setClients(clients)
				time.Sleep(100 * time.Millisecond)
			}
			setClients(nil)
			time.Sleep(missingIsGone + time.Minute)
			d.busy.Lock()
			defer d.busy.Unlock()
			verdicts, _ := d.monitor.Verdicts()
			if nodes := raft.state.Snapshot().Counts().Nodes; nodes != 1 || len(verdicts) != 1 || len(d.missing)+len(d.locks.held) > 1 {
				t.Errorf("%d nodes, %d verdicts, %d missing names and %d holders of locks are left", nodes, len(verdicts), len(d.missing), len(d.locks.held))
			}
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}
		half := heapAfter(0, names/2)
		if grown := heapAfter(names/2, names) - half; grown > 1<<20 {
			t.Errorf("the heap grew by %d bytes during the last %d names", grown, names/2)
		}
	})
}

func (silentGossip) Coordinates() map[string]gossip.Coordinate { return nil }
func (silentGossip) Evict(string)                              {}

// changingMembers is a membership that only the test changes.
type changingMembers struct {
	fixedMembers
	list func() ([]gossip.Member, <-chan struct{})
}

func (m changingMembers) AdmittedMembers() ([]gossip.Member, <-chan struct{}) { return m.list() }
