package kubernetes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/source"
	"muster/catalog/source/kubernetes/kubeapi"
	"muster/catalog/source/kubernetes/kubetest"
	"muster/catalog/state"
	"muster/contrib/testkit/memnet"
	"muster/contrib/testkit/testsize"
)

// world is a catalog, with API servers and agents in virtual time.
type world struct {
	*testing.T
	network *memnet.Network
	hosts   byte
	state   *state.State
	adapt   func(*Agent) // changes the agents that start; may be nil

	mu     sync.Mutex
	writes int                         // of rows, by sources
	refuse func(command.Command) error // may be nil
}

func inWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, network: memnet.New(1), state: state.New()}
		w.must(&command.SetLevel{Level: catalog.Level})
		test(w)
	})
}

func (w *world) commit(c command.Command) (command.Result, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.refuse != nil {
		if err := w.refuse(c); err != nil {
			return command.Result{}, err
		}
	}
	if txn, is := c.(*command.Txn); is {
		w.writes += len(txn.Ops) - 1
	}
	return w.state.Apply(w.state.Applied()+1, c)
}

func (w *world) must(c command.Command) {
	w.Helper()
	if _, err := w.commit(c); err != nil {
		w.Fatal(err)
	}
}

func (w *world) setRefuse(f func(command.Command) error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refuse = f
}

func (w *world) takeWrites() (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, w.writes = w.writes, 0
	return n
}

func (w *world) newHost() (*memnet.Process, string) {
	w.hosts++
	address := netip.AddrFrom4([4]byte{10, 0, 0, w.hosts})
	return w.network.AddHost(address).Start(), address.String() + ":80"
}

// fakeCluster is an API server whose Services are in the namespace shop.
type fakeCluster struct {
	*kubetest.Server
	kubeconfig string
}

func (w *world) newCluster(uid string) fakeCluster {
	host, address := w.newHost()
	c := fakeCluster{kubetest.New(uid), filepath.Join(w.TempDir(), "config")}
	listener, err := host.Listen("tcp", address)
	if err := errors.Join(err, os.WriteFile(c.kubeconfig, kubetest.Kubeconfig(address), 0o600)); err != nil {
		w.Fatal(err)
	}
	server := &http.Server{Handler: c}
	go server.Serve(listener)
	w.Cleanup(func() { server.Close() })
	return c
}

// set writes a Service and its slice. A pod is a number, which is negative if it is not ready.
func (c fakeCluster) set(service string, pods ...int) {
	c.Set(sliceOf(service, pods...))
	c.Set(annotated("shop", service, nil))
}

func sliceOf(service string, pods ...int) *kubeapi.EndpointSlice {
	slice := &kubeapi.EndpointSlice{Metadata: kubeapi.Metadata{Namespace: "shop", Name: service, Labels: kubeapi.Labels{Service: service}}}
	for _, n := range pods {
		slice.Endpoints = append(slice.Endpoints, kubeapi.Endpoint{Addresses: []string{fmt.Sprint("10.1.0.", max(n, -n))}, Conditions: kubeapi.Conditions{Ready: new(n > 0)}})
	}
	return slice
}

func (c fakeCluster) fail(path string) {
	c.Intercept(func(r *http.Request) int {
		if strings.Contains(r.URL.Path, path) {
			return http.StatusServiceUnavailable
		}
		return 0
	})
}

// fakeAgent runs a source.
type fakeAgent struct {
	w        *world
	sources  source.Set
	stop     func()
	cutOff   atomic.Bool
	full     atomic.Bool
	badToken atomic.Bool
	guard    atomic.Pointer[catalog.Guard]
	log      bytes.Buffer // read it after stop
}

func (a *fakeAgent) Apply(_ context.Context, c command.Command) (command.Result, error) {
	if a.cutOff.Load() {
		return command.Result{}, catalog.Errorf(catalog.Unavailable, "no server")
	}
	if a.badToken.Load() {
		return command.Result{}, catalog.Errorf(catalog.Denied, "ACL not found")
	}
	return a.w.commit(c)
}

func (w *world) setCondition(node string, is catalog.Condition) {
	w.must(&command.Register{Node: catalog.Node{Name: node, Address: "192.0.2.1"}, Checks: []*catalog.Check{health.NodeCheck(node, is)}})
}

func (w *world) start(node, name string, c fakeCluster) *fakeAgent {
	w.setCondition(node, health.Alive)
	a, current := &fakeAgent{w: w}, make(chan struct{})
	close(current)
	host, _ := w.newHost()
	room := func(*state.Snapshot) error {
		if a.full.Load() {
			return catalog.Errorf(catalog.Full, "the catalog is full")
		}
		return nil
	}
	agent := Agent{Node: node, Snapshot: w.state.Snapshot, Current: current, Applier: a, Room: room, Guard: a.guard.Load, Network: host}
	if w.adapt != nil {
		w.adapt(&agent)
	}
	a.sources.Add(NewSource(
		Settings{Cluster: name, Kubeconfig: c.kubeconfig, Namespaces: map[string][]string{"shop": {"*"}}},
		agent,
	), slog.New(slog.NewTextHandler(&a.log, nil)))
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { a.sources.Run(ctx, nil) })
	a.stop = func() { cancel(); work.Wait() }
	w.Cleanup(a.stop)
	time.Sleep(moment)
	return a
}

const (
	// moment is less than any timer of the source.
	moment = 50 * time.Millisecond
	// recovery is more than its longest backoff.
	recovery = 20 * time.Second
)

// expect compares a service's pods, in the form of [fakeCluster.set], after some time.
func (w *world) expect(after time.Duration, service string, want ...int) {
	w.Helper()
	time.Sleep(after)
	var got []int
	for _, e := range w.state.Snapshot().Entries(service) {
		n := int(netip.MustParseAddr(e.Instance.Address).As4()[3])
		if e.Status() != catalog.Passing {
			n = -n
		}
		got = append(got, n)
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		w.Fatalf("%s has the pods %v, want %v", service, got, want)
	}
}

// cluster returns what any agent knows about a cluster.
func (w *world) cluster(name string) Cluster {
	w.Helper()
	for _, c := range Clusters(w.state.Snapshot(), time.Now()) {
		if c.Name == name {
			return c
		}
	}
	w.Fatalf("the catalog has no cluster %s", name)
	return Cluster{}
}

// denyServices refuses what a token with a deny for these services may not write. It may still remove instances.
func (w *world) denyServices(names ...string) {
	w.setRefuse(func(c command.Command) error {
		txn, is := c.(*command.Txn)
		if is && slices.ContainsFunc(txn.Ops, func(op command.TxnOp) bool {
			return op.Service != nil && slices.Contains(names, op.Service.Instance.Name) || op.Check != nil && slices.Contains(names, op.Check.Check.ServiceName)
		}) {
			return catalog.Errorf(catalog.Denied, "Permission denied")
		}
		return nil
	})
}

// expectLease compares the holder of prod, and the beginning of its warning.
func (w *world) expectLease(holder, warning string) {
	w.Helper()
	snap, got := w.state.Snapshot(), ""
	if c := w.cluster("prod"); c.Lapse != "" {
		got = strings.TrimPrefix(c.Warning(time.Now()), "the instances of the Kubernetes cluster prod were last known to be current ")
	}
	if l := readLease(snap, "prod"); l.Agent != holder || !strings.HasPrefix(got, warning) || (got == "") != (warning == "") {
		w.Fatalf("the holder is %s with the warning %q, want %s with %q", l.Agent, got, holder, warning)
	}
}

// expectStatus compares a part of an agent's present error.
func (a *fakeAgent) expectStatus(problem string) {
	a.w.Helper()
	if s := a.sources.Statuses()[0]; s.Current != (problem == "") || !strings.Contains(s.Error, problem) {
		a.w.Fatalf("the status is %+v, want %q", s, problem)
	}
}

func sequence(n int) (pods []int) {
	for i := range n {
		pods = append(pods, i+1)
	}
	return pods
}

func TestAChangeCostsWhatItChanges(t *testing.T) {
	inWorld(t, func(w *world) {
		prod, pods := w.newCluster("1"), sequence(200)
		prod.set("web", pods...)
		a := w.start("a", "prod", prod)
		w.expect(0, "web", pods...)
		w.takeWrites()
		pods[7] = -pods[7]
		prod.set("web", pods...)
		w.expect(moment, "web", pods...)
		index := w.state.Snapshot().ServiceIndex("web").Index
		time.Sleep(15 * time.Minute)
		a.stop()
		w.start("a", "prod", prod).expectStatus("")
		w.expectLease("a", "")
		if n := w.takeWrites(); n != 1 || w.state.Snapshot().ServiceIndex("web").Index != index {
			t.Errorf("a failure, a quarter of an hour and a restart wrote %d rows, or woke the watchers of web", n)
		}
	})
}

func TestNothingIsRemovedBeforeACompleteList(t *testing.T) {
	for resource, failure := range map[string]string{"services": "services", "endpointslices": "endpointslices", "nodes": "nodes", "namespaces": "services: identify the cluster"} {
		inWorld(t, func(w *world) {
			prod := w.newCluster("1")
			prod.set("web", 1, 2)
			w.start("a", "prod", prod).stop()
			w.expectLease("a", "0s ago: agent a: it has stopped")
			prod.set("web", 1)
			prod.fail(resource)
			a := w.start("a", "prod", prod)
			w.expect(5*time.Minute, "web", 1, 2)
			w.expectLease("a", "5m0s ago: agent a: list "+failure+": status 503")
			a.expectStatus("status 503")
			prod.Intercept(nil)
			w.expect(recovery, "web", 1)
			w.expectLease("a", "")
		})
	}
}

func TestTakeover(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(w *world, holder *fakeAgent, itsAPI fakeCluster)
		after time.Duration
	}{
		"stop":          {func(_ *world, a *fakeAgent, _ fakeCluster) { a.stop() }, moment},
		"death":         {func(w *world, a *fakeAgent, _ fakeCluster) { a.cutOff.Store(true); w.setCondition("a", health.Dead) }, moment},
		"false verdict": {func(w *world, _ *fakeAgent, _ fakeCluster) { w.setCondition("a", health.Announcing) }, moment},
		"no API server": {func(_ *world, _ *fakeAgent, api fakeCluster) { api.fail("") }, time.Second},
		"no storage":    {func(_ *world, _ *fakeAgent, api fakeCluster) { api.LoseStorage() }, 30 * time.Second},
		"no renewal":    {func(_ *world, a *fakeAgent, _ fakeCluster) { a.cutOff.Store(true) }, leaseTime + tick},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				first, second := w.newCluster("1"), w.newCluster("1") // two API servers of one cluster
				first.set("web", 1, 2)
				second.set("web", 1, -2)
				a := w.start("a", "prod", first)
				w.start("b", "prod", second).expectStatus("")
				w.expect(10*time.Minute, "web", 1, 2)
				c.fault(w, a, first)
				w.expect(c.after, "web", 1, -2)
				w.expectLease("b", "")
				a.cutOff.Store(false)
				w.setCondition("a", health.Alive)
				first.Intercept(nil)
				first.set("web", 3)
				w.expect(time.Minute, "web", 1, -2)
				w.expectLease("b", "")
			})
		})
	}
}

func TestRowsAgeFromTheLastRequestThatReachedTheStorage(t *testing.T) {
	inWorld(t, func(w *world) {
		prod := w.newCluster("1")
		prod.set("web", 1, 2)
		a := w.start("a", "prod", prod)
		time.Sleep(15 * time.Second)
		prod.LoseStorage()
		prod.set("web", 1, -2)
		w.expect(30*time.Second, "web", 1, 2)
		w.expectLease("a", "35s ago: agent a: watch ") // all watches fail at the same moment
		a.expectStatus("read from the API server's storage")
		w.expect(10*time.Minute, "web", 1, 2)
		if c := a.sources.Copies(w.state.Snapshot())[0]; c.Age.Round(time.Second) != 635*time.Second || c.Error == "" || c.Outdated == "" {
			t.Errorf("the agent reports %+v", c)
		}
		prod.Intercept(nil)
		w.expect(recovery, "web", 1, -2)
		w.expectLease("a", "")
	})
}

func TestABusyServerKeepsItsWatchesAndConfirmsNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		prod := w.newCluster("1")
		var status atomic.Int64
		prod.Intercept(func(*http.Request) int { return int(status.Load()) })
		w.start("a", "prod", prod)
		status.Store(http.StatusTooManyRequests)
		time.Sleep(time.Minute)
		w.expectLease("a", "1m0s ago: agent a: the API server is too busy")
		prod.set("web", 1)
		w.expect(moment, "web", 1)
		status.Store(0)
		time.Sleep(recovery)
		w.expectLease("a", "")
	})
}

func TestANewServiceDoesNotMeetOldSlices(t *testing.T) {
	for _, status := range []int{http.StatusServiceUnavailable, http.StatusTooManyRequests, http.StatusGone} {
		inWorld(t, func(w *world) {
			prod := w.newCluster("1")
			prod.set("web", 1)
			prod.Delete(annotated("shop", "web", nil))
			w.start("a", "prod", prod)
			var recovered atomic.Bool
			prod.Intercept(func(r *http.Request) int {
				if recovered.Load() || r.URL.Path != kubeapi.EndpointSlices.Path {
					return 0
				}
				return status
			})
			prod.set("web", 2)
			w.expect(3*time.Second, "web")
			recovered.Store(true)
			w.expect(recovery, "web", 2)
			if n := w.takeWrites(); n != 2 {
				t.Errorf("after status %d, %d rows were written, want one instance and its check", status, n)
			}
		})
	}
}

// expectAnswer compares the pods of web that DNS has, with those that guards keep.
func (w *world) expectAnswer(after time.Duration, want ...int) {
	w.Helper()
	time.Sleep(after)
	snap := w.state.Snapshot()
	entries := snap.Entries("web")
	var groups []health.Group
	for _, e := range entries {
		groups = append(groups, health.Group{Instance: health.Of(e.Instance, e.Checks, snap.Transition(e.Node.Name, e.Instance.ID)), Count: 1})
	}
	brake, _ := snap.WatchBrake("web")
	var got []int
	for n, e := range entries {
		if health.Survey(groups, brake.Holds(), health.Settings{}).Decide(groups[n].Instance).In() {
			got = append(got, int(netip.MustParseAddr(e.Instance.Address).As4()[3]))
		}
	}
	if !slices.Equal(got, want) {
		w.Fatalf("the answer has the pods %v, want %v", got, want)
	}
}

func TestAGuardKeepsUnreadyPodsButNoneThatEnd(t *testing.T) {
	for _, guard := range []catalog.Guard{{BrakePercent: 50}, {WhenAllCritical: catalog.AnswerAll}, {WhenAllCritical: catalog.AnswerLastPassing}} {
		inWorld(t, func(w *world) {
			prod := w.newCluster("1")
			prod.set("web", 1, 2, 3, 4)
			a := w.start("a", "prod", prod)
			a.guard.Store(&guard)
			w.expectAnswer(tick, 1, 2, 3, 4)
			prod.set("web", -1, -2, -3, -4)
			w.expectAnswer(moment, 1, 2, 3, 4)
			slice := sliceOf("web", -1, -2, -3)
			slice.Endpoints[2].Conditions.Terminating = true
			prod.Set(slice)
			w.expectAnswer(moment, 1, 2)
			a.guard.Store(nil)
			w.expectAnswer(tick)
		})
	}
}

func TestALateWriteOfAFormerHolderFails(t *testing.T) {
	inWorld(t, func(w *world) {
		prod := w.newCluster("1")
		prod.set("web", 1)
		a := w.start("a", "prod", prod)
		w.start("b", "prod", prod)
		var late command.Command
		w.setRefuse(func(c command.Command) error {
			late = c
			return catalog.Errorf(catalog.Unavailable, "delayed")
		})
		prod.set("web")
		time.Sleep(moment)
		w.setRefuse(nil)
		a.cutOff.Store(true)
		prod.set("web", 1)
		time.Sleep(moment)
		w.setCondition("a", health.Dead)
		time.Sleep(moment)
		if res, err := w.commit(late); res.OK || err != nil {
			t.Errorf("the late removal returns %+v, %v", res, err)
		}
		w.expect(0, "web", 1)
	})
}

func TestEachClusterTouchesOnlyItsOwnRows(t *testing.T) {
	inWorld(t, func(w *world) {
		prod, stage := w.newCluster("1"), w.newCluster("2")
		prod.set("web", 1)
		stage.set("web", 2)
		w.start("a", "prod", prod).stop()
		w.must(&command.Register{Node: catalog.Node{Name: "k8s-prod"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: "by-hand", Name: "web", Address: "10.1.0.9"}})
		w.must(&command.Register{Node: catalog.Node{Name: "k8s-sync", Address: "127.0.0.1", Meta: map[string]string{catalog.MetaSource: Kind}}})
		twin := w.start("b", "prod", stage)
		twin.expectStatus("belongs to another cluster")
		twin.stop()
		w.start("c", "sync", stage).expectStatus("was registered by something else")
		w.expect(time.Minute, "web", 1, 9)
		w.start("d", "stage", stage)
		w.start("a", "prod", prod)
		w.expect(0, "web", 1, 2, 9)
		stage.Delete(annotated("shop", "web", nil))
		w.expect(moment, "web", 1, 9)
	})
}

func TestChangesByOthersAreUndone(t *testing.T) {
	inWorld(t, func(w *world) {
		prod := w.newCluster("1")
		prod.set("web", 1, -2)
		w.start("a", "prod", prod)
		for _, c := range []command.Command{
			&command.Deregister{Node: "k8s-prod", ServiceID: "shop/web/10.1.0.1"},
			&command.Deregister{Node: "k8s-prod", CheckID: "ready:shop/web/10.1.0.2"},
			&command.SetStatus{Node: "k8s-prod", CheckID: "ready:shop/web/10.1.0.2", Status: catalog.Passing},
			&command.Deregister{Node: "k8s-prod"},
			&command.Deregister{Node: "k8s-prod.lease"},
		} {
			w.must(c)
			w.expect(moment, "web", 1, -2)
			w.expectLease("a", "")
		}
	})
}

func TestARefusalHoldsBackNothingElse(t *testing.T) {
	inWorld(t, func(w *world) {
		prod := w.newCluster("1")
		prod.set("web", 1, 2, 3)
		a := w.start("a", "prod", prod)
		w.denyServices("db")
		prod.set("db", 5)
		prod.set("web", 1, 2, 3, 4)
		w.expect(moment, "web", 1, 2, 3, 4)
		a.expectStatus("shop/db: Permission denied")
		w.setRefuse(nil)
		w.expect(recovery, "db", 5)
		a.expectStatus("")

		a.full.Store(true)
		prod.set("web", 1, -2, 6)
		w.expect(moment, "web", 1, -2)
		a.expectStatus("the catalog is full")
		a.full.Store(false)
		w.expect(recovery, "web", 1, -2, 6)
	})
}

func TestServiceFillsItsRoomAndThenWaits(t *testing.T) {
	inWorld(t, func(w *world) {
		w.must(&command.SetLevel{Level: catalog.Level, Lineage: w.state.Snapshot().Lineage()})
		w.must(&command.SetRoom{Bytes: 20_000})
		prod := w.newCluster("1")
		prod.set("web", sequence(40)...)
		a := w.start("a", "prod", prod)

		time.Sleep(recovery)
		a.expectStatus("cannot grow past their room")
		if used := w.state.Snapshot().FullestAccount().Bytes; used < 17_000 {
			t.Errorf("web takes %d bytes, although more of its pods would fit", used)
		}

		w.setRefuse(func(c command.Command) error {
			if txn, is := c.(*command.Txn); is && slices.ContainsFunc(txn.Ops, func(op command.TxnOp) bool { return op.Service != nil }) {
				t.Error("a pod that has no room is sent again")
			}
			return nil
		})
		time.Sleep(3 * recovery)
		w.setRefuse(nil)

		w.must(&command.SetRoom{Bytes: 1 << 20})
		w.expect(recovery, "web", sequence(40)...)
		a.expectStatus("")
	})
}

func TestRowsThatTheTokenMayNotCorrectAreRemoved(t *testing.T) {
	inWorld(t, func(w *world) {
		prod := w.newCluster("1")
		prod.set("web", 1, 2, 3)
		prod.set("api", 4)
		a := w.start("a", "prod", prod)
		w.start("b", "prod", prod)
		w.denyServices("web", "db")
		prod.set("web", 1, -2)
		prod.Set(annotated("shop", "api", map[string]string{"name": "db"}))
		w.expect(moment, "web", 1)
		w.expect(0, "api")

		time.Sleep(2 * tick)
		const both = "cannot write the instances of shop/api: Permission denied; cannot write the instances of shop/web: Permission denied"
		a.expectStatus(both)
		if got := w.cluster("prod").Refused; got.String() != both || got[0].Name != "db" {
			t.Errorf("other agents see the refusals %#v", got)
		}
		index := readLease(w.state.Snapshot(), "prod").stored.ModifyIndex
		time.Sleep(recovery)
		if readLease(w.state.Snapshot(), "prod").stored.ModifyIndex != index {
			t.Error("the retries rewrite the lease")
		}
		w.expectLease("a", "")

		w.denyServices("db")
		w.expect(recovery, "web", 1, -2)
		if got := w.cluster("prod").Refused; len(got) != 1 {
			t.Errorf("the refusals are %v, want that of shop/api", got)
		}
		prod.Delete(annotated("shop", "api", nil))
		time.Sleep(recovery)
		a.expectStatus("")
		if got := w.cluster("prod").Refused; len(got) != 0 {
			t.Errorf("the refusals are %v, want none", got)
		}
	})
}

func TestTheCopyUnderAnOldNameIsReported(t *testing.T) {
	inWorld(t, func(w *world) {
		prod := w.newCluster("1")
		prod.set("web", 1)
		w.start("c", "stage", w.newCluster("2")).stop()
		w.start("a", "prod", prod).stop()
		a := w.start("a", "prod2", prod)
		w.expect(time.Minute, "web", 1, 1)
		if got := w.cluster("prod").Lapse; !strings.Contains(got, "now copied as prod2") || !strings.Contains(got, "for node in k8s-prod k8s-prod.lease;") {
			t.Errorf("the old name has the warning %q", got)
		}
		if got := w.cluster("stage").Lapse; got != "agent c: it has stopped" {
			t.Errorf("another cluster has the warning %q", got)
		}
		a.stop()
		if log := a.log.String(); strings.Count(log, "old_name=") != 1 || !strings.Contains(log, "old_name=prod ") {
			t.Errorf("the log is %s", log)
		}
	})
}

func TestAStandbyTestsItsToken(t *testing.T) {
	inWorld(t, func(w *world) {
		prod := w.newCluster("1")
		a, b := w.start("a", "prod", prod), w.start("b", "prod", prod)
		b.badToken.Store(true)
		time.Sleep(renewInterval + tick)
		b.expectStatus("cannot take over with its token: ACL not found")
		b.badToken.Store(false)
		time.Sleep(renewInterval + tick)
		b.expectStatus("")
		w.expectLease("a", "")
		a.badToken.Store(true)
		time.Sleep(leaseTime + tick)
		w.expectLease("b", "")
	})
}

func TestOtherAgentsLearnThatTheFirstListFails(t *testing.T) {
	inWorld(t, func(w *world) {
		prod := w.newCluster("1")
		prod.set("web", 1)
		prod.fail("services")
		w.start("a", "prod", prod)
		time.Sleep(recovery)
		c, now := w.cluster("prod"), time.Now()
		if got := c.Warning(now); !strings.Contains(got, "have not been copied yet: agent a: list services: status 503") || c.Age(now) != 0 {
			t.Errorf("the warning is %q, and the age %v", got, c.Age(now))
		}
		prod.Intercept(nil)
		w.expect(recovery, "web", 1)
		w.expectLease("a", "")
	})
}

func TestRandomOperationsAndFaults(t *testing.T) {
	for seed := range testsize.Pick[uint64](1, 1, 3) {
		inWorld(t, func(w *world) {
			rng, prod, want := rand.New(rand.NewPCG(seed, 0)), w.newCluster("1"), map[string][]int{}
			nodes := []string{"a", "b"}
			agents := []*fakeAgent{w.start("a", "prod", prod), w.start("b", "prod", prod)}
			for range 200 {
				n, service := rng.IntN(2), fmt.Sprint("s", rng.IntN(5))
				switch rng.IntN(14) {
				case 0:
					agents[n].stop()
					agents[n] = w.start(nodes[n], "prod", prod)
				case 1:
					agents[n].cutOff.Store(!agents[n].cutOff.Load())
				case 2:
					w.setCondition(nodes[n], []catalog.Condition{health.Alive, health.Dead}[rng.IntN(2)])
				case 3:
					prod.fail([]string{"services", "slices", "nodes"}[rng.IntN(3)])
				case 4, 5:
					prod.Intercept(nil)
					prod.Forget()
				case 6:
					w.must(&command.Deregister{Node: []string{"k8s-prod", "k8s-prod.lease"}[n]})
				case 7:
					prod.Delete(annotated("shop", service, nil))
					want[service] = nil
				default:
					want[service] = nil
					for _, pod := range rng.Perm(8)[:rng.IntN(6)] {
						want[service] = append(want[service], (pod+1)*(1-2*rng.IntN(2)))
					}
					prod.set(service, want[service]...)
				}
				time.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond)
			}
			prod.Intercept(nil)
			for n, a := range agents {
				a.cutOff.Store(false)
				w.setCondition(nodes[n], health.Alive)
			}
			time.Sleep(recovery)
			for service, pods := range want {
				w.expect(0, service, pods...)
			}
		})
	}
}
