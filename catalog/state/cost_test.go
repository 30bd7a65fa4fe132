package state

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// costlyCase is a shape at one size, ready to be sent any number of times.
type costlyCase struct {
	rows   []byte // a snapshot from before the command
	entry  []byte
	sender acl.Caller
}

func newCostlyCase(t testing.TB, shape costlyShape, n int) costlyCase {
	before, c := shape.build(n)
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	for _, earlier := range before {
		result, err := s.Apply(s.Applied()+1, earlier)
		requireSuccess(t, result, err)
	}

	entry, err := command.EncodeEntry(c)
	if err != nil {
		t.Fatal(err)
	}
	return costlyCase{rows: persistedBytes(t, s), entry: entry, sender: ordinaryCaller(n)}
}

// ordinaryCaller may write all that programs and hosts write, by a policy with n more rules. It is no operator.
func ordinaryCaller(n int) acl.Caller {
	var rules []acl.Rule
	for _, resource := range []acl.Resource{acl.Node, acl.Service, acl.Key, acl.Session, acl.Event, acl.Query} {
		rules = append(rules, acl.Rule{Resource: resource, Prefix: true, Level: acl.Write})
	}
	for k := range n {
		rules = append(rules, acl.Rule{Resource: acl.Key, Name: fmt.Sprint("k/", k), Level: acl.Write})
	}
	return acl.Caller{AccessorID: aclID(1), Authorizer: acl.Compile(acl.Deny, rules)}
}

func (c costlyCase) newState(t testing.TB) *State {
	s := New()
	if err := s.Restore(bytes.NewReader(c.rows)); err != nil {
		t.Fatal(err)
	}
	return s
}

// send does what the leader does with the command, and then reads the contests as its timers do.
func (c costlyCase) send(t testing.TB, s *State) {
	cmd, err := command.Decode(c.entry)
	if err != nil {
		t.Fatal(err)
	}
	if err := command.WithinRequestLimits(cmd); err != nil {
		t.Fatal(err)
	}
	if err := Authorize(cmd, s.Snapshot(), c.sender); err != nil {
		t.Fatal(err)
	}

	result, err := s.Apply(s.Applied()+1, cmd)
	requireSuccess(t, result, err)
	s.Snapshot().Contests()
}

// requireSuccess keeps a shape from becoming cheap because the state refuses it.
func requireSuccess(t testing.TB, result command.Result, err error) {
	t.Helper()
	for _, outcome := range append(result.Batch, command.Outcome{Err: err}) {
		if outcome.Err != nil {
			t.Fatal(outcome.Err)
		}
	}
}

// BenchmarkCostlyCommands sends each shape at two sizes. The larger should take about four times as long.
func BenchmarkCostlyCommands(b *testing.B) {
	for _, shape := range costlyShapes {
		for _, n := range []int{250, 1000} {
			b.Run(fmt.Sprintf("%s/%d", shape.name, n), func(b *testing.B) {
				c := newCostlyCase(b, shape, n)
				b.ReportAllocs()
				for b.Loop() {
					b.StopTimer()
					s := c.newState(b)
					runtime.GC()
					b.StartTimer()

					c.send(b, s)
				}
			})
		}
	}
}

// Reading a row allocates, so the allocated bytes stand for the work. Four times the size should cost four times as
// much, and costs up to sixteen times as much if a loop reads the same rows again for each row of another.
func TestCostsGrowWithTheJob(t *testing.T) {
	const small, large, allowedGrowth = 24, 96, 6.5

	for _, shape := range costlyShapes {
		t.Run(shape.name, func(t *testing.T) {
			growth := bytesToSend(t, shape, large) / bytesToSend(t, shape, small)
			if growth > allowedGrowth {
				t.Errorf("four times the size allocates %.1f times as much", growth)
			}
		})
	}
}

func bytesToSend(t *testing.T, shape costlyShape, n int) float64 {
	c := newCostlyCase(t, shape, n)
	s := c.newState(t)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	c.send(t, s)
	runtime.ReadMemStats(&after)
	return float64(after.TotalAlloc - before.TotalAlloc)
}

func TestEveryOrdinaryCommandHasACostlyShape(t *testing.T) {
	covered := map[string]bool{}
	for _, shape := range costlyShapes {
		_, c := shape.build(8)
		for _, part := range append(command.Parts(c), c) {
			covered[fmt.Sprintf("%T", part)] = true
		}
	}

	for _, c := range command.All() {
		spec := c.Spec()
		if spec.Sender == command.FromAgents && spec.Permission == command.ByRows && !covered[fmt.Sprintf("%T", c)] {
			t.Errorf("a host or an ordinary token can send a %T, so it needs a row in costlyShapes", c)
		}
	}
}

// The leader refuses more than MaxTagRules, but earlier releases did not, and their logs must still apply.
func TestAnEntryWithTooManyTagRulesStillApplies(t *testing.T) {
	s := newAtLevel(t, catalog.Level)
	r := withRoles(onSharedNode(0), "", false)
	r.Instance.TagRules = append(r.Instance.TagRules, catalog.TagRule{Tag: "extra", Exclusive: true})

	apply(t, s, logged(t, r))
	if tags := s.Snapshot().Instance("n", "i0").Tags; len(tags) != catalog.MaxTagRules+1 {
		t.Errorf("the instance has the tags %v, want one for each rule", tags)
	}
}
