package state

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/contrib/testkit/testrace"
	"muster/contrib/testkit/testsize"
)

// Old and new servers apply the same log, so a faster way to apply a command must have exactly the old effects. The files
// have what the code of 0.8.0 made of each generated log. If this test fails, change the code, and neither the files nor the
// generators.
func TestGeneratedLogsHaveTheReleasedEffects(t *testing.T) {
	for _, tc := range []struct {
		name string
		file string
		play logPlayer
		logs int
	}{
		{"varied", "testdata/generated_logs.txt", playGeneratedLog, testsize.Pick(2, 9, 48)},
		{"dense", "testdata/dense_logs.txt", playDenseLog, testsize.Pick(2, 8, 48)},
	} {
		t.Run(tc.name, func(t *testing.T) {
			recorded, err := os.ReadFile(tc.file)
			if err != nil {
				t.Fatal(err)
			}

			// Under the race detector, the full set takes longer than all other tests of the package together. A few logs
			// are enough there, because one goroutine applies their commands, and only the restores run concurrently.
			logs := tc.logs
			if testrace.Enabled() {
				logs = min(logs, 8)
			}

			for seed, want := range strings.Fields(string(recorded))[:logs] {
				if got := sumOfLog(t, tc.play, seed); got != want {
					t.Errorf("the effects of log %d have the checksum %s, but in 0.8.0 they had %s", seed, got, want)
				}
			}
		})
	}
}

// A logPlayer passes each command of the log with a seed to a function that applies it.
type logPlayer func(t *testing.T, seed int, applyOne func(*State, command.Command))

func sumOfLog(t *testing.T, play logPlayer, seed int) string {
	sum := sha256.New()
	play(t, seed, func(s *State, c command.Command) {
		applyAndDescribe(t, s, c, sum)
		checkInvariants(t, s.Snapshot())
	})
	return fmt.Sprintf("%x", sum.Sum(nil)[:8])
}

// playGeneratedLog passes each command of a log to a function that applies it. The state restarts from a snapshot now and
// then, so that what a restore derives is used too.
func playGeneratedLog(t *testing.T, seed int, applyOne func(*State, command.Command)) {
	levels := []int{10, 10, 7, 10, 6, 10, 5, 10, 9, 10, 4, 10}
	s := New()
	apply(t, s, &command.SetLevel{Level: levels[seed%len(levels)], Lineage: catalog.Lineage{1}})

	g := logGenerator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), aboutBrakes: seed%3 == 1}
	for n := range 400 {
		if n%150 == 0 {
			s = restoredFrom(t, s)
			s.ZoneJournal().Keep(2)
		}
		g.rows = s.Snapshot()
		applyOne(s, logged(t, g.entry()))
	}
}

// applyAndDescribe applies a command, and writes down what its sender, other servers, followers and the leader get from it.
func applyAndDescribe(t *testing.T, s *State, c command.Command, to io.Writer) {
	write := func(values ...any) {
		if err := json.NewEncoder(to).Encode(values); err != nil {
			t.Fatal(err)
		}
	}

	before := s.Applied()
	serial, _ := s.Snapshot().ZoneSerial()
	result, err := s.Apply(before+1, c)
	for _, outcome := range append(result.Batch, command.Outcome{OK: result.OK, Err: err}) {
		write(outcome.OK, outcome.Err != nil)
	}

	now := s.Snapshot()
	checks, _ := now.ChecksIn("any") // no digest covers their conditions
	write(result.Data, digestOf(t, s, now.Index).Sum, checks)

	changes, _, _ := s.Changes().Since(before)
	for _, change := range changes {
		encoded, err := change.Encode()
		if err != nil {
			t.Fatal(err)
		}
		write(encoded, change.rulesLevel, change.aggregated)
	}

	versions, _ := s.ZoneJournal().Since(serial)
	for _, version := range versions {
		write(version.Serial, version.Delta)
	}

	contests, _ := now.Contests()
	for _, contest := range contests {
		heir, wait := contest.Decide(now.Level())
		write(contest, heir, wait)
	}
}

// logGenerator draws commands about a few nodes that are crowded with checks, guards, tag rules, sessions and holds.
type logGenerator struct {
	*rand.Rand
	rows *Snapshot
	// aboutBrakes makes most commands fail, heal or hold guarded instances. Otherwise a brake is too rare to meet a hold.
	aboutBrakes bool
}

func oneOf[T any](g interface{ IntN(int) int }, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g logGenerator) rarely() bool       { return g.IntN(8) == 0 }
func (g logGenerator) nodeName() string   { return oneOf(g, "a", "A", "b", "b", "c", "D") }
func (g logGenerator) service() string    { return oneOf(g, "db", "db", "DB", "web") }
func (g logGenerator) instanceID() string { return oneOf(g, "1", "2", "3", "4") }
func (g logGenerator) sessionID() string  { return oneOf(g, "s1", "s2", "s3", "s4") }

func (g logGenerator) status() catalog.Status {
	return oneOf(g, catalog.Passing, catalog.Passing, catalog.Passing, catalog.Warning, catalog.Critical, catalog.Critical)
}

func (g logGenerator) condition() catalog.Condition {
	return oneOf(g, "", "", "", "", health.Unconfirmed, health.Pending, health.Late, health.Alive, health.Dead, health.Announcing)
}

func (g logGenerator) entry() command.Command {
	switch g.IntN(12) {
	case 0, 1, 2:
		batch := new(command.Batch)
		for range 2 + g.IntN(14) {
			batch.Commands = append(batch.Commands, g.part())
		}
		return batch
	case 3:
		return g.txn()
	case 4:
		return g.byLeader()
	}
	return g.part()
}

func (g logGenerator) part() command.Command {
	if g.aboutBrakes && g.IntN(12) > 0 {
		return g.partAboutBrakes()
	}

	stored := g.storedCheck()
	switch n := g.IntN(40); {
	case n < 12:
		return g.register()
	case n < 26:
		return &command.SetStatus{
			Node: stored.Node, CheckID: stored.ID, Status: g.status(), Condition: g.condition(),
			LateCause: oneOf(g, "", catalog.Slow, catalog.Flaky), Output: oneOf(g, "", "text"),
		}
	case n < 29:
		return &command.Deregister{Node: stored.Node, CheckID: stored.ID}
	case n < 30 && g.rarely():
		return &command.Deregister{Node: g.nodeName()}
	case n < 30:
		return &command.Deregister{Node: g.nodeName(), ServiceID: g.instanceID()}
	case n < 32:
		return &command.Observe{Node: stored.Node, CheckID: stored.ID, Observer: g.nodeName(), Defined: stored.DefinedIndex, Status: g.status()}
	case n < 34:
		return &command.CreateSession{Session: catalog.Session{
			ID: g.sessionID(), Node: stored.Node, Behavior: oneOf(g, catalog.ReleaseKeys, catalog.DeleteKeys),
			NodeChecks: []string{stored.ID}, ServiceChecks: []string{oneOf(g, stored.ID, g.storedCheck().ID)},
		}}
	case n < 36:
		return &command.SetKey{Key: []byte(oneOf(g, "k/1", "k/2")), Acquire: g.sessionID()}
	case n < 37:
		return oneOf[command.Command](g, &command.DestroySession{ID: g.sessionID()}, &command.DeleteKey{Key: []byte("k/"), Tree: true})
	case n < 38 && g.IntN(2) == 0:
		return &command.SetHold{Hold: catalog.Hold{Selection: g.selection()}, Force: !g.rarely()}
	}
	return &command.LiftHold{Selection: g.selection()}
}

func (g logGenerator) partAboutBrakes() command.Command {
	r := &command.Register{Node: catalog.Node{Name: oneOf(g, "a", "b"), Address: "10.0.0.1"}, SkipNodeUpdate: true}
	status := oneOf(g, catalog.Passing, catalog.Passing, catalog.Critical)

	switch g.IntN(10) {
	case 0, 1, 2:
		for range 1 + g.IntN(3) {
			r.Checks = append(r.Checks, &catalog.Check{ID: oneOf(g, "c0", "c1"), Status: oneOf(g, catalog.Passing, status)})
		}
	case 3, 4, 5:
		id := g.instanceID()
		guard := &catalog.Guard{BrakePercent: oneOf(g, 20, 60)}
		if id < "3" {
			guard = &catalog.Guard{BrakePercent: 30, WhenAllCritical: catalog.AnswerLastPassing}
		}
		r.Instance = &catalog.Instance{ID: id, Name: "db", Guard: guard, TagRules: []catalog.TagRule{{Tag: "cron", Exclusive: true}}}
		r.Checks = []*catalog.Check{{ID: "c" + id + "0", ServiceID: id, Status: status}}
	case 6:
		stored := g.storedCheck()
		return &command.Deregister{Node: stored.Node, CheckID: stored.ID}
	case 7:
		return &command.SetHold{Hold: catalog.Hold{Selection: g.selection()}, Force: !g.rarely()}
	default:
		return &command.LiftHold{Selection: g.selection()}
	}
	return r
}

func (g logGenerator) selection() catalog.Selection {
	return oneOf(g, catalog.Selection{Node: "a"}, catalog.Selection{Service: "db", Node: "b"},
		catalog.Selection{Tag: "primary"}, catalog.Selection{NodeMeta: map[string]string{"rack": "2"}})
}

func (g logGenerator) storedCheck() *catalog.Check {
	checks, _ := g.rows.ChecksIn(oneOf(g, "any", "any", catalog.Critical))
	if len(checks) == 0 {
		return &catalog.Check{Node: "a", ID: "missing"}
	}
	return oneOf(g, checks...)
}

func (g logGenerator) node() catalog.Node {
	n := catalog.Node{Name: g.nodeName(), Address: "10.0.0.1", Meta: map[string]string{"rack": oneOf(g, "1", "1", "2")}}
	if !g.rarely() {
		n.Meta[catalog.MetaObserves] = "10"
	}
	if g.rarely() { // this renames or supersedes a node at times
		n.ID = queryID(g.IntN(5))
	}
	return n
}

func (g logGenerator) register() *command.Register {
	r := &command.Register{Node: g.node(), SkipNodeUpdate: g.IntN(2) == 0, Own: g.IntN(2) == 0}
	owners := []string{"", g.instanceID()}
	if !g.rarely() {
		r.Instance = g.instance()
		owners = append(owners, r.Instance.ID, r.Instance.ID, r.Instance.ID)
	}
	for range oneOf(g, 0, 1, 1, 2, 6) {
		r.Checks = append(r.Checks, g.check(oneOf(g, owners...)))
	}
	return r
}

func (g logGenerator) instance() *catalog.Instance {
	i := &catalog.Instance{ID: g.instanceID(), Name: g.service(), Tags: oneOf(g, nil, []string{"v1"}), Weights: catalog.DefaultWeights}
	i.Guard = oneOf(g, nil, &catalog.Guard{BrakePercent: 20}, &catalog.Guard{BrakePercent: 20}, &catalog.Guard{BrakePercent: 60, SlowStart: time.Second},
		&catalog.Guard{BrakePercent: 20, WhenAllCritical: catalog.AnswerLastPassing}, &catalog.Guard{WhenAllCritical: catalog.AnswerAll})

	for range g.IntN(4) {
		i.TagRules = append(i.TagRules, catalog.TagRule{
			Tag: oneOf(g, "primary", "Primary", "cron", "backup"), Lock: oneOf(g, "", "", "", "k/1"),
			Exclusive: !g.rarely(), SinglePrimary: g.IntN(2) == 0, Failing: g.IntN(4) == 0, Down: g.rarely(), Promoted: g.IntN(3) == 0,
			PassedIndex: oneOf(g, 0, g.rows.Index), DeniedIndex: oneOf(g, 0, g.rows.Index),
		})
	}
	return i
}

func (g logGenerator) check(owner string) *catalog.Check {
	c := &catalog.Check{ID: fmt.Sprint("c", owner, g.IntN(4)), ServiceID: owner, Status: oneOf(g, catalog.Passing, g.status()), Condition: g.condition()}
	switch g.IntN(16) {
	case 0, 1:
		c.ID = catalog.SerfHealth
		c.ServiceID = oneOf(g, "", "", "", owner)
	case 2:
		c.ID = oneOf(g, catalog.NodeMaintenance, catalog.HoldCheckID("1"), "moves", "moves", "moves")
	case 3, 4:
		c.Definition = &catalog.CheckDefinition{TCP: "10.0.0.1:80", Observers: oneOf(g, 1, 2, 3, 9)}
	}
	return c
}

func (g logGenerator) txn() *command.Txn {
	txn := new(command.Txn)
	for range 1 + g.IntN(6) {
		verb := oneOf(g, "set", "set", "set", "set", "get", "delete", "cas")
		instance := g.instance()
		instance.Node = g.nodeName()
		check := g.check(oneOf(g, "", g.instanceID()))
		check.Node = g.nodeName()

		txn.Ops = append(txn.Ops, oneOf(g,
			command.TxnOp{Node: &command.TxnNode{Verb: oneOf(g, "set", "get"), Node: g.node()}},
			command.TxnOp{Service: &command.TxnService{Verb: verb, Instance: *instance}},
			command.TxnOp{Check: &command.TxnCheck{Verb: verb, Check: *check}},
			command.TxnOp{KV: &command.TxnKV{Verb: oneOf(g, "get-tree", "get-tree", "set", "delete-tree"), Key: []byte("k/")}}))
	}
	return txn
}

// byLeader returns a command that the leader or an operator would send about the present rows.
func (g logGenerator) byLeader() command.Command {
	advance := new(command.AdvanceTransitions)
	transitions, _ := g.rows.Transitions()
	for _, r := range transitions {
		advance.Transitions = append(advance.Transitions, command.TransitionRef{Node: r.Node, ID: r.ID, Index: r.Index, Step: g.IntN(12)})
	}
	choices := []command.Command{advance, &command.LiftBrake{Service: g.service()}}

	contests, _ := g.rows.Contests()
	for _, c := range contests {
		if heir, _ := c.Decide(g.rows.Level()); heir != nil && c.Holder != nil {
			choices = append(choices, &command.GrantTag{
				Service: c.Service, Tag: c.Tag, ClaimIndex: heir.Rule.ClaimIndex, FailedIndex: c.Holder.FailedIndex,
			})
		}
		if len(c.Rivals) > 0 {
			rival := oneOf(g, c.Rivals...).Instance
			choices = append(choices, &command.ForcePrimary{
				Node: rival.Node, ID: rival.ID, Tag: c.Tag, ServiceIndex: g.rows.ServiceIndex(c.Service).Index,
			})
		}
	}
	return oneOf(g, choices...)
}
