package liveness

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/owndelay/delaytest"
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
		witnesses: func() []string { return witnesses }, work: new(sync.WaitGroup),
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
		{"no witness answers", network{witnesses: map[string]string{"a": ""}}, Unconfirmed, 1600 * ms},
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
