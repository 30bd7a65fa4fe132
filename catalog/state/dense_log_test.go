package state

import (
	"math/rand/v2"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// playDenseLog is [playGeneratedLog] for a [denseGenerator].
func playDenseLog(t *testing.T, seed int, applyOne func(*State, command.Command)) {
	g := newDenseGenerator(seed)
	s := New()
	apply(t, s, &command.SetLevel{Level: oneOf(g, 10, 10, 10, 1+g.IntN(9)), Lineage: catalog.Lineage{1}})

	for n := range 200 {
		if n%120 == 0 {
			s = restoredFrom(t, s)
			s.ZoneJournal().Keep(2)
		}
		g.rows = s.Snapshot()
		applyOne(s, logged(t, g.entry()))
	}
}

// denseGenerator draws commands about two nodes that observe each other. Nearly every command meets rows that another one
// wrote, so a write often causes further writes to rows that its caller has already read.
type denseGenerator struct {
	logGenerator
	// parts has the kinds of commands of this log. A log leaves some kinds out and repeats others. With all kinds in equal
	// shares, removals would keep every log from building up a brake or a long line of primaries.
	parts []func(denseGenerator) command.Command
}

func newDenseGenerator(seed int) denseGenerator {
	g := denseGenerator{logGenerator: logGenerator{Rand: rand.New(rand.NewPCG(uint64(seed), 1))}}
	g.parts = append(g.parts, denseGenerator.agent, denseGenerator.register, denseGenerator.setStatus, denseGenerator.observe)

	for _, kind := range []func(denseGenerator) command.Command{
		denseGenerator.agent, denseGenerator.register, denseGenerator.addChecks, denseGenerator.setStatus, denseGenerator.observe,
		denseGenerator.changeClaim, denseGenerator.deregister, denseGenerator.rename, denseGenerator.hold, denseGenerator.lock,
		denseGenerator.byLeader,
	} {
		for range oneOf(g, 0, 1, 1, 4) {
			g.parts = append(g.parts, kind)
		}
	}
	return g
}

func (g denseGenerator) entry() command.Command {
	switch g.IntN(10) {
	case 0, 1, 2, 3:
		batch := new(command.Batch)
		for range 2 + g.IntN(10) {
			batch.Commands = append(batch.Commands, g.part())
		}
		return batch
	case 4:
		return g.txn()
	}
	return g.part()
}

func (g denseGenerator) part() command.Command { return oneOf(g, g.parts...)(g) }
func (g denseGenerator) nodeName() string      { return oneOf(g, "a", "a", "A", "b", "b") }
func (g denseGenerator) instanceID() string    { return oneOf(g, "1", "2", "3") }

func (g denseGenerator) node() catalog.Node {
	n := catalog.Node{Name: g.nodeName(), Address: "10.0.0.1", Meta: map[string]string{"rack": oneOf(g, "1", "1", "2")}}
	if !g.rarely() {
		n.Meta[catalog.MetaObserves] = "10"
	}
	return n
}

// agent registers a node as its agent does, often with a check that both nodes probe.
func (g denseGenerator) agent() command.Command {
	is := oneOf(g, health.Alive, health.Alive, health.Alive, health.Alive, health.Dead, health.Unheard, health.Announcing)
	r := &command.Register{Node: g.node(), Own: true, Checks: []*catalog.Check{health.NodeCheck("", is)}}
	if g.IntN(2) == 0 {
		probe := &catalog.CheckDefinition{TCP: "10.0.0.1:22", Observers: 2}
		r.Checks = append(r.Checks, &catalog.Check{ID: "ssh", Status: oneOf(g, catalog.Passing, g.status()), Definition: probe})
	}
	return r
}

// rename also supersedes nodes. With a check of a missing instance, that fails after its first writes.
func (g denseGenerator) rename() command.Command {
	r := &command.Register{Node: g.node()}
	r.Node.ID = queryID(g.IntN(3))
	if g.IntN(3) == 0 {
		r.Checks = []*catalog.Check{g.check("missing")}
	}
	return r
}

func (g denseGenerator) register() command.Command {
	r := &command.Register{Node: g.node(), SkipNodeUpdate: !g.rarely(), Own: g.IntN(2) == 0, Instance: g.instance()}
	for range g.IntN(3) {
		r.Checks = append(r.Checks, g.check(r.Instance.ID))
	}
	return r
}

func (g denseGenerator) addChecks() command.Command {
	r := &command.Register{Node: g.node(), SkipNodeUpdate: true, Own: g.IntN(2) == 0}
	owner := oneOf(g, "", g.instanceID())
	for range 1 + g.IntN(4) {
		r.Checks = append(r.Checks, g.check(oneOf(g, owner, owner, owner, "")))
	}
	return r
}

// instance mostly keeps the service and the guard of an ID, because a change of either ends a recorded failure.
func (g denseGenerator) instance() *catalog.Instance {
	i := g.logGenerator.instance()
	i.ID = g.instanceID()
	if g.rarely() {
		return i
	}

	i.Name = "db"
	i.Guard = &catalog.Guard{BrakePercent: 20, SlowStart: time.Second}
	if i.ID != "1" {
		i.Guard = &catalog.Guard{BrakePercent: 40, WhenAllCritical: catalog.AnswerLastPassing}
	}
	return i
}

// check draws IDs on both sides of serfHealth, because the checks of a node are removed in the order of their IDs.
func (g denseGenerator) check(owner string) *catalog.Check {
	c := &catalog.Check{
		ID: oneOf(g, "c", "d", "t", "u") + owner, ServiceID: owner, Status: g.status(), Condition: g.condition(),
		LateCause: oneOf(g, "", catalog.Flaky),
	}
	if g.rarely() {
		c.ID = oneOf(g, "moves", "moves", "travels", "travels", catalog.SerfHealth, catalog.NodeMaintenance, catalog.HoldCheckID("1"))
	}
	if g.IntN(3) == 0 {
		c.Definition = &catalog.CheckDefinition{TCP: "10.0.0.1:80", Observers: oneOf(g, 1, 2, 2, 2, 3)}
	}
	return c
}

func (g denseGenerator) setStatus() command.Command {
	stored := g.storedCheck()
	return &command.SetStatus{
		Node: stored.Node, CheckID: stored.ID, Status: g.status(), Condition: g.condition(),
		LateCause: oneOf(g, "", catalog.Slow, catalog.Flaky), Output: oneOf(g, "", "text"),
	}
}

func (g denseGenerator) observe() command.Command {
	observed, _ := g.rows.Observed()
	if len(observed) == 0 {
		return g.addChecks()
	}

	c := oneOf(g, observed...)
	if ssh := g.rows.Check(g.nodeName(), "ssh"); ssh != nil && g.IntN(2) == 0 {
		c = ssh
	}

	observer := g.nodeName()
	return &command.Observe{
		Node: c.Node, CheckID: c.ID, Defined: c.DefinedIndex, Observer: observer, Status: g.status(), Output: observer, Retract: g.rarely(),
	}
}

// changeClaim registers a stored instance again, with new results for its tag rules.
func (g denseGenerator) changeClaim() command.Command {
	i := g.rows.Instance(g.nodeName(), g.instanceID())
	if i == nil {
		return g.register()
	}

	i.TagRules = nil
	for _, tag := range []string{"cron", "primary"} {
		i.TagRules = append(i.TagRules, catalog.TagRule{
			Tag: tag, Exclusive: true, SinglePrimary: tag == "primary", Failing: g.IntN(3) == 0, Down: g.rarely(), Promoted: g.IntN(3) == 0,
			PassedIndex: oneOf(g, 0, g.rows.Index), DeniedIndex: oneOf(g, 0, g.rows.Index),
		})
	}
	return &command.Register{Node: catalog.Node{Name: i.Node, Address: "10.0.0.1"}, SkipNodeUpdate: true, Instance: i}
}

func (g denseGenerator) deregister() command.Command {
	stored := g.storedCheck()
	switch g.IntN(5) {
	case 0, 1:
		return &command.Deregister{Node: stored.Node}
	case 2:
		return &command.Deregister{Node: stored.Node, ServiceID: g.instanceID()}
	}
	return &command.Deregister{Node: stored.Node, CheckID: stored.ID}
}

func (g denseGenerator) hold() command.Command {
	if g.IntN(3) == 0 {
		return &command.SetHold{Hold: catalog.Hold{Selection: g.selection()}, Force: g.IntN(3) > 0}
	}
	return &command.LiftHold{Selection: g.selection()}
}

func (g denseGenerator) lock() command.Command {
	stored := g.storedCheck()
	switch g.IntN(5) {
	case 0:
		return &command.DestroySession{ID: g.sessionID()}
	case 1, 2:
		return &command.SetKey{Key: []byte("k/1"), Acquire: g.sessionID()}
	}
	return &command.CreateSession{Session: catalog.Session{
		ID: g.sessionID(), Node: stored.Node, Behavior: oneOf(g, catalog.ReleaseKeys, catalog.DeleteKeys),
		NodeChecks: []string{stored.ID}, ServiceChecks: []string{oneOf(g, stored.ID, g.storedCheck().ID)},
	}}
}

// txn fails at its last operation now and then, so that all its writes are undone.
func (g denseGenerator) txn() *command.Txn {
	txn := new(command.Txn)
	for range 1 + g.IntN(5) {
		verb := oneOf(g, "set", "set", "set", "delete")
		instance := g.instance()
		instance.Node = g.nodeName()
		check := *g.storedCheck()
		check.Status = g.status()
		node := g.node()
		node.ID = oneOf(g, "", "", queryID(g.IntN(3)))

		txn.Ops = append(txn.Ops, oneOf(g.logGenerator,
			command.TxnOp{Node: &command.TxnNode{Verb: oneOf(g, "set", "get", verb), Node: node}},
			command.TxnOp{Service: &command.TxnService{Verb: verb, Instance: *instance}},
			command.TxnOp{Check: &command.TxnCheck{Verb: verb, Check: check}},
			command.TxnOp{Check: &command.TxnCheck{Verb: verb, Check: check}}))
	}

	last := command.TxnKV{Verb: oneOf(g, "get-tree", "get-tree", "get"), Key: []byte("k/")}
	txn.Ops = append(txn.Ops, command.TxnOp{KV: &last})
	return txn
}
