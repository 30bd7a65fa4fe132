package local

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// rows are this node's instances and checks by id: as the store wants them, or
// as the catalog has them.
type rows struct {
	instances map[string]*catalog.Instance
	checks    map[string]*catalog.Check
}

func newRows() rows {
	return rows{instances: map[string]*catalog.Instance{}, checks: map[string]*catalog.Check{}}
}

// rowsOn returns what the catalog has on a node, without what the leader owns there. A check
// that others observe too has the verdict that this node gave, not that of all.
func rowsOn(snap *state.Snapshot, node string) rows {
	r := newRows()
	for _, i := range snap.InstancesOn(node) {
		if i.ID != catalog.ServersService {
			r.instances[i.ID] = i
		}
	}
	for _, c := range snap.ChecksOn(node) {
		if c.ID != catalog.SerfHealth && c.ServiceID != catalog.ServersService {
			r.checks[c.ID] = snap.AsSeenBy(node, c)
		}
	}
	return r
}

// rank orders commands within a pass: who must not be asked any more comes
// first, good news last.
type rank int

const (
	rankFailure rank = iota
	rankRemoval
	rankRegistration
	rankRecovery
)

// step is one command of a plan.
type step struct {
	rank    rank
	key     string // makes the order of steps of one rank the same every time
	command command.Command
	secret  string    // to write it with
	writes  rows      // the rows as they will be; nil rows are removed
	later   bool      // behind the instance that its checks belong to
	turned  time.Time // for a check that turns critical: when that was seen
	service string    // the ID of the instance that the rows belong to; empty: the node
	// fallback is sent if ACLs refuse this step.
	fallback   []step
	isFallback bool
}

// plan is what stands between the store and the catalog.
type plan struct {
	steps []step
	// held: some outputs differ and were left alone.
	held bool
}

// demand is all that a plan is made of.
type demand struct {
	node catalog.Node
	want rows
	seen map[string]time.Time // by check id: when its status was seen
	have rows
	// snapshot is the source of have. It has the status that the observers of a check decided.
	snapshot *state.Snapshot
	// doubt names rows of which the catalog's copy proves nothing, because a
	// command that wrote them is not known to be in it. They are written again.
	doubt  rows
	all    bool // doubt everything
	checks bool // doubt every check
	// outputs: also send checks of which nothing but the output changed.
	outputs bool
	// told are the tags, by service id, that the owner last wished for and the
	// catalog was told. A new wish overrides what others made of the tags meanwhile.
	told    map[string][]string
	secrets *secrets
	refused refusedRows // are written again, too
	// done are rows that need no step, whatever speaks for one.
	done rows
}

// plan compares what is wanted with what there is.
func (d *demand) plan() plan {
	var p plan
	registers := d.instanceSteps()
	d.checkSteps(&p, registers)
	d.removalSteps(&p)
	for of, r := range registers {
		w := newRows()
		if r.Instance != nil {
			w.instances[r.Instance.ID] = r.Instance
		}
		rank := rankRegistration
		for _, c := range r.Checks {
			w.checks[c.ID] = c
			if have := d.have.checks[c.ID]; have != nil && worse(c.Status, have.Status) {
				rank = rankFailure // a verdict in doubt comes again as this
			}
		}
		slices.SortFunc(r.Checks, func(a, b *catalog.Check) int { return cmp.Compare(a.ID, b.ID) })
		p.steps = append(p.steps, step{
			rank: rank, key: of.service, service: of.service, secret: of.secret, command: r, writes: w, later: r.Instance == nil,
			fallback: d.healthFallback(of, r),
		})
	}
	p.steps = slices.DeleteFunc(p.steps, func(s step) bool { return d.done.cover(s.writes) })
	slices.SortFunc(p.steps, func(a, b step) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.key, b.key), compareBool(a.later, b.later), cmp.Compare(a.secret, b.secret))
	})
	return p
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// registrant is a service, "" for the node, and the token to register it or some of its checks with. A check with a token of its own
// must not get what that of its service allows.
type registrant struct{ service, secret string }

// instanceSteps returns the registrations needed.
func (d *demand) instanceSteps() map[registrant]*command.Register {
	out := map[registrant]*command.Register{}
	for id, want := range d.want.instances {
		have := d.have.instances[id]
		if have != nil && want.EnableTagOverride && !d.retagged(want) {
			kept := *want
			kept.Tags = have.Tags
			want = &kept
		}
		_, doubtful := d.doubt.instances[id]
		if have == nil || doubtful || d.all || d.refused.has(rowKey{instance: id}) || !sameInstance(want, have) {
			d.register(out, registrant{id, d.secrets.service(id)}).Instance = want
		}
	}
	return out
}

// retagged reports whether the owner of an instance changed its tags since the catalog was told.
func (d *demand) retagged(want *catalog.Instance) bool {
	told, known := d.told[want.ID]
	return known && !slices.Equal(told, want.Tags)
}

// tell returns the owners' wishes of which the catalog's copy shows that it was told.
func (d *demand) tell() map[string][]string {
	out := map[string][]string{}
	for id, want := range d.want.instances {
		have := d.have.instances[id]
		switch {
		case !d.retagged(want), have != nil && slices.Equal(have.Tags, want.Tags):
			out[id] = want.Tags
		default:
			out[id] = d.told[id]
		}
	}
	return out
}

// overridden returns the tags that the catalog has of services whose tags others may change.
func (d *demand) overridden() map[string][]string {
	out := map[string][]string{}
	for id, want := range d.want.instances {
		if have := d.have.instances[id]; want.EnableTagOverride && have != nil {
			out[id] = have.Tags
		}
	}
	return out
}

// checkSteps adds verdicts to the plan, and checks that differ in more to the registrations.
func (d *demand) checkSteps(p *plan, registers map[registrant]*command.Register) {
	for id, want := range d.want.checks {
		have := d.have.checks[id]
		switch {
		case have == nil || d.doubts(id) || d.refused.has(rowKey{check: id}) || !sameDefinition(want, have):
			r := d.register(registers, registrant{want.ServiceID, d.secrets.check(want)})
			r.Checks = append(r.Checks, d.registered(want))
			r.Own = r.Own || want.Definition != nil
		case want.Status != have.Status, want.Output != have.Output && d.outputs:
			p.steps = append(p.steps, d.verdict(want).withToken(d.secrets.service("")))
		case want.Output != have.Output:
			p.held = true
		}
	}
}

// registered returns a check as it is sent in a registration. When the definition of a check with observers changes, the catalog
// resets the check to that definition's initial status. So an edited definition names the current status as its initial one.
func (d *demand) registered(want *catalog.Check) *catalog.Check {
	have := d.have.checks[want.ID]
	if want.Definition == nil || have == nil || have.ServiceID != want.ServiceID {
		return want
	}
	row, def := *want, *want.Definition
	row.Definition = &def
	// The servers may have a definition that was sent after the copy's.
	if sent := d.doubt.checks[want.ID]; sameProbe(want, have) && (sent == nil || sameProbe(want, sent)) {
		def.Status = have.Definition.Status
	} else {
		def.Status = d.snapshot.Check(d.node.Name, want.ID).Status
	}
	return &row
}

// doubts reports whether the catalog's copy proves nothing about a check.
func (d *demand) doubts(checkID string) bool {
	_, doubtful := d.doubt.checks[checkID]
	return doubtful || d.all || d.checks
}

// verdict returns the step that writes the result of a check that the catalog has.
func (d *demand) verdict(c *catalog.Check) step {
	w := newRows()
	w.checks[c.ID] = c
	s := step{rank: rankRecovery, key: c.ID, service: c.ServiceID, secret: d.secrets.check(c), writes: w, command: &command.SetStatus{
		Node: d.node.Name, CheckID: c.ID, Status: c.Status, Output: c.Output,
	}}
	if c.Definition != nil {
		s.command = &command.Observe{Node: d.node.Name, CheckID: c.ID, Observer: d.node.Name, Status: c.Status, Output: c.Output}
	}
	if before := d.have.checks[c.ID].Status; worse(c.Status, before) {
		s.rank = rankFailure
		if c.Status == catalog.Critical {
			s.turned = d.seen[c.ID]
		}
	}
	return s
}

// register returns the registration of a service, or with "" of the node, to add rows to.
func (d *demand) register(m map[registrant]*command.Register, of registrant) *command.Register {
	r := m[of]
	if r == nil {
		// The whole node goes along: should its row have vanished, this brings it back.
		r = &command.Register{Node: d.node, SkipNodeUpdate: true}
		m[of] = r
	}
	return r
}

// removalSteps removes what nobody wants. An instance takes its checks with it.
func (d *demand) removalSteps(p *plan) {
	for id := range union(d.have.instances, d.doubt.instances) {
		if d.want.instances[id] == nil {
			p.steps = append(p.steps, d.removeInstance(id))
		}
	}
	for id := range union(d.have.checks, d.doubt.checks) {
		if d.want.checks[id] != nil {
			continue
		}
		if c := d.have.checks[id]; c != nil && d.have.instances[c.ServiceID] != nil && d.want.instances[c.ServiceID] == nil {
			continue
		}
		p.steps = append(p.steps, d.removeCheck(id))
	}
}

// removeInstance needs only the node's token.
func (d *demand) removeInstance(id string) step {
	w := newRows()
	w.instances[id] = nil
	return step{
		rank: rankRemoval, key: id, service: id, secret: d.secrets.service(""), writes: w,
		command: &command.Deregister{Node: d.node.Name, ServiceID: id},
	}
}

// removeCheck needs permission on the check's owner. It tries the check's token, then the owner's, then the node's.
func (d *demand) removeCheck(id string) step {
	c := cmp.Or(d.have.checks[id], &catalog.Check{ID: id})
	w := newRows()
	w.checks[id] = nil
	s := step{
		rank: rankRemoval, key: id, service: c.ServiceID, secret: d.secrets.check(c), writes: w,
		command: &command.Deregister{Node: d.node.Name, CheckID: id},
	}
	return s.withToken(d.secrets.service(c.ServiceID)).withToken(d.secrets.service(""))
}

// union returns the keys of both maps.
func union[T any](a, b map[string]T) map[string]struct{} {
	out := make(map[string]struct{}, len(a)+len(b))
	for _, m := range []map[string]T{a, b} {
		for id := range maps.Keys(m) {
			out[id] = struct{}{}
		}
	}
	return out
}
