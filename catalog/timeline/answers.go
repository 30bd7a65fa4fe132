package timeline

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
)

// onlyPassingKey names the event of the one setting that verdicts depend on.
const onlyPassingKey = "dns_config.only_passing"

// census counts a service's instances by their health. It has few groups, however many instances there are.
type census []health.Group

// censuses holds the census of each service by folded name, once it was needed. Counting at each event would make a mass
// failure quadratic.
type censuses map[string]census

// tally builds a census. Every instance may have another priority, so it finds their groups by a map.
type tally struct {
	groups    census
	positions map[health.Instance]int
}

func newTally(from census) *tally {
	t := &tally{groups: slices.Clone(from), positions: map[health.Instance]int{}}
	for n, group := range from {
		t.positions[group.Instance] = n
	}
	return t
}

// add counts an instance n more times, if it is registered.
func (t *tally) add(s subject, n int) {
	if s.node == nil {
		return
	}

	is := s.health()
	if _, known := t.positions[is]; !known {
		t.positions[is] = len(t.groups)
		t.groups = append(t.groups, health.Group{Instance: is})
	}
	t.groups[t.positions[is]].Count += n
}

// census returns the groups that have instances. The tally must not be used afterwards.
func (t *tally) census() census {
	return slices.DeleteFunc(t.groups, func(group health.Group) bool { return group.Count == 0 })
}

// hasHealthy reports whether an instance is in the answers without the help of a guard.
func (c census) hasHealthy(s health.Service) bool {
	return slices.ContainsFunc(c, func(k health.Group) bool { return s.Decide(k.Instance) == health.Healthy })
}

// serviceChange is how one log entry changed a service.
type serviceChange struct {
	name                string
	steps               []step
	brake               state.Write[catalog.Brake] // from before the entry to after it, if it was written
	wasCounts, isCounts census
	was, is             health.Service
}

// survey returns the services whose verdicts an entry may have changed, by folded name. It judges by the servers' settings.
func (d *deriver) survey(w *state.Writes, steps []step, known censuses) map[string]*serviceChange {
	services := map[string]*serviceChange{}
	of := func(name string) *serviceChange {
		key := catalog.Fold(name)
		if services[key] == nil {
			brake, _ := d.now.WatchBrake(name)
			services[key] = &serviceChange{name: name, brake: state.Write[catalog.Brake]{Old: brake, New: brake}}
		}
		return services[key]
	}
	for _, s := range steps {
		c := of(s.instance().Name)
		c.steps = append(c.steps, s)
	}
	for _, b := range slices.Backward(w.Brakes) { // the first write wins
		of(rowOf(b).Service).brake.Old = b.Old
	}
	was, is := health.Settings{OnlyPassing: w.Zone.Old.OnlyPassing()}, health.Settings{OnlyPassing: w.Zone.New.OnlyPassing()}
	if was != is {
		for i := range d.now.Instances {
			of(i.Name)
		}
	}
	for key, c := range services {
		c.count(d.hosts, known[key])
		c.was, c.is = health.Survey(c.wasCounts, c.brake.Old.Holds(), was), health.Survey(c.isCounts, c.brake.New.Holds(), is)
		if len(c.isCounts) == 0 {
			delete(known, key)
		} else {
			known[strings.Clone(key)] = c.isCounts // the name points into a row
		}
	}
	return services
}

// count sets the census before and after the entry. before is nil if it is not known.
func (c *serviceChange) count(now *hosts, before census) {
	moved := func(from census, sign int) census {
		to := newTally(from)
		for _, s := range c.steps {
			to.add(s.now, sign)
			to.add(s.was, -sign)
		}
		return to.census()
	}
	if before != nil {
		c.wasCounts, c.isCounts = before, moved(before, 1)
		return
	}

	all := newTally(nil)
	for _, i := range now.rows.InstancesOf(c.name) {
		all.add(now.subjectOf(i), 1)
	}
	c.isCounts = all.census()
	c.wasCounts = moved(c.isCounts, -1)
}

// answers derives the events of instances, outages and brakes.
func (d *deriver) answers(steps []step, services map[string]*serviceChange, brakes []state.Write[catalog.Brake]) {
	for _, s := range steps {
		d.instance(s, services[catalog.Fold(s.instance().Name)])
	}
	keys := slices.Sorted(maps.Keys(services))
	for _, key := range keys {
		d.outage(services[key])
	}
	for _, b := range brakes {
		d.brake(b)
	}
	for _, key := range keys {
		d.bystanders(services[key])
	}
}

// instance derives an instance's event, if its rows or its verdict have changed.
func (d *deriver) instance(s step, c *serviceChange) {
	e, changed := d.compare(s.was, s.now)
	var was, is health.Verdict
	if s.was.node != nil {
		was = c.was.Decide(s.was.health())
	}
	if s.now.node != nil {
		is = c.is.Decide(s.now.health())
	}
	switch {
	case !changed && was == is:
		return
	case !changed:
		e.Detail = join(c.describeMove(was, is), e.Was.Why)
	case is == "" && d.now.Node(s.was.node.Name) == nil:
		e.Detail = "with its node"
	case is == health.NotPassing && was != is:
		e.Detail = join(e.Detail, "only_passing is set")
	case is == health.ByBrake && e.Action == api.ActionFailed:
		e.Detail = join(e.Detail, "the brake keeps it in DNS")
	case is.Kept() && e.Action == api.ActionFailed:
		e.Detail = join(e.Detail, "when_all_critical keeps it in DNS")
	}
	switch {
	case was == "" || is == "":
	case was.In() && !is.In():
		e.Action = api.ActionLeftDNS
	case !was.In() && is.In():
		e.Action = api.ActionEnteredDNS
	}
	if tag := d.forcedTag(s); tag != "" {
		e.Detail = join(e.Detail, fmt.Sprintf("got the tag %q by force-primary", tag))
		e.By = d.by()
	}
	e.Kind, e.Service, e.Name, e.Kept = api.HistoryInstance, s.instance().Name, s.instance().ID, is.Kept()
	d.add(e)
}

// forcedTag returns the tag that the entry has given to an instance by force, or "".
func (d *deriver) forcedTag(s step) string {
	i := s.instance()
	for _, part := range command.Parts(d.command) {
		forced, is := part.(*command.ForcePrimary)
		if is && forced.ID == i.ID && catalog.EqualFold(forced.Node, i.Node) {
			return forced.Tag
		}
	}
	return ""
}

// bystanders derives the events of the instances whose verdict has changed, although the entry did not write their rows.
func (d *deriver) bystanders(c *serviceChange) {
	moves := func(k health.Group) bool { return c.was.Decide(k.Instance) != c.is.Decide(k.Instance) }
	if !slices.ContainsFunc(c.isCounts, moves) {
		return
	}
	written := make(map[ref]bool, len(c.steps))
	for _, s := range c.steps {
		written[refTo(s.instance().Node, s.instance().ID)] = true
	}
	for _, i := range d.now.InstancesOf(c.name) {
		if s := d.hosts.subjectOf(i); !written[refTo(i.Node, i.ID)] && moves(health.Group{Instance: s.health()}) {
			d.instance(step{s, s}, c)
		}
	}
}

// describeMove says what changed the verdict of an instance whose own health is the same.
func (c *serviceChange) describeMove(was, is health.Verdict) string {
	switch {
	case was == health.NotPassing || is == health.NotPassing:
		return fmt.Sprintf("only_passing is now %t", c.is.OnlyPassing)
	case (was == health.ByBrake || is == health.ByBrake) && c.brake.Old.Holds() != c.brake.New.Holds():
		return "the brake is " + string(brakeAction(c.brake))
	case was == health.NotReporting:
		return "too few other instances report"
	case was == health.Overdue && is.In():
		return "slow or flaky, but too few other instances can take over"
	case is == health.Critical:
		return "another instance is healthy"
	}
	return is.Describe()
}

// outage derives the start and the end of a time without a healthy instance.
func (d *deriver) outage(c *serviceChange) {
	e := api.HistoryEvent{Kind: api.HistoryService, Service: c.name}
	switch was, is := c.wasCounts.hasHealthy(c.was), c.isCounts.hasHealthy(c.is); {
	case was == is:
		return
	case is:
		e.Action = api.ActionRecovered
	default:
		e.Action, e.Detail = api.ActionOutage, c.describeOutage()
	}
	d.add(e)
}

func (c *serviceChange) describeOutage() string {
	has := func(verdicts ...health.Verdict) bool {
		return slices.ContainsFunc(c.isCounts, func(k health.Group) bool { return slices.Contains(verdicts, c.is.Decide(k.Instance)) })
	}
	switch {
	case len(c.isCounts) == 0:
		return "none is registered"
	case has(health.LastPassing, health.AllCritical):
		return "when_all_critical keeps critical instances in DNS"
	case has(health.NotPassing):
		return "only_passing leaves out those in warning"
	}
	return ""
}

func (d *deriver) brake(w state.Write[catalog.Brake]) {
	if w.Old.Holds() == w.New.Holds() {
		return
	}
	e := api.HistoryEvent{Kind: api.HistoryBrake, Action: brakeAction(w), Service: rowOf(w).Service}
	switch e.Action {
	case api.ActionEngaged:
		e.Detail = fmt.Sprintf("%d of %d instances failed, and stay in DNS", w.New.Failed, w.New.Of)
	case api.ActionLifted:
		e.By = d.by()
	}
	d.add(e)
}

func brakeAction(w state.Write[catalog.Brake]) api.HistoryAction {
	switch {
	case w.New.Holds():
		return api.ActionEngaged
	case w.New != nil:
		return api.ActionLifted
	}
	return api.ActionReleased
}
