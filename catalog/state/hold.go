package state

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/internal/packed"
)

// An instance has a hold's check exactly while a hold selects it. Followers store no holds. They get the checks as
// ordinary commands, in the change of the entry that causes them.

const resHolds = "holds" // any hold

func holdsTable() descriptor {
	return &tableDescriptor[catalog.Hold]{
		rowType: rowType[catalog.Hold]{
			kind: recordHold, name: "holds", resources: resHolds,
			writes: func(w *Writes) *[]Write[catalog.Hold] { return &w.Holds },
		},
		field:   func(t *tables) *table[catalog.Hold] { return &t.holds },
		indexes: []index[catalog.Hold]{{order: func(a, b *catalog.Hold) int { return strings.Compare(a.ID, b.ID) }}},
	}
}

func (t *tables) hold(id string) *catalog.Hold {
	return t.holds.first(byID, func(h *catalog.Hold) int { return strings.Compare(h.ID, id) })
}

func applySetHold(t *tx, c *command.SetHold) (command.Result, error) {
	h := c.Hold
	if err := cmp.Or(command.RequireLevel(c, t.level), h.Validate(), t.requireHoldOwner(&h.Selection, h.Owner)); err != nil {
		return command.Result{}, err
	}
	h.ID, h.CreateIndex, h.ModifyIndex = h.Selection.String(), t.index, t.index
	if old := t.hold(h.ID); old != nil {
		h.CreateIndex = old.CreateIndex
	} else if err := h.Selection.RequireRoom(t.holds.all()); err != nil {
		return command.Result{}, err
	}
	selected := t.selected(&h.Selection)
	if !c.Force {
		// The text names no service, because the caller may not be allowed to read it.
		if n := t.countEmptied(&h.Selection, selected); n > 0 {
			return command.Result{}, catalog.Errorf(catalog.Conflict, "the hold would leave %d of the services without a healthy instance; force it if you mean that", n)
		}
	}
	put(t, &t.holds, &h)
	t.touch(resHolds)
	t.syncHoldChecks(selected)
	return command.Result{OK: true}, nil
}

func applyLiftHold(t *tx, c *command.LiftHold) (command.Result, error) {
	if err := cmp.Or(command.RequireLevel(c, t.level), t.requireHoldOwner(&c.Selection, c.By)); err != nil {
		return command.Result{}, err
	}
	h := t.hold(c.Selection.String())
	if h == nil || c.Expired != 0 && c.Expired != h.ModifyIndex {
		return command.Result{}, nil
	}
	remove(t, &t.holds, h)
	t.touch(resHolds)
	t.syncHoldChecks(t.selected(&h.Selection))
	return command.Result{OK: true}, nil
}

// selected returns the instances that a selection matches, without their checks, sorted by node and ID.
func (t *tables) selected(s *catalog.Selection) (entries []catalog.Entry) {
	candidates := t.instances.all()
	if s.Node != "" {
		candidates = t.instances.rows(byID, instancesOn(s.Node))
	} else if s.Service != "" {
		candidates = t.instances.rows(instancesByService, instancesOf(s.Service))
	}
	var node *catalog.Node
	for i := range candidates {
		if node == nil || node.Name != i.Node {
			node = t.node(i.Node)
		}
		if s.Matches(node, i) {
			entries = append(entries, catalog.Entry{Node: node, Instance: i})
		}
	}
	return entries
}

// members yields the instances of a service, as a hold on a selection finds them. nodeOf looks up a node by its name.
func (s *Snapshot) members(service string, selection *catalog.Selection, nodeOf func(string) *catalog.Node) iter.Seq[health.Member] {
	return func(yield func(health.Member) bool) {
		t := tablesOf(s)
		for i := range t.instances.rows(instancesByService, instancesOf(service)) {
			m := health.Member{Instance: t.guardedHealthOf(i), Selected: selection.Matches(nodeOf(i.Node), i)}
			for _, rule := range i.TagRules {
				if i.HasTag(rule.Tag) && !s.hides(acl.Node, i.Node) {
					m.Roles = append(m.Roles, catalog.Fold(rule.Tag))
				}
			}
			if !yield(m) {
				return
			}
		}
	}
}

// countEmptied counts the services for which a hold needs force.
func (t *tx) countEmptied(s *catalog.Selection, selected []catalog.Entry) (n int) {
	for service := range byService(selected) {
		if t.empties(s, service) {
			n++
		}
	}
	return n
}

func (t *tx) empties(s *catalog.Selection, service string) bool {
	settings := health.Settings{OnlyPassing: t.zone.OnlyPassing()}
	var members []health.Member
	for m := range (&Snapshot{rows: t.tables}).members(service, s, t.node) {
		if !m.Selected && health.Alone(m.Instance, settings).In() {
			return false // the usual case reads few instances of a large service
		}
		members = append(members, m)
	}
	effect := health.HoldEffect(members, t.brake(service), settings)
	return effect.TakesLastHealthy() || t.level >= catalog.LevelHeldGuards && effect.TakesLastKept()
}

// byService groups entries by the folded name of their service.
func byService(entries []catalog.Entry) map[string][]catalog.Entry {
	groups := map[string][]catalog.Entry{}
	for _, e := range entries {
		name := catalog.Fold(e.Instance.Name)
		groups[name] = append(groups[name], e)
	}
	return groups
}

// noteForHolds records that holds may now select other instances: one, or with an empty ID all on a node.
func (t *tx) noteForHolds(node, id string) {
	if t.holds.len() > 0 {
		t.reselect = append(t.reselect, RowRef{Node: node, ServiceID: id})
	}
}

// followHolds updates the checks of the instances that noteForHolds has recorded. It must run after the command that
// wrote them is queued for the followers.
func (t *tx) followHolds() {
	for len(t.reselect) > 0 {
		at := t.reselect[0]
		t.reselect = t.reselect[1:]
		t.memo.keptNoted = nil
		span := instancesOn(at.Node)
		if at.ServiceID != "" {
			span = instanceOn(at.Node, at.ServiceID)
		}
		var entries []catalog.Entry
		node := t.node(at.Node)
		for i := range t.instances.rows(byID, span) {
			entries = append(entries, catalog.Entry{Node: node, Instance: i})
		}
		t.syncHoldChecks(entries)
	}
}

// syncHoldChecks writes or removes the hold's check of each instance.
func (t *tx) syncHoldChecks(entries []catalog.Entry) {
	kept := t.keptConditions(entries) // before any write, because the first may release a brake
	var failing []*catalog.Check
	for n, e := range entries {
		want, have := catalog.CheckOfHolds(t.holds.all(), e), t.holdCheck(e.Node.Name, e.Instance.ID)
		switch {
		case want == nil && have == nil:
		case want == nil && health.WasKept(have):
			failing = append(failing, have)
		case want == nil:
			t.removeHoldCheck(have)
		case have == nil:
			t.putHoldCheck(want, kept[n])
		default:
			if is := t.stillKept(e.Instance, have); is != have.Condition || have.Notes != want.Notes {
				t.putHoldCheck(want, is)
			}
		}
	}
	for _, c := range failing { // last, so that a brake that returns counts the healthy instances
		t.removeHoldCheck(c)
	}
}

func (t *tx) removeHoldCheck(c *catalog.Check) {
	t.deregisterCheck(c)
	t.sendToFollowers(allFollowers, &command.Deregister{Node: strings.Clone(c.Node), CheckID: strings.Clone(c.ID)})
}

// noteIfKept makes followHolds ask [tables.stillKept] about an instance that a hold took from its guard.
func (t *tx) noteIfKept(i *catalog.Instance) {
	if c := t.holdCheck(i.Node, i.ID); c != nil && health.WasKept(c) {
		t.noteForHolds(i.Node, i.ID)
	}
}

// noteKeptOn is noteIfKept for the guarded instances of a node. Repeating it adds nothing, until followHolds takes an
// instance from its queue or a hold's check is written.
func (t *tx) noteKeptOn(node string) {
	name := catalog.Fold(node)
	if t.holds.len() == 0 || t.memo.keptNoted[name] {
		return
	}

	for row := range t.instances.packed.rows(instancesWithGuards, instancesOn(node)) {
		t.noteIfKept(packed.UnpackInstance(row))
	}
	remember(&t.memo.keptNoted, name, true)
}

// stillKept returns the condition that a hold's check must have now. The end of a hold restores neither a failure that
// has ended meanwhile, nor a brake that an operator has lifted.
func (t *tables) stillKept(i *catalog.Instance, held *catalog.Check) catalog.Condition {
	if !health.WasKept(held) {
		return held.Condition
	}
	others := slices.DeleteFunc(t.checksFor(i), func(c *catalog.Check) bool { return c.ID == held.ID })
	switch brake := t.brake(i.Name); {
	case i.Guard == nil || catalog.Worst(others) != catalog.Critical:
		return ""
	case brake == nil || !brake.Lifted:
		return held.Condition
	case i.Guard.WhenAllCritical == catalog.AnswerLastPassing:
		return health.WasLastPassing
	}
	return ""
}

func (t *tx) putHoldCheck(c *catalog.Check, condition catalog.Condition) {
	c.Condition = condition
	t.memo.keptNoted = nil
	t.putCheck(new(*c))
	t.sendToFollowers(allFollowers, &command.Register{Node: catalog.Node{Name: c.Node}, SkipNodeUpdate: true, Checks: []*catalog.Check{c}})
}

// keptConditions returns, for each instance, the condition that says how its guard keeps it, or none.
func (t *tx) keptConditions(entries []catalog.Entry) []catalog.Condition {
	conditions := make([]catalog.Condition, len(entries))
	if t.level < catalog.LevelHeldGuards {
		return conditions
	}
	for n, e := range entries {
		i := e.Instance
		switch failure := t.transition(i.Node, i.ID); {
		case i.Guard == nil || failure == nil || !failure.Failed:
		case t.braked(i.Name):
			conditions[n] = health.WasBraked
		case i.Guard.WhenAllCritical == catalog.AnswerLastPassing && t.countHealthy(i.Name, 1) == 0:
			conditions[n] = health.WasLastPassing
		}
	}
	return conditions
}

// HoldCheck returns the check of a held instance, or nil.
func (s *Snapshot) HoldCheck(node, id string) *catalog.Check {
	return ifVisible(s, tablesOf(s).holdCheck(node, id))
}

func (t *tables) holdCheck(node, id string) *catalog.Check {
	if c := t.check(node, catalog.HoldCheckID(id)); c != nil && c.Origin() == catalog.FromHold {
		return c
	}
	return nil
}

// belongsToHold reports whether commands must leave a stored check alone. c may be nil. A follower has no holds, so it
// repeats the writes of its server.
func (t *tables) belongsToHold(c *catalog.Check) bool {
	return t.holds.len() > 0 && c != nil && c.Origin() == catalog.FromHold
}

// refuseHoldCheck returns an error if a registration on a node would add or replace a hold's check.
func (t *tx) refuseHoldCheck(node string, c *catalog.Check) error {
	if !t.follower && t.level >= catalog.LevelHolds && c.IsMaintenance() && (c.Origin() == catalog.FromHold || t.belongsToHold(t.check(node, c.ID))) {
		return ErrHoldCheck(c.ID)
	}
	return nil
}

// ErrHoldCheck returns the error for a request that writes or removes a hold's check.
func ErrHoldCheck(id string) error {
	return catalog.Errorf(catalog.Conflict, "check %q is reserved for holds; set or lift the hold instead", id)
}

// Holds returns all holds, sorted by ID.
func (s *Snapshot) Holds() ([]*catalog.Hold, QueryIndex) {
	index := s.queryIndex(resHolds)
	index.Index = max(index.Index, s.versionIndex(resRestored))
	return visible(s, slices.Collect(tablesOf(s).holds.all())), index
}

// HoldEffects returns what a hold on a selection would do to each service, sorted by name. The counts include instances
// on nodes that ACLs hide, because the decision to force a hold depends on them.
func (s *Snapshot) HoldEffects(selection *catalog.Selection) (effects []catalog.HoldEffect) {
	s = s.withAllExclusions()

	services := byService(tablesOf(s).selected(selection))
	settings := health.Settings{OnlyPassing: s.OnlyPassing()}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		if s.hides(acl.Service, name) {
			continue
		}
		entries := services[name]
		effect := health.HoldEffect(slices.Collect(s.members(name, selection, tablesOf(s).node)), tablesOf(s).brake(name), settings)
		effect.Service = entries[0].Instance.Name
		for _, e := range entries {
			if !s.hides(acl.Node, e.Node.Name) {
				effect.Nodes = append(effect.Nodes, e.Node.Name)
			}
		}
		effect.Nodes = slices.Compact(effect.Nodes)
		effects = append(effects, effect)
	}
	return effects
}
