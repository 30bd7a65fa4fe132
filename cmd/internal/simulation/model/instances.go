package model

import (
	"maps"
	"slices"
	"time"
)

// Status is the status of a check. An instance without a check is passing.
type Status string

// The statuses. The zero value is that of a new check.
const (
	Critical Status = ""
	Warning  Status = "warning"
	Passing  Status = "passing"
)

func worse(a, b Status) Status {
	if a == Critical || b == Passing {
		return a
	}
	return b
}

// Definition is a registration, as far as it affects answers. It is never modified.
type Definition struct {
	ID, Service   string
	Address       string // empty: the node's
	Port          int
	AdminPort     int // the named port "admin"; 0: none
	Tags          []string
	TagRules      bool   // it has rules for PrimaryTag and LeaderTag
	SinglePrimary bool   // the rule for PrimaryTag has that key
	LockOf        string // the label of the host whose lock the rule of LeaderTag names; empty: its own
	Version       string // in its meta
	WANPort       int    // of its tagged address
	Zone          string // empty: the node's
	Priority      int
	Weight        int    // in warning it is 1
	TTL           int    // seconds
	Check         string // the ID of its check; empty: none
	Notes         string // of the check
	// Interval is how long its check takes to notice a change of the backend.
	Interval time.Duration
	// Fast is set if its check has no interval, and so follows the default rules.
	Fast bool
	// Revocable is set if it is registered with the token that Revoked revokes.
	Revocable bool
}

// serverInstance is on the node of every server.
var serverInstance = &Definition{ID: "consul", Service: "consul", Port: 8300, Priority: 1, Weight: 1}

// Maintenance is that of a node or an instance.
type Maintenance struct {
	On    bool
	Until time.Time // zero: it does not end by itself
}

// record notes a change of the maintenance.
func (m Maintenance) record(f *fact[bool]) {
	if f.set(ChangeTime, m.On); !m.Until.IsZero() {
		f.setAt(later(m.Until, time.Now()), TimerTime+ChangeTime, false)
	}
}

// restart gives an agent that starts the time to end the maintenance.
func (m Maintenance) restart(f *fact[bool]) {
	if !m.Until.IsZero() && f.may(current, true) {
		f.tolerate(TimerTime+ChangeTime, true)
	}
}

// Registration is an instance as its agent holds it.
type Registration struct {
	*Definition
	Status      Status // what its check would find now
	Promoted    bool   // the check of PrimaryTag would pass now
	Unreported  bool   // the agent may not have these results
	Maintenance Maintenance
}

// NodeCheckID is the ID of the one check that users give a node.
const NodeCheckID = "disk"

// NodeCheck is the state of that check.
type NodeCheck struct {
	Exists bool
	Status Status
}

// OwnNode is what an agent holds about its node.
type OwnNode struct {
	Check       NodeCheck
	Unreported  bool // the agent may not have the check's status
	Maintenance Maintenance
}

// node is a node of the catalog, with all that is on it.
type node struct {
	inReachFrom time.Time // see mayBeOutOfReach

	datacenter  string
	hasAgent    bool
	copied      bool          // from Kubernetes
	row         fact[NodeRow] // zero: not registered
	up          fact[bool]    // its serfHealth; only with an agent
	check       fact[NodeCheck]
	maintenance fact[bool]
	instances   map[string]*instance // by ID
	last        OwnNode              // at the last call of Registered
}

type instance struct {
	definition  fact[*Definition] // nil: not registered
	status      fact[Status]
	badCheck    fact[bool] // it has a second check, which is critical
	grade       fact[grade]
	recovered   time.Time  // when its last outage ended; only with a fast check
	failsAgain  bool       // that or the present outage has begun soon after another
	keepsLocks  time.Time  // until then, its failure ends no session
	claims      fact[bool] // the check of PrimaryTag passes
	holderSince time.Time  // since when it is sure to have PrimaryTag, or zero
	promotedAt  time.Time  // when it was last promoted while no rival claimed the tag, or zero
	maintenance fact[bool]
	last        Registration // at the last call of Registered
}

func (w *World) node(label, dc string) *node {
	if w.nodes[label] == nil {
		w.nodes[label] = &node{datacenter: dc, instances: map[string]*instance{}}
	}
	return w.nodes[label]
}

// facts returns what the owner of the node writes.
func (n *node) facts() []anyFact {
	all := []anyFact{&n.row, &n.check, &n.maintenance}
	for _, i := range n.instances {
		all = append(all, &i.definition, &i.status, &i.badCheck, &i.grade, &i.claims, &i.maintenance)
	}
	return all
}

func (n *node) restartTimers() {
	n.last.Maintenance.restart(&n.maintenance)
	for _, i := range n.instances {
		i.last.Maintenance.restart(&i.maintenance)
	}
}

// endDrains gives an agent that starts the time to probe the instances that may have been drained.
func (n *node) endDrains() {
	for _, i := range n.instances {
		drained := n.maintenance.may(current, true) || i.maintenance.may(current, true)
		if drained && i.interval() > 0 {
			i.maintenance.tolerate(i.interval()+2*ChangeTime, true)
		}
	}
}

func (i *instance) interval() time.Duration {
	if i.last.Definition == nil {
		return 0
	}
	return i.last.Interval
}

// Registered says what a running agent holds now. Its instances are by ID.
func (w *World) Registered(label string, own OwnNode, all map[string]Registration) {
	h := w.hosts[label]
	if own.Maintenance != h.last.Maintenance {
		own.Maintenance.record(&h.maintenance)
	}
	if h.check.settle(ChangeTime, own.Check); own.Unreported {
		h.check.allow(NodeCheck{true, Critical}, NodeCheck{true, Warning}, NodeCheck{true, Passing})
	}
	h.last = own
	if all = maps.Clone(all); h.Server {
		all[serverInstance.ID] = Registration{Definition: serverInstance, Status: Passing}
	}
	for id := range all {
		entry(h.instances, id)
	}
	for id, i := range h.instances {
		if all[id] != i.last {
			w.change(i, all[id])
		}
	}
}

func (w *World) change(i *instance, now Registration) {
	was := i.last
	i.last = now
	i.report(was, now)
	if now.Definition != was.Definition {
		i.definition.set(ChangeTime, now.Definition)
		w.doubtIfRevoked(i)
	}
	if now.Definition == nil {
		return
	}
	i.countOutages(was, now)
	if now.Maintenance != was.Maintenance || was.Definition == nil {
		now.Maintenance.record(&i.maintenance)
	}
	if was.Definition == nil || was.Check != now.Check {
		i.status.tolerate(now.Interval+2*ChangeTime, Critical) // the first probe has a random delay
	}
	if was.Definition == nil {
		i.maintenance.tolerate(ChangeTime, false)
	}
	if was.Definition != nil && (was.Address != now.Address || was.Port != now.Port) {
		i.maintenance.tolerate(ChangeTime, true) // gossip may withdraw the old address before the catalog has the new one
	}
	if now.Unreported {
		i.status.set(0, Critical, Warning, Passing)
	} else if now.Status != was.Status || was.Definition == nil || was.Unreported {
		i.status.set(now.Interval+w.deathTime(ChangeTime), now.Status)
	}
}

// DrainEnded says that the drain of an instance has ended, or that of the node if drained is empty. A working instance
// returns with an extra probe. A broken one may stay in maintenance until a regular probe has failed.
func (w *World) DrainEnded(label, drained string) {
	for id, i := range w.hosts[label].instances {
		if i.interval() == 0 || (drained != "" && drained != id) {
			continue
		}

		wait := ChangeTime
		if i.status.may(current, Critical) {
			wait += i.interval()
		}
		i.maintenance.tolerate(wait, true)
	}
}

// CanRevoke reports whether all agents have the registrations that use the revocable token, and no timer changes them.
func (w *World) CanRevoke() bool {
	for _, h := range w.hosts {
		for _, i := range h.instances {
			possible := i.definition.possible(current)
			pending := len(possible)*len(i.maintenance.possible(current)) > 1 || i.last.Maintenance.Until.After(time.Now())
			if slices.ContainsFunc(possible, revocable) && pending {
				return false
			}
		}
	}
	return true
}

func revocable(d *Definition) bool { return d != nil && d.Revocable }

// Revoked says that the revocable token may be gone. Its instances still follow their checks and can be deregistered.
func (w *World) Revoked() { w.revoked = true }

// doubtIfRevoked allows that an instance stays out because its agent cannot register it again.
func (w *World) doubtIfRevoked(i *instance) {
	if w.revoked && revocable(i.last.Definition) {
		i.definition.mayRevert()
		i.definition.doubt(nil)
		i.maintenance.doubt(false)
		i.maintenance.doubt(true)
	}
}

// ExternalNode returns the name and label of the node without an agent that has an instance.
func ExternalNode(id string) string { return "ext-" + id }

// External records a write of an instance, and of its node without an agent.
func (w *World) External(outcome Outcome, nodeAddress string, d *Definition, status Status) {
	n := w.node(ExternalNode(d.ID), Home)
	n.row.write(outcome, NodeRow{Name: ExternalNode(d.ID), Address: nodeAddress})
	i := entry(n.instances, d.ID)
	i.definition.write(outcome, d)
	i.status.write(outcome, status)
}

// ExternalGone records the deregistration of an external instance, or of its node too.
func (w *World) ExternalGone(outcome Outcome, id string, withNode bool) {
	n := w.node(ExternalNode(id), Home)
	if entry(n.instances, id).definition.write(outcome, nil); withNode {
		n.row.write(outcome, NodeRow{})
	}
}

// state is one way in which an agent may see an instance.
type state struct {
	*Definition // nil: not registered
	node        NodeRow
	status      Status // of its check and its node together
	maintenance bool   // its own, its node's, or a hold
	onlyHeld    bool   // a hold is its only maintenance
	unproven    bool   // it may fail a new check, and has passed none
	grade       grade
	outOfReach  bool // an agent with prefer_reachable may leave it out
	mayYield    bool // its agent may be alive without reaching a server, so it may yield to other instances
	warns       bool // it is critical only because gossip takes its host for dead, and is in warning apart from that
}

// statuses returns what the checks of a node may say together.
func (n *node) statuses(in view) (out []Status) {
	if n.hasAgent && n.up.may(in, false) {
		out = append(out, Critical)
	}
	if !n.hasAgent || n.up.may(in, true) {
		for _, c := range n.check.possible(in) {
			if !c.Exists {
				c.Status = Passing
			}
			out = append(out, c.Status)
		}
	}
	return out
}

// combine returns the different results of a function for all pairs.
func combine[T comparable](as, bs []T, f func(a, b T) T) (out []T) {
	for _, a := range as {
		for _, b := range bs {
			if v := f(a, b); !slices.Contains(out, v) {
				out = append(out, v)
			}
		}
	}
	return out
}

// states returns, for each instance that a service ever had in a datacenter, the ways in which an agent may see it. The
// empty service stands for all.
func (w *World) states(dc, service string, in view) (all [][]state) {
	for label, n := range w.nodes {
		for _, i := range n.instances {
			ever := slices.ContainsFunc(i.definition.possible(stale), func(d *Definition) bool { return d != nil && d.Service == service })
			if n.datacenter == dc && (ever || service == "") {
				all = append(all, named(service, i.withGrades(in, w.withRuleTags(label, i, in, w.statesOf(n, i, in)))))
			}
		}
	}
	return all
}

// named makes an instance absent in the ways in which it belongs to another service.
func named(service string, ways []state) []state {
	for n, s := range ways {
		if service != "" && s.Definition != nil && s.Service != service {
			ways[n] = state{}
		}
	}
	return ways
}

func (w *World) statesOf(n *node, i *instance, in view) (ways []state) {
	statuses := combine(i.ownStatuses(in), n.statuses(in), worse)
	maintenance := combine(i.maintenance.possible(in), n.maintenance.possible(in), or)
	for _, row := range n.row.possible(in) {
		for _, d := range i.definition.possible(in) {
			if d == nil || row.Name == "" {
				ways = append(ways, state{})
				continue
			}
			for _, s := range statuses {
				for _, own := range maintenance {
					for _, held := range w.held(n.datacenter, row, d, in) {
						way := state{Definition: d, node: row, status: s, unproven: n.mayFailFirstCheck(i, d, in)}
						way.maintenance = own || held
						way.onlyHeld = held && !own
						way.outOfReach = n.mayBeOutOfReach()
						way.mayYield = n.hasAgent && n.up.may(in, true) && n.up.may(in, false)

						ways = append(ways, way)

						if s == Warning && way.mayYield {
							way.status, way.warns = Critical, true
							ways = append(ways, way)
						}
					}
				}
			}
		}
	}
	return ways
}

func always(ways []state, holds func(state) bool) bool {
	return !slices.ContainsFunc(ways, func(s state) bool { return !holds(s) })
}

func oneAlways(instances [][]state, holds func(state) bool) bool {
	return slices.ContainsFunc(instances, func(ways []state) bool { return always(ways, holds) })
}

func oneSometimes(instances [][]state, holds func(state) bool) bool {
	return slices.ContainsFunc(instances, func(ways []state) bool { return slices.ContainsFunc(ways, holds) })
}
