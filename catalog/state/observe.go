package state

import (
	"cmp"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/internal/btree"
)

const byObserver = 1

func observationsTable() descriptor {
	ofCheck := func(a, b *catalog.Observation) int {
		return cmp.Or(catalog.CompareFold(a.Node, b.Node), strings.Compare(a.CheckID, b.CheckID))
	}
	byObserver := func(a, b *catalog.Observation) int { return catalog.CompareFold(a.Observer, b.Observer) }
	return &tableDescriptor[catalog.Observation]{
		rowType: rowType[catalog.Observation]{kind: recordObserved, name: "observations", copied: true},
		field:   func(t *tables) *table[catalog.Observation] { return &t.observations },
		indexes: []index[catalog.Observation]{
			{order: func(a, b *catalog.Observation) int { return cmp.Or(ofCheck(a, b), byObserver(a, b)) }},
			{order: func(a, b *catalog.Observation) int { return cmp.Or(byObserver(a, b), ofCheck(a, b)) }},
		},
		loaded: (*tables).shareObserverNames,
	}
}

// shareObserverNames makes decoded observations share their node's name instead of holding copies. The rows are not
// published yet, so they may be modified. Their order does not change.
func (t *tables) shareObserverNames() {
	for o := range t.observations.all() {
		if n := t.node(o.Observer); n != nil {
			o.Observer = n.Name
		}
	}
}

func applyObserve(t *tx, o *command.Observe) (command.Result, error) {
	if o.Status != "" && !o.Status.Valid() {
		return command.Result{}, catalog.Errorf(catalog.Invalid, "check %q: status %q is not one of passing, warning, critical", o.CheckID, o.Status)
	}
	c := t.check(o.Node, o.CheckID)
	if c == nil {
		return command.Result{}, catalog.Errorf(catalog.NotFound, "node %q has no check with id %q", o.Node, o.CheckID)
	}
	own := catalog.EqualFold(o.Observer, c.Node)
	switch {
	case o.Retract:
		if row := t.observation(c.Node, c.ID, o.Observer); row != nil {
			t.removeObservation(row)
			t.aggregate(row)
		}
		return command.Result{OK: true}, nil
	case c.Definition == nil, o.Defined != c.DefinedIndex && (o.Defined != 0 || !own):
		return command.Result{}, nil
	case !own && !t.observes(o.Observer):
		return command.Result{}, catalog.Errorf(catalog.Conflict, "observer %q is not an agent that is alive and willing", o.Observer)
	}
	t.observe(&catalog.Observation{Node: c.Node, CheckID: c.ID, Observer: o.Observer, Status: o.Status, Output: o.Output})
	return command.Result{OK: true}, nil
}

// registerCheck stores a check from a registration. own means that the node's own agent sent it. Once a check has
// observations, the status in a registration no longer overrides theirs.
func (t *tx) registerCheck(c *catalog.Check, own bool) {
	if c.Definition == nil {
		t.putCheck(c)
		return
	}
	status, output := c.Status, c.Output
	if old := t.check(c.Node, c.ID); old != nil && c.SameProbe(old) && t.isObserved(old) {
		c.Status, c.Output = old.Status, old.Output
	} else if own {
		c.Status, c.Output = c.Definition.InitialStatus(), ""
	}
	t.putCheck(c)
	if own {
		t.observe(&catalog.Observation{Node: c.Node, CheckID: c.ID, Observer: c.Node, Status: status, Output: output})
	}
}

// observe stores an observation and aggregates the check's status.
func (t *tx) observe(o *catalog.Observation) {
	if n := t.node(o.Observer); n != nil {
		o.Observer = strings.Clone(n.Name)
	}
	o.Node = strings.Clone(o.Node) // it may point into the node's row
	o.ModifyIndex = t.index
	if old := t.observation(o.Node, o.CheckID, o.Observer); old == nil || old.Status != o.Status || old.Output != o.Output {
		put(t, &t.observations, o)
		t.touch(resNode(o.Node))
	}
	t.aggregate(o)
}

func (t *tx) removeObservation(o *catalog.Observation) {
	remove(t, &t.observations, o)
	t.touch(resNode(o.Node))
}

// aggregate sets the status of an observation's check to what its observers agree on.
func (t *tx) aggregate(o *catalog.Observation) {
	c := t.check(o.Node, o.CheckID)
	if c == nil || c.Definition == nil {
		return
	}
	k := *c
	if k.Status, k.Output = t.aggregatedStatus(c); k.SameAs(c) {
		return
	}
	t.putCheck(&k)
	t.aggregated = append(t.aggregated, RowRef{Node: strings.Clone(c.Node), CheckID: strings.Clone(c.ID)})
}

// dropObserver deletes all observations by an agent that can no longer update them.
func (t *tx) dropObserver(node string) {
	for _, o := range slices.Collect(t.observations.rows(byObserver, observationsBy(node))) {
		t.removeObservation(o)
		t.aggregate(o)
	}
}

// setDefinition sets c's DefinedIndex before c replaces old, which may be nil. Observations of a different definition
// are deleted.
func (t *tx) setDefinition(old, c *catalog.Check) {
	if old != nil && c.SameProbe(old) {
		c.Definition, c.DefinedIndex = old.Definition, old.DefinedIndex
		return
	}
	c.DefinedIndex = 0
	if c.Definition != nil {
		c.DefinedIndex = t.index
	}
	if old != nil {
		t.removeObservationsOf(old)
	}
	if c.Definition != nil {
		t.notify(watchObserving())
	}
}

// removeObservationsOf deletes a removed check's observations. For serfHealth it also deletes those made by that node.
func (t *tx) removeObservationsOf(c *catalog.Check) {
	if c.ID == catalog.SerfHealth {
		t.dropObserver(c.Node)
		t.notify(watchObserving())
	}
	if c.Definition == nil {
		return
	}
	for _, o := range slices.Collect(t.observations.rows(byID, observationsOf(c.Node, c.ID))) {
		t.removeObservation(o)
	}
	t.notify(watchObserving())
}

// healthChanged drops a node's observations when its serfHealth check fails, and wakes the observers.
func (t *tx) healthChanged(old, c *catalog.Check) {
	if c.ID != catalog.SerfHealth || old != nil && (old.Status == catalog.Critical) == (c.Status == catalog.Critical) {
		return
	}
	if c.Status == catalog.Critical {
		t.dropObserver(c.Node)
	}
	t.notify(watchObserving())
}

// observingChanged updates the observers after a node changed. old or n may be nil.
func (t *tx) observingChanged(old, n *catalog.Node) {
	was, is := old.Observes(), n.Observes()
	if was > 0 && is == 0 && n != nil {
		t.dropObserver(n.Name)
	}
	if was != is || old.ExternallyProbed() || n.ExternallyProbed() {
		t.notify(watchObserving())
	}
}

// medianStatus returns a check's next status from its current one, the reports of the observers that do not abstain,
// and the expected number of reports. It sorts reports in place.
func medianStatus(now catalog.Status, reports []catalog.Status, expected int) catalog.Status {
	if len(reports)*2 <= expected || len(reports) == 0 {
		return now
	}
	slices.SortFunc(reports, func(a, b catalog.Status) int { return a.Rank() - b.Rank() })
	lower, upper := reports[(len(reports)-1)/2], reports[len(reports)/2]
	switch {
	case now.Rank() < lower.Rank():
		return lower
	case now.Rank() > upper.Rank():
		return upper
	}
	return now
}

// aggregatedStatus returns the status and output that a check's observations call for.
func (t *tables) aggregatedStatus(c *catalog.Check) (status catalog.Status, output string) {
	expected := t.expectedObservers(c)
	var reports []catalog.Status
	for o := range t.observations.rows(byID, observationsOf(c.Node, c.ID)) {
		if o.Status == "" {
			expected--
		} else {
			reports = append(reports, o.Status)
		}
	}
	status, output = medianStatus(c.Status, reports, expected), c.Output
	var source *catalog.Observation
	for o := range t.observations.rows(byID, observationsOf(c.Node, c.ID)) {
		if o.Status == status && (source == nil || catalog.EqualFold(o.Observer, c.Node)) {
			source = o
		}
	}
	if source != nil && len(reports)*2 > expected {
		output = source.Output
	}
	return status, output
}

// expectedObservers returns how many observers a check should have, including the node's own agent: the requested
// number, or the number available if that is lower.
func (t *tables) expectedObservers(c *catalog.Check) int {
	others, n := max(c.Definition.Observers, 1), 0
	switch health := t.check(c.Node, catalog.SerfHealth); {
	case health == nil:
	case health.Status == catalog.Critical:
		others--
	default:
		others, n = others-1, 1
	}

	available := t.liveObservers.len()
	if t.observes(c.Node) {
		available--
	}
	return n + min(others, available)
}

// alive reports whether a node has an agent that has not failed.
func (t *tables) alive(node string) bool {
	health := t.check(node, catalog.SerfHealth)
	return health != nil && health.Status != catalog.Critical
}

func observationAt(node, check, observer string) btree.Span[catalog.Observation] {
	of := observationsOf(node, check)
	return func(o *catalog.Observation) int {
		if c := of(o); c != 0 {
			return c
		}
		return catalog.CompareFold(o.Observer, observer)
	}
}

func observationsOf(node, check string) btree.Span[catalog.Observation] {
	return func(o *catalog.Observation) int {
		if c := catalog.CompareFold(o.Node, node); c != 0 {
			return c
		}
		return strings.Compare(o.CheckID, check)
	}
}

func observationsBy(observer string) btree.Span[catalog.Observation] {
	return func(o *catalog.Observation) int { return catalog.CompareFold(o.Observer, observer) }
}

func (t *tables) observation(node, check, observer string) *catalog.Observation {
	return t.observations.first(byID, observationAt(node, check, observer))
}

func (t *tables) isObserved(c *catalog.Check) bool {
	return t.observations.first(byID, observationsOf(c.Node, c.ID)) != nil
}

// Observed returns the checks that need remote observers, sorted by node and ID. The channel closes when these checks,
// their definitions or the available observers may have changed.
func (s *Snapshot) Observed() ([]*catalog.Check, <-chan struct{}) {
	return visible(s, slices.Collect(tablesOf(s).checks.rows(checksObserved, nil))), s.watch(watchObserving())
}

// Observers returns the nodes whose agents are alive and accept checks, sorted by name.
func (s *Snapshot) Observers() []*catalog.Node {
	var out []*catalog.Node
	for n := range tablesOf(s).nodes.rows(nodesObserving, nil) {
		if tablesOf(s).alive(n.Name) && !hidden(s, n) {
			out = append(out, n)
		}
	}
	return out
}

// HasAgent reports whether a node has an agent, alive or failed.
func (s *Snapshot) HasAgent(node string) bool {
	return ifVisible(s, tablesOf(s).check(node, catalog.SerfHealth)) != nil
}

// Observation returns one observer's result for a check, or nil.
func (s *Snapshot) Observation(node, check, observer string) *catalog.Observation {
	return ifVisible(s, tablesOf(s).observation(node, check, observer))
}

// Observations returns all results for a check, sorted by observer.
func (s *Snapshot) Observations(node, check string) []*catalog.Observation {
	return visible(s, slices.Collect(tablesOf(s).observations.rows(byID, observationsOf(node, check))))
}

// ObservationsBy returns all results of an observer, sorted by node and check.
func (s *Snapshot) ObservationsBy(observer string) []*catalog.Observation {
	return visible(s, slices.Collect(tablesOf(s).observations.rows(byObserver, observationsBy(observer))))
}

// NeedsAggregation reports whether a check's stored status differs from what its observations call for. That happens
// when an expected observer leaves without having reported.
func (s *Snapshot) NeedsAggregation(c *catalog.Check) bool {
	status, _ := tablesOf(s).aggregatedStatus(c)
	return status != c.Status
}

// AsSeenBy returns a check with one observer's status and output, which are empty if it has not reported. A check
// without remote observers is returned unchanged.
func (s *Snapshot) AsSeenBy(observer string, c *catalog.Check) *catalog.Check {
	if c.Definition == nil {
		return c
	}
	k := *c
	k.Status, k.Output = "", ""
	if o := tablesOf(s).observation(c.Node, c.ID, observer); o != nil {
		k.Status, k.Output = o.Status, o.Output
	}
	return &k
}
