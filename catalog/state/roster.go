package state

import (
	"iter"
	"sync"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/internal/packed"
	"muster/catalog/tags"
)

// A roster has the instances that take part in some roles of one service. Each instance may bring 16 roles of its own, so
// reading the service once for each role would take quadratic time. A roster reads it once for all of them.
//
// It stays valid while tags are granted and epochs are marked, if those writes go through [tx.putContender]. They change
// neither who takes part in a role, nor the health of any instance.
type roster struct {
	rows    *tables
	byTag   map[string][]*contender // by folded tag, sorted by node and ID
	byPlace map[RowRef]*contender
	survey  func() health.Service // decides whether a guard keeps an instance
}

// contender is an instance in a [roster], with the checks that decide its health.
type contender struct {
	instance *catalog.Instance
	checks   []*catalog.Check
}

// rosters yields each of some roles once, in their order, with a roster that covers it. It sorts the roles in place.
func (t *tables) rosters(roles []tags.Role) iter.Seq2[tags.Role, *roster] {
	return func(yield func(tags.Role, *roster) bool) {
		for rest := tags.Distinct(roles); len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].Service == rest[0].Service {
				n++
			}

			r := t.rosterOf(rest[:n]...)
			for _, role := range rest[:n] {
				if !yield(role, r) {
					return
				}
			}
			rest = rest[n:]
		}
	}
}

// rosterOf returns the roster for one or more roles of the same service.
func (t *tables) rosterOf(roles ...tags.Role) *roster {
	service := roles[0].Service
	r := &roster{rows: t, byTag: map[string][]*contender{}, byPlace: map[RowRef]*contender{}}
	r.survey = sync.OnceValue(func() health.Service { return t.surveyGuards(service) })
	for _, role := range roles {
		r.byTag[catalog.Fold(role.Tag)] = nil
	}

	for row := range t.instances.packed.rows(instancesByService, instancesOf(service)) {
		r.add(row)
	}
	return r
}

// add lists an instance under each of the roster's tags that it contends for, or whose epoch it follows.
func (r *roster) add(row *instanceRow) {
	var c *contender
	for _, rule := range packed.TagRulesOf(row) {
		if !contends(rule) && !rule.SinglePrimary {
			continue
		}

		tag := catalog.Fold(rule.Tag)
		listed, wanted := r.byTag[tag]
		if !wanted {
			continue
		}
		if len(listed) > 0 && listed[len(listed)-1] == c { // a raw command may have two rules for a tag
			continue
		}

		if c == nil {
			i := packed.UnpackInstance(row)
			c = &contender{instance: i, checks: r.rows.checksFor(i)}
			r.byPlace[placeOf(i.Node, i.ID)] = c
		}
		r.byTag[tag] = append(listed, c)
	}
}

// contest collects the claims to a role.
func (r *roster) contest(role tags.Role) tags.Contest {
	contest := tags.Contest{Role: role}
	for _, c := range r.byTag[catalog.Fold(role.Tag)] {
		i := c.instance
		if !contends(i.TagRule(role.Tag)) {
			continue
		}

		claimant := tags.NewClaimant(i, role.Tag, c.checks)
		if claimant.Holds() {
			contest.Holder = claimant
			continue
		}

		if i.Guard != nil && claimant.Status == catalog.Critical {
			is := health.Of(i, c.checks, r.rows.transition(i.Node, i.ID))
			claimant.Kept = r.survey().Decide(is).Kept()
		}
		contest.Rivals = append(contest.Rivals, claimant)
	}
	return contest
}

// followEpoch records which instances are behind the holder of a role; see [tags.InEpoch].
func (t *tx) followEpoch(r *roster, role tags.Role) {
	var members []*tags.Claimant
	for _, c := range r.byTag[catalog.Fold(role.Tag)] {
		if c.instance.TagRule(role.Tag).SinglePrimary {
			members = append(members, tags.NewClaimant(c.instance, role.Tag, c.checks))
		}
	}
	if len(members) == 0 {
		return
	}

	holder := r.contest(role).Holder
	for _, c := range append(members, holder) {
		if c != nil {
			c.NodeID = t.node(c.Instance.Node).ID
		}
	}

	for _, i := range tags.InEpoch(members, holder) {
		t.putContender(r, i)
	}
}

// putContender writes an instance of a roster. The roster then reads it again with its checks, because those repeat its
// tags and may have new indexes.
func (t *tx) putContender(r *roster, i *catalog.Instance) {
	t.putAndSendInstance(i)

	stored := t.instance(i.Node, i.ID)
	*r.byPlace[placeOf(i.Node, i.ID)] = contender{instance: stored, checks: t.checksFor(stored)}
}
