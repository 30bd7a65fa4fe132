package local

import (
	"slices"

	"muster/catalog"
	"muster/catalog/command"
)

// The check of a tag rule is stored, probed and resumed like any other. But it is no part of its instance's health, and
// has no row in the catalog: its result travels in the instance's row, as [catalog.TagRule.Failing].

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
