package liveness

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/owndelay/delaytest"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// network is a Prober with fixed results.
type network struct {
	direct    bool
	witnesses map[string]string // "reaches", "fails", "fails over TCP"; any other is silent
	open      uint16            // a port that accepts connections
}

func (n network) Reach(ctx context.Context, _ string) bool {
	if !n.direct {
		<-ctx.Done()
	}
	return n.direct
}

func (n network) AskWitness(ctx context.Context, witness, _ string, overTCP bool) (reached, reported bool) {
	switch how := n.witnesses[witness]; {
	case how == "reaches":
		return true, true
	case how == "fails", how == "fails over TCP" && overTCP:
		time.Sleep(4 * step)
		return false, true
	}
	<-ctx.Done()
	return false, false
}

func (n network) Accepts(at netip.AddrPort, _ time.Duration) bool {
	return n.open != 0 && at.Port() == n.open
}

// examined returns an examination of the node "n" at 10.0.0.1.
func examined(t *testing.T, witnesses ...string) *examination {
	t.Helper()
	s := state.New()
	here, there := &catalog.Locality{Region: "r", Zone: "a"}, &catalog.Locality{Region: "r", Zone: "b"}
	commands := []command.Command{&command.SetLevel{Level: catalog.Level}}
	for _, i := range []catalog.Instance{{ID: "critical", Port: 1}, {ID: "elsewhere", Port: 2, Address: "10.9.9.9"}, {ID: "portless"}, {ID: "web", Port: 80}, {ID: "web2", Port: 80}} {
		i.Name = i.ID
		r := &command.Register{Node: catalog.Node{Name: "n", Address: "10.0.0.1", Locality: here}, Instance: &i}
		if i.ID == "critical" {
			r.Checks = []*catalog.Check{{ID: "c", ServiceID: i.ID, Status: catalog.Critical}}
		}
		commands = append(commands, r)
	}
	for i := range 4 {
		commands = append(commands,
			&command.Register{Node: catalog.Node{Name: fmt.Sprint("near", i), Address: "10.0.0.2", Locality: here}},
			&command.Register{Node: catalog.Node{Name: fmt.Sprint("far", i), Address: "10.0.0.3", Locality: there}})
	}
	for i, c := range commands {
		if _, err := s.Apply(uint64(i+1), c); err != nil {
			t.Fatal(err)
		}
	}
	return &examination{
		member: Member{Name: "n", Addr: netip.MustParseAddr("10.0.0.1"), Port: 8301}, catalog: s.Snapshot(),
		witnesses: func() []string { return witnesses }, work: new(sync.WaitGroup), timelyFindings: new(atomic.Uint64),
	}
}

func TestExamination(t *testing.T) {
	for _, tc := range []struct {
		name    string
		network network
		want    Finding
		took    time.Duration
	}{
		{"it answers", network{direct: true}, NoFinding, 0},
		{"one witness reaches it", network{witnesses: map[string]string{"a": "fails", "b": "reaches"}}, NoFinding, step},
		{"nothing answers", network{witnesses: map[string]string{"a": "fails", "b": ""}}, Unreachable, 600 * ms},
		{"there is no witness", network{}, Unreachable, 600 * ms},
		{"no witness answers", network{witnesses: map[string]string{"a": ""}}, Unconfirmed, 3600 * ms},
		{"UDP is blocked", network{witnesses: map[string]string{"a": "fails over TCP"}}, Unreachable, 1100 * ms},
		{"an instance accepts", network{open: 80}, Serving, 600 * ms},
		{"a frozen agent's own port accepts", network{open: 8301}, Serving, 600 * ms},
		{"only one that was critical", network{open: 1}, Unreachable, 600 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			names := []string{"n"} // it is not its own witness
			for name := range tc.network.witnesses {
				names = append(names, name)
			}
			x, began := examined(t, names...), time.Now()
			x.prober = tc.network
			if got, took := x.run(t.Context()), time.Since(began); got != tc.want || took > tc.took || took < tc.took-step {
				t.Errorf("%s: finding %d after %v, want %d after %v", tc.name, got, took, tc.want, tc.took)
			}
			x.work.Wait()
		})
	}
}

// starvedNetwork is a Prober whose only witness takes 2.05 s for a report. Its times count from began, and zero is never.
type starvedNetwork struct {
	witnessReaches bool
	answersAt      time.Duration // the member's agent
	acceptsAt      time.Duration // its ports
	leaseEndsAt    time.Duration // that of the witness

	began    time.Time
	requests atomic.Int64
}

func (n *starvedNetwork) isPast(d time.Duration) bool { return d > 0 && time.Since(n.began) >= d }

func (n *starvedNetwork) Reach(ctx context.Context, _ string) bool {
	return wait.Sleep(ctx, cmp.Or(n.answersAt, time.Hour)) == nil
}

func (n *starvedNetwork) AskWitness(ctx context.Context, _, _ string, _ bool) (reached, reported bool) {
	n.requests.Add(1)
	reported = wait.Sleep(ctx, 2050*ms) == nil
	return reported && n.witnessReaches, reported
}

func (n *starvedNetwork) Accepts(netip.AddrPort, time.Duration) bool { return n.isPast(n.acceptsAt) }

func (n *starvedNetwork) witnesses() []string {
	if n.isPast(n.leaseEndsAt) {
		return []string{"newcomer"}
	}
	return []string{"starved"}
}

func TestLateReportOfAStarvedWitness(t *testing.T) {
	const requestsInTime = 6

	for _, tc := range []struct {
		name    string
		network *starvedNetwork
		want    Finding
		took    time.Duration
	}{
		{"a dead host", &starvedNetwork{}, Unreachable, 2600 * ms},
		{"only the witness reaches it", &starvedNetwork{witnessReaches: true}, NoFinding, 2150 * ms},
		{"it answers during the wait", &starvedNetwork{answersAt: 1950 * ms}, NoFinding, 1950 * ms},
		{"it answers just after the report", &starvedNetwork{answersAt: 2450 * ms}, NoFinding, 2450 * ms},
		{"its ports are back during the wait", &starvedNetwork{acceptsAt: 2000 * ms}, Serving, 2600 * ms},
		{"the witness loses its lease", &starvedNetwork{leaseEndsAt: 1800 * ms}, Unconfirmed, 1800 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			x := examined(t)
			x.prober = tc.network
			x.witnesses = tc.network.witnesses
			tc.network.began = time.Now()

			got := x.run(t.Context())
			if took := time.Since(tc.network.began); got != tc.want || took != tc.took {
				t.Errorf("%s: finding %d after %v, want %d after %v", tc.name, got, took, tc.want, tc.took)
			}

			x.work.Wait()
			if n := tc.network.requests.Load(); n != requestsInTime {
				t.Errorf("%s: %d requests, want %d, and none during the wait", tc.name, n, requestsInTime)
			}
		})
	}
}

// Two hosts die together. The witness reports on one, and drops the requests for the other.
func TestNoWaitForAWitnessThatDropsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		served := examined(t, "a")
		served.prober = network{witnesses: map[string]string{"a": "fails"}}
		served.work.Go(func() { served.run(t.Context()) })
		defer served.work.Wait()

		dropped := examined(t, "a")
		dropped.prober = network{}
		dropped.timelyFindings = served.timelyFindings
		defer dropped.work.Wait()

		began := time.Now()
		if got := dropped.run(t.Context()); got != Unconfirmed || time.Since(began) != 1600*ms {
			t.Errorf("finding %d after %v, want room for the next examination after 1.6 s", got, time.Since(began))
		}
	})
}

func TestPortsAndWitnesses(t *testing.T) {
	x := examined(t, "near0", "far0", "near1", "far1", "near2", "far2", "near3")
	if got := x.instancePorts(); !slices.Equal(got, []netip.AddrPort{netip.MustParseAddrPort("10.0.0.1:80")}) {
		t.Errorf("ports %v", got)
	}
	if got := slices.Sorted(slices.Values(x.pickWitnesses())); !slices.Equal(got, []string{"far0", "far1", "far2"}) {
		t.Errorf("witnesses %v", got)
	}
}

func TestAnExaminationWaitsForItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := delaytest.Start(t)
		x := examined(t)
		x.prober = network{}
		x.own = leader.Meter

		found := make(chan Finding, 1)
		x.work.Go(func() { found <- x.run(t.Context()) })
		leader.Stall(5 * time.Second)
		if len(found) > 0 {
			t.Error("the examination has ended during the stall")
		}

		x.work.Wait()
		if got := <-found; got != Unreachable {
			t.Errorf("afterwards the finding is %d", got)
		}
	})
}
