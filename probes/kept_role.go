package probes

import (
	"cmp"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/state"
)

// Operators fence a primary by refusing logins, or give up on a full one, and promote a replica. If the name stayed,
// writes would go to the old primary, and be lost. So a primary that turns its probe away keeps its role only while its
// agent can see that no replica has taken over.
//
// Not every claim is a takeover. A former primary may boot while the new one is full of returning callers. It lacks the
// newest writes, and must not get the name back.

// maxBlindTime is how old the agent's catalog may be while it keeps a role. An election takes less.
const maxBlindTime = 5 * time.Second

// server identifies the database behind an instance. Several agents may register one that has no agent.
type server struct {
	host string
	port int
}

func serverOf(i *catalog.Instance) server { return server{cmp.Or(i.Address, i.Node), i.Port} }

// whyRoleYields returns why a check that is turned away must give up its role, or "".
func (c *check) whyRoleYields() string {
	cfg := &c.runner.cfg
	snap := cfg.State.Snapshot()
	own := snap.Instance(cfg.Node, c.def.ServiceID)
	if own == nil {
		return "the catalog lacks the instance"
	}

	rule := ruleOf(own, c.def.ID)
	if !rule.Exclusive && c.def.Database().Role != catalog.RolePrimary {
		return "" // many instances have such a role
	}

	if !c.isTurnedAway() { // this probe is the first in a row
		c.replicas = replicasOf(snap, own.Name, rule.Tag)
	}

	switch {
	case cfg.StateAge != nil && cfg.StateAge() >= maxBlindTime:
		return "the agent hears from no leader, and would not see a promotion"
	case catalog.IsTagCheck(c.def.ID) && !own.HasTag(rule.Tag): // its old claim could win the tag later
		return "the instance does not have the tag"
	case c.hasSuccessor(snap, own, rule):
		return "another instance has taken the role"
	}
	return ""
}

// ruleOf returns the tag rule of a check. It is zero for a health check.
func ruleOf(i *catalog.Instance, checkID string) catalog.TagRule {
	for _, rule := range i.TagRules {
		if catalog.TagCheckID(i.ID, rule.Tag) == checkID {
			return rule
		}
	}
	return catalog.TagRule{}
}

// replicasOf returns the instances of a service that run, and deny the role of a tag. A former primary that refuses its
// check's login is not among them, although its health check may still pass.
func replicasOf(snap *state.Snapshot, service, tag string) map[server]bool {
	replicas := map[server]bool{}
	for _, e := range snap.Entries(service) {
		if e.Instance.TagRule(tag).Denies() && passesItsChecks(e) {
			replicas[serverOf(e.Instance)] = true
		}
	}
	return replicas
}

// passesItsChecks leaves out maintenance, which says neither whether a database runs, nor what role it has.
func passesItsChecks(e catalog.Entry) bool {
	return !slices.ContainsFunc(e.Checks, func(c *catalog.Check) bool { return !c.Status.Healthy() && !c.IsMaintenance() })
}

// hasSuccessor reports whether another instance has taken the role of own.
func (c *check) hasSuccessor(snap *state.Snapshot, own *catalog.Instance, rule catalog.TagRule) bool {
	held := cmp.Or(rule.HeldIndex, rule.ClaimIndex)

	return slices.ContainsFunc(snap.Entries(own.Name), func(e catalog.Entry) bool {
		other := serverOf(e.Instance)
		claim := e.Instance.TagRule(rule.Tag)

		switch {
		case other == serverOf(own):
			return false
		case rule.Tag == "": // the service's health check asks for the primary
			return passesItsChecks(e)
		case c.replicas[other]: // this also finds a promotion by a restart, and one that its own agent has missed
			return claim.ClaimIndex != 0
		}
		return claim.Promoted && claim.ClaimIndex > held
	})
}
