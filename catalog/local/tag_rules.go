package local

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// The check of a tag rule is stored, probed and resumed like any other. But it is no part of its instance's health, and
// has no row in the catalog: its result travels in the instance's row, as [catalog.TagRule.Failing].

// roleState tells a promotion from a restart. An instance is promoted if it has denied the role, and has run ever since.
// A former primary that restarts goes from no reply to passing. The state is not saved, so an agent that restarts has seen
// no promotion either.
type roleState struct {
	denied   time.Time // when the instance last denied the role; zero if it has been silent or had the role since
	promoted bool      // the check passes, and began to by a promotion
}

// after returns the state after a result. ran says that the instance has been healthy since the denial. That is needed
// because a script fails in the same way for a replica and for a dead instance.
func (r roleState) after(res health.Result, ran bool) roleState {
	switch {
	case res.Status == catalog.Passing:
		return roleState{promoted: r.promoted || !r.denied.IsZero() && ran}
	case res.Reply == "":
		return roleState{}
	case res.Reply == catalog.Passing: // the check needs more successes in a row
		return roleState{denied: r.denied}
	}
	return roleState{denied: res.Seen}
}

// healthySince reports whether none of an instance's own checks has been critical since a time. Maintenance does not
// count. The caller holds mu.
func (s *Store) healthySince(serviceID string, since time.Time) bool {
	recovered := func(t catalog.Transition) bool { return t.From == catalog.Critical && t.At.After(since) }
	for _, c := range s.checksOf(serviceID) {
		if !c.IsMaintenance() && (c.Status == catalog.Critical || slices.ContainsFunc(s.states[c.ID].transitions, recovered)) {
			return false
		}
	}
	return true
}

// keepTagRules gives a definition the rules of the registered service, if [catalog.ServiceDefinition.KeepsTagRules] says
// so. It reports whether it did. Their checks then stay as they are, with their origin.
func (e *edit) keepTagRules(def *catalog.ServiceDefinition, replaceChecks bool) bool {
	old := e.service(def.ID)
	if old == nil {
		return false
	}
	row := old.def.Instance()
	if !def.KeepsTagRules(row, replaceChecks) {
		return false
	}
	def.TagRules = old.def.TagRules
	def.Tags = slices.DeleteFunc(slices.Clone(def.Tags), row.HasTagRule)
	return true
}

// applyTagChecks copies the results of an instance's tag checks into its row. A missing check fails. The caller holds mu.
func (s *Store) applyTagChecks(serviceID string) {
	old := s.instances[serviceID]
	if old == nil || len(old.TagRules) == 0 {
		return
	}
	i := *old
	i.TagRules = slices.Clone(old.TagRules)
	for n, def := range s.table.services[serviceID].def.TagRules {
		st := s.states[catalog.TagCheckID(serviceID, def.Tag)]
		i.TagRules[n].Failing = def.Check != nil && (st == nil || st.row.ServiceID != serviceID || st.row.Status != catalog.Passing)
		i.TagRules[n].Promoted = st != nil && st.role.promoted
	}
	if !slices.Equal(i.TagRules, old.TagRules) {
		s.instances[serviceID] = &i
		s.markInstance(serviceID)
	}
}

// TagChecks returns the checks of tag rules with their latest results, sorted by ID.
func (s *Store) TagChecks() []*catalog.Check { return s.checksWhere(catalog.IsTagCheck) }

// TagChecks implements httpapi.Registrations.
func (r *Registrar) TagChecks() []*catalog.Check { return r.store.TagChecks() }

func (s *Store) requireTagRules() error {
	if s.cfg.RequireTagRules == nil {
		return nil
	}
	return s.cfg.RequireTagRules()
}

// warnOfDroppedRules logs once that the servers drop the tag rules of a step.
func (y *Syncer) warnOfDroppedRules(steps []step) {
	for _, s := range steps {
		if i := s.writes.instances[s.service]; i == nil || len(i.TagRules) == 0 || y.warnedOfRules {
			continue
		}
		if err := y.cfg.Store.requireTagRules(); err != nil {
			y.warnedOfRules = true
			y.cfg.Logger.Warn("service is registered without the tags of its rules", "service", s.service, "error", err)
		}
	}
}

// losesTag reports whether a check fails whose tag the catalog's instance has. have may be nil.
func losesTag(want, have *catalog.Instance) bool {
	return have != nil && slices.ContainsFunc(want.TagRules, func(r catalog.TagRule) bool { return r.Failing && have.HasTag(r.Tag) })
}

// tagFallback returns the step that the node's token writes when the registration of an instance is refused: the results
// for the rules that the catalog has. A rule that is no longer wanted fails. want may be nil.
func (d *planner) tagFallback(want *catalog.Instance) []step {
	if want == nil || d.have.instances[want.ID] == nil {
		return nil
	}
	have := d.have.instances[want.ID]
	row := *have
	row.TagRules = slices.Clone(have.TagRules)
	for n, r := range row.TagRules {
		now := want.TagRule(r.Tag)
		row.TagRules[n].Failing = now.Failing || now.Tag == "" || now.Lock != r.Lock
		if r.Failing && !row.TagRules[n].Failing {
			row.TagRules[n].Promoted = now.Promoted
		}
	}
	if len(row.TagRules) == 0 || slices.Equal(row.TagRules, have.TagRules) && !d.mustRewriteInstance(have) {
		return nil
	}
	w := newRows()
	w.instances[row.ID] = &row
	return []step{{
		rank: rankFailure, key: row.ID, service: row.ID, secret: d.secrets.service(""), writes: w, isFallback: true,
		command: &command.Register{Node: d.node, SkipNodeUpdate: true, Instance: &row},
	}}
}
