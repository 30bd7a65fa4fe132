package state

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/health"
)

// An instance has a hold's check exactly while a hold selects it. Followers store no holds. They get the checks as
// ordinary commands, in the change of the entry that causes them.

const resHolds = "holds" // any hold

// Limits of the number of holds. The reserve is for those that name neither a node nor a service, so that the owner of
// one service cannot keep an operator from emptying a zone.
const (
	maxHolds    = 1024
	holdReserve = 64
)

// Limits of the holds that a token for one node or one service can set. A hold that names both counts for the service.
const (
	maxNodeHolds    = 16
	maxServiceHolds = 64
)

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
	} else if err := t.requireRoomForHold(&h.Selection); err != nil {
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

// requireRoomForHold returns a TooLarge error if a new hold would exceed a limit.
func (t *tables) requireRoomForHold(s *catalog.Selection) error {
	limit, alike := maxHolds, 0
	for h := range t.holds.all() {
		if catalog.EqualFold(h.Selection.Service, s.Service) && (s.Service != "" || catalog.EqualFold(h.Selection.Node, s.Node)) {
			alike++
		}
	}
	switch {
	case s.Service == "" && s.Node == "":
		limit += holdReserve
	case s.Service != "" && alike >= maxServiceHolds:
		return catalog.Errorf(catalog.TooLarge, "service %q has %d holds, which is the limit; lift some", s.Service, alike)
	case s.Service == "" && alike >= maxNodeHolds:
		return catalog.Errorf(catalog.TooLarge, "node %q has %d holds, which is the limit; lift some", s.Node, alike)
	}
	if t.holds.len() >= limit {
		return catalog.Errorf(catalog.TooLarge, "there are %d holds, which is the limit; lift some", t.holds.len())
	}
	return nil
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

// healthySelected yields, for each healthy instance of a service, whether a selection matches it.
func (t *tables) healthySelected(service string, s *catalog.Selection) iter.Seq[bool] {
	return func(yield func(bool) bool) {
		snap := &Snapshot{rows: t}
		settings := health.Settings{OnlyPassing: t.zone.OnlyPassing()}
		for i := range t.instances.rows(instancesByService, instancesOf(service)) {
			if e := snap.EntryOf(i); health.Alone(health.Of(i, e.Checks, nil), settings).In() && !yield(s.Matches(e.Node, i)) {
				return
			}
		}
	}
}

// countEmptied counts the services that have healthy instances, all of which a selection matches.
func (t *tables) countEmptied(s *catalog.Selection, selected []catalog.Entry) (n int) {
	for service := range byService(selected) {
		emptied := false
		for emptied = range t.healthySelected(service, s) {
			if !emptied {
				break
			}
		}
		if emptied {
			n++
		}
	}
	return n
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
	for _, e := range entries {
		want, have := t.wantedHoldCheck(e), t.holdCheck(e.Node.Name, e.Instance.ID)
		switch held := have != nil; {
		case want == nil && held:
			t.deregisterCheck(have)
			t.sendToFollowers(allFollowers, &command.Deregister{Node: have.Node, CheckID: have.ID})
		case want != nil && (!held || have.Notes != want.Notes):
			t.putCheck(new(*want))
			t.sendToFollowers(allFollowers, &command.Register{Node: catalog.Node{Name: want.Node}, SkipNodeUpdate: true, Checks: []*catalog.Check{want}})
		}
	}
}

// wantedHoldCheck returns the check that the holds give an instance, or nil. Its notes describe the first hold that selects
// the instance. They are replicated, so their form may change only with a level.
func (t *tables) wantedHoldCheck(e catalog.Entry) *catalog.Check {
	var first *catalog.Hold
	matches := 0
	for h := range t.holds.all() {
		if h.Selection.Matches(e.Node, e.Instance) {
			first, matches = cmp.Or(first, h), matches+1
		}
	}
	if first == nil {
		return nil
	}
	notes := cmp.Or(first.Reason, "No reason was given") + " (hold on " + first.ID
	if !first.Until.IsZero() {
		notes += " until " + first.Until.UTC().Format(time.RFC3339)
	}
	if matches > 1 {
		notes += fmt.Sprintf(", and %d more", matches-1)
	}
	return &catalog.Check{
		Node: e.Node.Name, ID: catalog.HoldCheckID(e.Instance.ID), ServiceID: e.Instance.ID, Name: "Maintenance Hold",
		Status: catalog.Critical, Type: string(catalog.Maintenance), Notes: notes + ")",
	}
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
	return visible(s, collect(tablesOf(s).holds.all())), index
}

// HoldEffects returns what a hold on a selection would do to each service, sorted by name. The counts include instances
// on nodes that ACLs hide, because the decision to force a hold depends on them.
func (s *Snapshot) HoldEffects(selection *catalog.Selection) (effects []catalog.HoldEffect) {
	services := byService(tablesOf(s).selected(selection))
	for _, name := range slices.Sorted(maps.Keys(services)) {
		if s.hides(acl.Service, name) {
			continue
		}
		entries := services[name]
		effect := catalog.HoldEffect{Service: entries[0].Instance.Name, Selected: len(entries)}
		for _, e := range entries {
			if !s.hides(acl.Node, e.Node.Name) {
				effect.Nodes = append(effect.Nodes, e.Node.Name)
			}
		}
		effect.Nodes = slices.Compact(effect.Nodes)
		for selected := range tablesOf(s).healthySelected(name, selection) {
			if selected {
				effect.Healthy++
			} else {
				effect.Left++
			}
		}
		effects = append(effects, effect)
	}
	return effects
}
