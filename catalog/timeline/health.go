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
	"muster/catalog/state"
)

// ref names a row on a node, or with an empty id the node itself.
type ref struct{ node, id string }

func refTo(node, id string) ref { return ref{catalog.Fold(node), id} }

func compareRefs(a, b ref) int { return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.id, b.id)) }

// subject is an instance with its node and all their checks, or a node alone. Its node is nil if it is not registered.
type subject struct {
	node     *catalog.Node
	instance *catalog.Instance
	checks   []*catalog.Check
}

func subjectIn(s *state.Snapshot, at ref) subject {
	sub := subject{node: s.Node(at.node), checks: s.ChecksOfInstance(at.node, "")}
	if at.id == "" {
		return sub
	}
	if sub.instance = s.Instance(at.node, at.id); sub.instance == nil {
		return subject{}
	}
	sub.checks = append(sub.checks, s.ChecksOfInstance(at.node, at.id)...)
	return sub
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

func (s subject) healthy() bool { return s.node != nil && catalog.Worst(s.checks).Healthy() }

func (s subject) state() api.HistoryState {
	at := &api.HistoryRegistration{Address: s.node.Address}
	if i := s.instance; i != nil {
		at.Address, at.Port, at.Tags = cmp.Or(i.Address, at.Address), i.Port, i.Tags
	}
	return api.HistoryState{Status: string(catalog.Worst(s.checks)), Why: describeCheck(s.cause()), Registration: at}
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
	brakes      []state.Write[catalog.Brake]
	nodes       map[ref]*catalog.Node // nil: it did not exist
	transitions map[ref]*catalog.HealthTransition
	instances   map[ref]*catalog.Instance
	written     map[ref]bool             // checks by ID
	checks      map[ref][]*catalog.Check // by owner; it has a key for each owner of a written check
}

func rowsBefore(w *state.Writes, now *state.Snapshot) *earlier {
	b := &earlier{now, w.Brakes, map[ref]*catalog.Node{}, map[ref]*catalog.HealthTransition{}, map[ref]*catalog.Instance{}, map[ref]bool{}, map[ref][]*catalog.Check{}}
	for _, n := range slices.Backward(w.Nodes) { // the first write of a row wins
		b.nodes[refTo(n.Row().Name, "")] = n.Old
	}
	for _, i := range slices.Backward(w.Instances) {
		b.instances[refTo(i.Row().Node, i.Row().ID)] = i.Old
	}
	for _, t := range slices.Backward(w.Transitions) {
		b.transitions[refTo(t.Row().Node, t.Row().ID)] = t.Old
	}
	for _, c := range w.Checks {
		if c.Old != nil && c.New != nil && sameResult(c.Old, c.New) {
			continue
		}
		if id := refTo(c.Row().Node, c.Row().ID); !b.written[id] {
			b.written[id] = true
			if c.Old != nil {
				owner := refTo(c.Old.Node, c.Old.ServiceID)
				b.checks[owner] = append(b.checks[owner], c.Old)
			}
		}
		owner := refTo(c.Row().Node, c.Row().ServiceID)
		if _, listed := b.checks[owner]; !listed {
			b.checks[owner] = nil
		}
	}
	return b
}

// subject returns what a subject was, given what it is.
func (b *earlier) subject(at ref, now subject) subject {
	host := ref{node: at.node}
	was := subject{node: now.node, instance: now.instance, checks: slices.Clone(b.checks[host])}
	if at.id != "" {
		if i, written := b.instances[at]; written {
			was.instance = i
		}
		if was.instance == nil {
			return subject{}
		}
		was.checks = append(was.checks, b.checks[at]...)
		if now.node == nil {
			now = subjectIn(b.now, host)
			was.node = now.node
		}
	}
	if n, written := b.nodes[host]; written {
		was.node = n
	}
	for _, c := range now.checks {
		if !b.written[ref{at.node, c.ID}] {
			was.checks = append(was.checks, c)
		}
	}
	return was
}

// healthyCounts holds the number of healthy instances of each service that has any, once it was needed. Counting them
// at each event would make a mass failure quadratic.
type healthyCounts map[string]int

// serviceChange is how one log entry changed a service.
type serviceChange struct {
	name    string
	healthy int // instances that became healthy, minus those that no longer are
}

// health derives the events of nodes, instances, services and brakes.
func (d *deriver) health(w *state.Writes, counts healthyCounts) {
	if len(w.Nodes)+len(w.Instances)+len(w.Checks) > 0 {
		before := rowsBefore(w, d.now)
		touched := slices.Concat(slices.Collect(maps.Keys(before.nodes)), slices.Collect(maps.Keys(before.instances)), slices.Collect(maps.Keys(before.checks)))
		slices.SortFunc(touched, compareRefs)
		var instances []ref
		for _, at := range slices.Compact(touched) {
			if at.id != "" {
				instances = append(instances, at)
			} else if d.node(at, before) {
				for _, i := range d.now.InstancesOn(at.node) {
					instances = append(instances, ref{at.node, i.ID})
				}
			}
		}
		slices.SortFunc(instances, compareRefs)
		services := map[string]serviceChange{}
		for _, at := range slices.Compact(instances) {
			d.instance(at, before, services)
		}
		for _, key := range slices.Sorted(maps.Keys(services)) {
			d.service(key, services[key], counts)
		}
	}
	for _, b := range w.Brakes {
		d.brake(b)
	}
}

// node derives a node's event, and reports whether there is one.
func (d *deriver) node(at ref, before *earlier) bool {
	now := subjectIn(d.now, at)
	e, changed := d.compare(before.subject(at, now), now)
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

func (d *deriver) instance(at ref, before *earlier, services map[string]serviceChange) {
	now := subjectIn(d.now, at)
	was := before.subject(at, now)
	steps := [][2]subject{{was, now}}
	if was.node != nil && now.node != nil && !catalog.EqualFold(was.instance.Name, now.instance.Name) {
		steps = [][2]subject{{was, {}}, {{}, now}} // its ID has moved to another service
	}
	for _, step := range steps {
		was, now := step[0], step[1]
		e, changed := d.compare(was, now)
		if !changed {
			continue
		}
		i := cmp.Or(now.instance, was.instance)
		e.Kind, e.Service, e.Name = api.HistoryInstance, i.Name, i.ID
		e.Kept = now.node != nil && failed(d.now.Transition(i.Node, i.ID)) && braked(d.now, i.Name)
		wasIn, isIn := was.healthy() || was.node != nil && before.kept(was.instance), now.healthy() || e.Kept
		switch {
		case now.node == nil && d.now.Node(at.node) == nil:
			e.Detail = "with its node"
		case was.node == nil || now.node == nil:
		case wasIn && !isIn:
			e.Action = api.ActionLeftDNS
		case !wasIn && isIn:
			e.Action = api.ActionEnteredDNS
		case e.Action == api.ActionFailed:
			e.Detail += "; the brake keeps it in DNS"
		}
		d.add(e)
		if was.healthy() != now.healthy() {
			key, by := catalog.Fold(i.Name), 1
			if was.healthy() {
				by = -1
			}
			services[key] = serviceChange{i.Name, services[key].healthy + by}
		}
	}
}

func failed(t *catalog.HealthTransition) bool { return t != nil && t.Failed }

func holds(b *catalog.Brake) bool { return b != nil && !b.Lifted }

// kept reports whether a brake kept an instance in DNS.
func (b *earlier) kept(i *catalog.Instance) bool {
	if i.Guard == nil {
		return false
	}
	failure, written := b.transitions[refTo(i.Node, i.ID)]
	if !written {
		failure = b.now.Transition(i.Node, i.ID)
	}
	return failed(failure) && b.braked(i.Name)
}

func (b *earlier) braked(service string) bool {
	for _, w := range b.brakes {
		if catalog.EqualFold(w.Row().Service, service) {
			return holds(w.Old)
		}
	}
	return braked(b.now, service)
}

func braked(s *state.Snapshot, service string) bool {
	brake, _ := s.WatchBrake(service)
	return holds(brake)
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
	edits := describeChecks(was, now)
	switch {
	case !samePlace(from.Registration, is.Registration):
		edits = join("now "+describePlace(is.Registration), edits)
	case now.instance != nil && !now.instance.SameAs(was.instance):
		from.Registration, edits = nil, join("new settings", edits)
	default:
		from.Registration = nil
	}
	if !sameHealth(was, now) {
		e.Detail = describeHealth(was, now)
	} else if edits == "" {
		return e, false
	}
	switch {
	case was.healthy() && !now.healthy():
		e.Action = api.ActionFailed
	case !was.healthy() && now.healthy():
		e.Action = api.ActionRecovered
	}
	e.Detail = join(e.Detail, edits)
	// Nobody is the author of a result that an agent reports.
	if by := d.by(); by != nil && (by.Address != "" || edits != "" || from.Status == maintenance || is.Status == maintenance) {
		e.By = by
	}
	return e, true
}

const maintenance = string(catalog.Maintenance)

// describeHealth gives the reason for a change of health.
func describeHealth(was, now subject) string {
	cause := was.cause()
	switch {
	case catalog.Worst(was.checks) == catalog.Maintenance && catalog.Worst(now.checks) != catalog.Maintenance:
		return join("maintenance ended", describeCheck(now.cause()))
	case now.cause() != nil:
		return describeCheck(now.cause())
	case !slices.ContainsFunc(now.checks, func(c *catalog.Check) bool { return c.ID == cause.ID }):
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
			if c.ServiceID == owner && !c.IsMaintenance() && c.ID != catalog.SerfHealth {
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

// service derives the start and the end of an outage.
func (d *deriver) service(key string, change serviceChange, counts healthyCounts) {
	if change.healthy == 0 {
		return
	}
	healthy, known := counts[key]
	healthy += change.healthy
	if !known {
		healthy = 0
		for _, e := range d.now.Entries(key) {
			if e.Status().Healthy() {
				healthy++
			}
		}
	}
	counts[key] = healthy
	e := api.HistoryEvent{Kind: api.HistoryService, Service: change.name}
	switch healthy {
	case 0:
		delete(counts, key)
		e.Action, e.Detail = api.ActionOutage, describeOutage(d.now.InstancesOf(key))
		d.add(e)
	case change.healthy:
		e.Action = api.ActionRecovered
		d.add(e)
	}
}

func describeOutage(instances []*catalog.Instance) string {
	switch {
	case len(instances) == 0:
		return "none is registered"
	case slices.ContainsFunc(instances, answersWhenAllCritical):
		return "when_all_critical keeps critical instances in DNS"
	}
	return ""
}

func answersWhenAllCritical(i *catalog.Instance) bool {
	return i.Guard != nil && cmp.Or(i.Guard.WhenAllCritical, catalog.AnswerNone) != catalog.AnswerNone
}

func (d *deriver) brake(w state.Write[catalog.Brake]) {
	e := api.HistoryEvent{Kind: api.HistoryBrake, Service: w.Row().Service}
	switch was, is := holds(w.Old), holds(w.New); {
	case was == is:
		return
	case is:
		e.Action, e.Detail = api.ActionEngaged, fmt.Sprintf("%d of %d instances failed, and stay in DNS", w.New.Failed, w.New.Of)
	case w.New != nil:
		e.Action, e.By = api.ActionLifted, d.by()
	default:
		e.Action = api.ActionReleased
	}
	d.add(e)
	for _, i := range d.now.InstancesOf(e.Service) {
		if failure := d.now.Transition(i.Node, i.ID); !failed(failure) || failure.Index == d.now.Index {
			continue // the brake does not hold it, or it has its own event
		}
		is := subjectIn(d.now, refTo(i.Node, i.ID)).state()
		is.Registration = nil
		moved := api.HistoryEvent{Kind: api.HistoryInstance, Action: api.ActionLeftDNS, Service: i.Name, Node: i.Node, Name: i.ID, Status: is.Status, Was: &is, Kept: holds(w.New)}
		if moved.Detail = "the brake is " + string(e.Action) + "; " + is.Why; moved.Kept {
			moved.Action = api.ActionEnteredDNS
		}
		d.add(moved)
	}
}
