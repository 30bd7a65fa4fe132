package timeline

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/health"
	"muster/catalog/state"
)

// ref names a row on a node, or with an empty id the node itself.
type ref struct{ node, id string }

func refTo(node, id string) ref { return ref{catalog.Fold(node), id} }

func compareRefs(a, b ref) int { return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.id, b.id)) }

// subject is an instance with its node and all their checks, or a node alone. Its node is nil if it is not registered.
type subject struct {
	node       *catalog.Node
	instance   *catalog.Instance
	checks     []*catalog.Check
	transition *catalog.HealthTransition
	// nodeChecks has the IDs of all checks of the node, if checks has only some of those; see [subject.shared].
	nodeChecks map[string]bool
}

func nodeIn(s *state.Snapshot, at ref) subject {
	return subject{node: s.Node(at.node), checks: s.ChecksOfInstance(at.node, "")}
}

func (s subject) hasCheck(id string) bool {
	return s.nodeChecks[id] || slices.ContainsFunc(s.checks, func(c *catalog.Check) bool { return c.ID == id })
}

// cause returns the check that decides the status, or nil if all pass.
func (s subject) cause() *catalog.Check {
	worst := catalog.Worst(s.checks)
	if worst == catalog.Passing {
		return nil
	}
	var first *catalog.Check
	for _, c := range s.checks {
		if catalog.Worst([]*catalog.Check{c}) == worst && (first == nil || cmp.Or(cmp.Compare(c.ServiceID, first.ServiceID), cmp.Compare(c.ID, first.ID)) < 0) {
			first = c
		}
	}
	return first
}

func (s subject) health() health.Instance { return health.Of(s.instance, s.checks, s.transition) }

func (s subject) state() api.HistoryState {
	at := &api.HistoryRegistration{Address: s.node.Address}
	if i := s.instance; i != nil {
		at.Address, at.Port, at.Tags = cmp.Or(i.Address, at.Address), i.Port, i.Tags
	}
	is := s.health()
	state := api.HistoryState{
		Status: string(is.Status), Why: describeCheck(s.cause()), Registration: at,
		Agent: string(is.Agent), WhenAllCritical: string(is.WhenAllCritical), Failed: is.Failed,
		Late: is.Late(), Flaky: is.Grade == health.Flaky,
	}
	if s.instance != nil && is.Priority != catalog.DefaultPriority {
		state.Priority = new(is.Priority)
	}
	return state
}

// healthOf is the inverse of [subject.state], as far as verdicts need it.
func healthOf(s *api.HistoryState) health.Instance {
	is := health.Instance{
		Status: catalog.Status(s.Status), Agent: catalog.Condition(s.Agent), Priority: catalog.DefaultPriority,
		WhenAllCritical: catalog.AllCritical(s.WhenAllCritical), Failed: s.Failed,
	}
	if s.Priority != nil {
		is.Priority = *s.Priority
	}

	switch {
	case s.Flaky:
		is.Grade = health.Flaky
	case s.Late:
		is.Grade = health.Slow
	}
	return is
}

// sameHealth reports whether the status and the check behind it are the same.
func sameHealth(a, b subject) bool {
	x, y := a.cause(), b.cause()
	return x == nil && y == nil || x != nil && y != nil && x.ID == y.ID && sameResult(x, y)
}

// sameResult ignores new output, unless it is the first reason for a failure.
func sameResult(a, b *catalog.Check) bool {
	return a.Status == b.Status && a.ServiceID == b.ServiceID && (!a.IsMaintenance() || a.Notes == b.Notes) && !b.Explains(a)
}

func describeCheck(c *catalog.Check) string {
	switch {
	case c == nil:
		return ""
	case c.ID == catalog.NodeMaintenance:
		return fmt.Sprintf("node maintenance %q", catalog.FirstLine(c.Notes))
	case c.IsMaintenance():
		return fmt.Sprintf("maintenance %q", catalog.FirstLine(c.Notes))
	}
	text := fmt.Sprintf("check %q %s", c.ID, c.Status)
	if c.ServiceID == "" {
		text = "node " + text
	}
	if output := catalog.FirstLine(c.Output); output != "" {
		text += ": " + output
	}
	return text
}

// earlier gives the rows before a list of writes. The state changes its tables in place while it applies a batch, so
// there is no snapshot of that moment.
type earlier struct {
	now         *state.Snapshot
	nodes       map[ref]*catalog.Node // nil: it did not exist
	transitions map[ref]*catalog.HealthTransition
	instances   map[ref]*catalog.Instance
	written     map[ref]bool             // checks by ID
	checks      map[ref][]*catalog.Check // by owner; it has a key for each owner of a written check
	hosts       map[ref]subject          // the nodes that instances have asked for, as [subject.shared] returns them
}

func rowsBefore(w *state.Writes, now *state.Snapshot) *earlier {
	b := &earlier{
		now: now, nodes: map[ref]*catalog.Node{}, transitions: map[ref]*catalog.HealthTransition{},
		instances: map[ref]*catalog.Instance{}, written: map[ref]bool{}, checks: map[ref][]*catalog.Check{}, hosts: map[ref]subject{},
	}
	for _, n := range slices.Backward(w.Nodes) { // the first write of a row wins
		b.nodes[refTo(rowOf(n).Name, "")] = n.Old
	}
	for _, i := range slices.Backward(w.Instances) {
		b.instances[refTo(rowOf(i).Node, rowOf(i).ID)] = i.Old
	}
	for _, t := range slices.Backward(w.Transitions) {
		if failed(t.Old) || failed(t.New) { // a slow start changes no verdict
			b.transitions[refTo(rowOf(t).Node, rowOf(t).ID)] = t.Old
		}
	}
	for _, c := range w.Checks {
		if c.Old != nil && c.New != nil && sameResult(c.Old, c.New) && health.SameConditionInDNS(c.Old, c.New) {
			continue
		}
		if id := refTo(rowOf(c).Node, rowOf(c).ID); !b.written[id] {
			b.written[id] = true
			if c.Old != nil {
				owner := refTo(c.Old.Node, c.Old.ServiceID)
				b.checks[owner] = append(b.checks[owner], c.Old)
			}
		}
		owner := refTo(rowOf(c).Node, rowOf(c).ServiceID)
		if _, listed := b.checks[owner]; !listed {
			b.checks[owner] = nil
		}
	}
	return b
}

// node returns what a node was, given what it is.
func (b *earlier) node(at ref, now subject) subject {
	was := subject{node: now.node, checks: b.checksOf(at, now)}
	if n, written := b.nodes[at]; written {
		was.node = n
	}
	return was
}

// instance returns what an instance was, given what it is.
func (b *earlier) instance(at ref, now subject) subject {
	i, written := b.instances[at]
	if !written {
		i = now.instance
	}
	if i == nil {
		return subject{}
	}

	host := ref{node: at.node}
	was, known := b.hosts[host]
	if !known {
		was = b.node(host, nodeIn(b.now, host)).shared()
		b.hosts[host] = was
	}

	was.instance = i
	was.checks = slices.Concat(was.checks, b.checksOf(at, now))
	was.transition = now.transition
	if t, written := b.transitions[at]; written {
		was.transition = t
	}
	return was
}

// checksOf returns the checks that a node or an instance had itself.
func (b *earlier) checksOf(at ref, now subject) []*catalog.Check {
	checks := slices.Clone(b.checks[at])
	for _, c := range now.checks {
		if c.ServiceID == at.id && !b.written[ref{at.node, c.ID}] {
			checks = append(checks, c)
		}
	}
	return checks
}

func failed(t *catalog.HealthTransition) bool { return t != nil && t.Failed }

// step is how one log entry changed an instance within one service.
type step struct{ was, now subject }

func (s step) instance() *catalog.Instance { return cmp.Or(s.now.instance, s.was.instance) }

// health derives the events of nodes, instances, services and brakes.
func (d *deriver) health(w *state.Writes, known censuses) {
	flipped := w.Zone.Old.OnlyPassing() != w.Zone.New.OnlyPassing()
	if len(w.Nodes)+len(w.Instances)+len(w.Checks)+len(w.Transitions)+len(w.Brakes) == 0 && !flipped {
		return
	}
	before := rowsBefore(w, d.now)
	d.hosts = newHosts(d.now)
	var steps []step
	for _, at := range d.nodes(before) {
		var now subject
		if i := d.now.Instance(at.node, at.id); i != nil {
			now = d.hosts.subjectOf(i)
		}
		switch was := before.instance(at, now); {
		case was.node == nil && now.node == nil:
		case was.node != nil && now.node != nil && !catalog.EqualFold(was.instance.Name, now.instance.Name):
			steps = append(steps, step{was: was}, step{now: now}) // its ID has moved to another service
		default:
			steps = append(steps, step{was, now})
		}
	}
	if flipped {
		d.onlyPassing()
	}
	d.answers(steps, d.survey(w, steps, known), w.Brakes)
}

func (d *deriver) onlyPassing() {
	d.add(api.HistoryEvent{Kind: api.HistorySetting, Action: api.ActionChanged, Name: onlyPassingKey,
		Detail: strconv.FormatBool(d.now.OnlyPassing())})
}

// nodes derives the events of nodes. It returns the instances that the entry may have changed, sorted.
func (d *deriver) nodes(before *earlier) (instances []ref) {
	touched := slices.Concat(slices.Collect(maps.Keys(before.nodes)), slices.Collect(maps.Keys(before.instances)),
		slices.Collect(maps.Keys(before.checks)), slices.Collect(maps.Keys(before.transitions)))
	slices.SortFunc(touched, compareRefs)
	for _, at := range slices.Compact(touched) {
		if at.id != "" {
			instances = append(instances, at)
		} else if now := nodeIn(d.now, at); d.node(before.node(at, now), now) {
			for _, i := range d.now.InstancesOn(at.node) {
				instances = append(instances, ref{at.node, i.ID})
			}
		}
	}
	slices.SortFunc(instances, compareRefs)
	return slices.Compact(instances)
}

// node derives a node's event, and reports whether there is one.
func (d *deriver) node(was, now subject) bool {
	e, changed := d.compare(was, now)
	if !changed {
		return false
	}
	switch e.Kind = api.HistoryNode; {
	case e.Action == api.ActionFailed && e.Status == maintenance, e.Action == api.ActionRecovered && e.Was.Status == maintenance:
		e.Action = api.ActionChanged
	case e.Action == api.ActionDeregistered && e.By != nil && e.By.Address == "" && catalog.EqualFold(e.By.Agent, e.Node):
		e.Detail = "it left the cluster"
	}
	d.add(e)
	return true
}

// compare returns the event that leads from one state of a subject to another, without its kind.
func (d *deriver) compare(was, now subject) (e api.HistoryEvent, changed bool) {
	if was.node == nil && now.node == nil {
		return e, false
	}
	e.Node = cmp.Or(now.node, was.node).Name
	if was.node == nil {
		is := now.state()
		e.Action, e.Status, e.Detail, e.By = api.ActionRegistered, is.Status, join(describePlace(is.Registration), is.Why), d.by()
		return e, true
	}
	from := was.state()
	e.Was = &from
	if now.node == nil {
		e.Action, e.By = api.ActionDeregistered, d.by()
		return e, true
	}
	is := now.state()
	e.Action, e.Status = api.ActionChanged, is.Status
	edits := join(describeChecks(was, now), describeClaims(was.instance, now.instance))
	switch {
	case !samePlace(from.Registration, is.Registration):
		edits = join("now "+describePlace(is.Registration), edits)
	case now.instance != nil && hasNewSettings(was.instance, now.instance):
		from.Registration, edits = nil, join("new settings", edits)
	default:
		from.Registration = nil
	}
	if !sameHealth(was, now) {
		e.Detail = describeHealth(was, now)
	}
	// An agent that fails or returns needs no second remark.
	if from.Agent != is.Agent && (is.Agent != "" || e.Detail == "") {
		e.Detail = join(e.Detail, agentTexts[catalog.Condition(is.Agent)])
	}
	switch {
	case is.Late && (!from.Late || is.Flaky != from.Flaky):
		e.Detail = join(e.Detail, health.DescribeLateness(now.checks))
	case from.Late && !is.Late && e.Detail == "":
		e.Detail = "no longer slow or flaky"
	}
	if e.Detail+edits == "" {
		return e, false
	}
	switch wasHealthy, isHealthy := catalog.Status(from.Status).Healthy(), catalog.Status(is.Status).Healthy(); {
	case wasHealthy && !isHealthy:
		e.Action = api.ActionFailed
	case !wasHealthy && isHealthy:
		e.Action = api.ActionRecovered
	}
	e.Detail = join(e.Detail, edits)
	// Nobody is the author of a result that an agent reports.
	if by := d.by(); by != nil && (by.Address != "" || edits != "" || from.Status == maintenance || is.Status == maintenance) {
		e.By = by
	}
	return e, true
}

// hasNewSettings reports whether an instance's definition has changed. A change that moves no index is left out.
func hasNewSettings(was, now *catalog.Instance) bool {
	return !now.SameAs(was) || now.ModifyIndex != was.ModifyIndex && !now.SameDefinition(was)
}

const maintenance = string(catalog.Maintenance)

// agentTexts describes each value of [health.Instance.Agent].
var agentTexts = map[catalog.Condition]string{
	"":                "its agent is no longer cut off from the servers",
	health.Announcing: "its agent cannot reach a server",
	health.LostLock:   "its agent cannot reach a server, and has lost a lock",
	health.Unheard:    "its agent cannot reach a server, and is too old to announce failures",
}

// describeHealth gives the reason for a change of health.
func describeHealth(was, now subject) string {
	cause := was.cause()
	switch {
	case catalog.Worst(was.checks) == catalog.Maintenance && catalog.Worst(now.checks) != catalog.Maintenance:
		return join("maintenance ended", describeCheck(now.cause()))
	case now.cause() != nil:
		return describeCheck(now.cause())
	case !now.hasCheck(cause.ID):
		return "no check fails"
	case cause.ServiceID == "":
		return fmt.Sprintf("node check %q passing", cause.ID)
	}
	return fmt.Sprintf("check %q passing", cause.ID)
}

// describeChecks lists the subject's own checks that were added or removed.
func describeChecks(was, now subject) string {
	owner := ""
	if now.instance != nil {
		owner = now.instance.ID
	}
	own := func(s subject) map[string]bool {
		ids := map[string]bool{}
		for _, c := range s.checks {
			if c.ServiceID == owner && c.Origin() == catalog.FromRegistration {
				ids[c.ID] = true
			}
		}
		return ids
	}
	had, has := own(was), own(now)
	var edits []string
	for id := range has {
		if !had[id] {
			edits = append(edits, fmt.Sprintf("check %q added", id))
		}
	}
	for id := range had {
		if !has[id] {
			edits = append(edits, fmt.Sprintf("check %q removed", id))
		}
	}
	slices.Sort(edits)
	return catalog.FirstLine(join(edits...))
}

// describeClaims lists the lost tags of rules, and the claims to exclusive tags that no change of the tags shows. For a
// node, both are nil.
func describeClaims(was, now *catalog.Instance) string {
	if now == nil {
		return ""
	}
	var edits []string
	for _, r := range now.TagRules {
		if was.HasTag(r.Tag) && !now.HasTag(r.Tag) {
			edits = append(edits, fmt.Sprintf("lost the tag %q", r.Tag))
		}
		switch waited := was.AwaitsTag(was.TagRule(r.Tag)); {
		case !waited && now.AwaitsTag(r):
			edits = append(edits, fmt.Sprintf("claims the exclusive tag %q, and does not have it", r.Tag))
		case waited && r.ClaimIndex == 0:
			edits = append(edits, fmt.Sprintf("no longer claims the tag %q", r.Tag))
		}
	}
	return catalog.FirstLine(join(edits...))
}

func samePlace(a, b *api.HistoryRegistration) bool {
	return a.Address == b.Address && a.Port == b.Port && slices.Equal(a.Tags, b.Tags)
}

func describePlace(r *api.HistoryRegistration) string {
	text := r.Address
	if r.Port != 0 {
		text = net.JoinHostPort(text, strconv.Itoa(r.Port))
	}
	if len(r.Tags) > 0 {
		text += ", tags " + strings.Join(r.Tags, " ")
	}
	return catalog.FirstLine(text)
}

// join joins the parts that are not empty.
func join(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), "; ")
}
