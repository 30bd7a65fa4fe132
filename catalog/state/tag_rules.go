package state

import (
	"cmp"
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/internal/packed"
	"muster/catalog/tags"
)

// Servers turn tag rules into plain tags at the end of each log entry. Followers get the result as registrations, so
// they need no keys, and those of older releases have the same tags.

// withStoredClaims returns a registration as [tags.Registered] leaves it.
func (t *tx) withStoredClaims(cmd command.Command) command.Command {
	c, is := cmd.(*command.Register)
	if !is || c.Instance == nil || len(c.Instance.TagRules) == 0 || t.follower {
		return cmd
	}
	r := *c
	r.Instance = tags.Registered(c.Instance, t.instance(c.Node.Name, c.Instance.ID), t.index, t.level)
	return &r
}

// noteTagRules queues an instance that was written or removed for [tx.settleTags]. i may be nil.
func (t *tx) noteTagRules(i *catalog.Instance) {
	if i != nil && len(i.TagRules) > 0 && !t.follower {
		t.unsettled = append(t.unsettled, i)
	}
}

// noteTagRulesOn queues the instances of a node.
func (t *tx) noteTagRulesOn(node string) {
	if !t.follower && t.memo.firstTime(notingTagRules, node, "") {
		t.unsettled = slices.AppendSeq(t.unsettled, t.instances.rows(instancesWithTagRules, instancesOn(node)))
	}
}

// noteHealth queues the instances whose health a check is part of.
func (t *tx) noteHealth(c *catalog.Check) {
	if c.ServiceID == "" {
		t.noteTagRulesOn(c.Node)
		return
	}
	if t.follower {
		return
	}

	row := t.instances.packed.first(instancesWithTagRules, instanceOn(c.Node, c.ServiceID))
	if row != nil && t.memo.firstTime(notingTagRules, c.Node, c.ServiceID) {
		t.noteTagRules(packed.UnpackInstance(row))
	}
}

// noteLock queues the instances on the node of a session that has gained or lost a lock. The ID may be empty.
func (t *tx) noteLock(sessionID string) {
	if sessionID == "" {
		return
	}
	if s := t.session(sessionID); s != nil {
		t.noteTagRulesOn(s.Node)
	}
}

// settleTags updates the claims and the tags of the queued instances, and of those that claim the same exclusive tags.
func (t *tx) settleTags() {
	if len(t.unsettled) == 0 {
		return
	}
	var roles []tags.Role
	done := map[RowRef]bool{}
	for _, noted := range t.unsettled {
		roles = tags.AppendRoles(roles, noted.Name, noted.TagRules)
		if at := (RowRef{Node: noted.Node, ServiceID: noted.ID}); !done[at] {
			done[at] = true
			t.updateClaims(t.instance(noted.Node, noted.ID))
		}
	}
	t.followHolds() // claims decide who is held, and that decides who is eligible
	for role, r := range t.rosters(roles) {
		t.settleRole(r, role)
	}
	t.unsettled, t.reselect = nil, nil // with what the writes above have queued, which is settled
}

// updateClaims starts and ends an instance's claims. i may be nil.
func (t *tx) updateClaims(i *catalog.Instance) {
	if i == nil {
		return
	}
	if next, changed := tags.Settled(i, t.index, func(key string) bool { return t.holdsLock(i.Node, key) }); changed {
		t.putAndSendInstance(next)
	}
}

// holdsLock reports whether a session of a node holds a key.
func (t *tables) holdsLock(node, key string) bool {
	p := t.pair(key)
	if p == nil || p.Session == "" {
		return false
	}
	s := t.session(p.Session)
	return s != nil && catalog.EqualFold(s.Node, node)
}

// settleRole moves an exclusive tag if that needs no wait. It wakes the leader, which keeps the time of the other moves.
func (t *tx) settleRole(r *roster, role tags.Role) {
	t.followEpoch(r, role)

	contest := r.contest(role)
	if heir, wait := contest.Decide(t.level); wait == tags.AtOnce {
		t.grantWithin(r, contest, heir)
	}
	if len(contest.Rivals) > 0 || t.level >= catalog.LevelBreaks { // the leader also times a break without rivals
		t.notify(watchContests())
	}
}

func applyGrantTag(t *tx, c *command.GrantTag) (command.Result, error) {
	if err := command.RequireLevel(c, t.level); err != nil {
		return command.Result{}, err
	}
	contest := t.contest(tags.Role{Service: c.Service, Tag: c.Tag})
	heir, wait := contest.Decide(t.level)
	if heir == nil || heir.Rule.ClaimIndex != c.ClaimIndex || wait != tags.AtOnce && contest.Holder.FailedIndex != c.FailedIndex {
		return command.Result{}, nil
	}
	t.grant(contest, heir)
	return command.Result{OK: true}, nil
}

// grant gives the tag of a contest to an heir.
func (t *tx) grant(contest tags.Contest, heir *tags.Claimant) {
	t.grantWithin(t.rosterOf(contest.Role), contest, heir)
}

// grantWithin is grant for a caller that has the roster already.
func (t *tx) grantWithin(r *roster, contest tags.Contest, heir *tags.Claimant) {
	if contest.Holder != nil {
		t.putContender(r, tags.Replaced(contest.Holder.Instance, contest.Tag))
	}
	t.putContender(r, tags.Granted(heir.Instance, contest.Tag, t.index, t.level))
	t.followEpoch(r, contest.Role)
}

// contends reports whether a rule claims an exclusive tag, or is that of a holder whose claim is broken.
func contends(r catalog.TagRule) bool { return r.Exclusive && (r.ClaimIndex != 0 || r.HeldIndex != 0) }

// contest collects the claims to a single role. For several, use [tables.rosters].
func (t *tables) contest(role tags.Role) tags.Contest { return t.rosterOf(role).contest(role) }

// surveyGuards returns what decides whether a guard keeps an instance of a service.
func (t *tables) surveyGuards(service string) health.Service {
	return health.Survey(t.groupsOf(service), t.braked(service), health.Settings{})
}

// groupsOf returns the health of each instance of a service.
func (t *tables) groupsOf(service string) []health.Group {
	var all []health.Group
	for i := range t.instances.rows(instancesByService, instancesOf(service)) {
		all = append(all, health.Group{Instance: t.guardedHealthOf(i), Count: 1})
	}
	return all
}

// Contests returns the roles that have a rival, or a holder whose claim is broken. The channel closes when the claims to
// such a role change, or the health of its claimants. It ignores ACLs.
func (s *Snapshot) Contests() ([]tags.Contest, <-chan struct{}) {
	s = s.withAllExclusions()
	return tablesOf(s).contests(), s.watch(watchContests())
}

func (t *tables) contests() (contests []tags.Contest) {
	var roles []tags.Role
	for row := range t.instances.packed.rows(instancesWithTagRules, nil) {
		if !slices.ContainsFunc(packed.TagRulesOf(row), contends) {
			continue
		}

		i := packed.UnpackInstance(row)
		open := slices.DeleteFunc(slices.Clone(i.TagRules), func(r catalog.TagRule) bool {
			return !contends(r) || i.HasTag(r.Tag)
		})
		roles = tags.AppendRoles(roles, i.Name, open)
	}

	for role, r := range t.rosters(roles) {
		contests = append(contests, r.contest(role))
	}
	return contests
}

// healthOf reduces an instance's committed rows, without those of its guard.
func (t *tables) healthOf(i *catalog.Instance) health.Instance {
	return health.Of(i, t.checksFor(i), nil)
}

// guardedHealthOf is healthOf with the rows of the guard.
func (t *tables) guardedHealthOf(i *catalog.Instance) health.Instance {
	return health.Of(i, t.checksFor(i), t.transition(i.Node, i.ID))
}

// sizeOfInstance counts the tag rules too, which the hashed form lacks.
func sizeOfInstance(i *catalog.Instance, hashed int) Stored {
	return Stored{Services: hashed + sizeOfTagRules(i.TagRules)}
}

func sizeOfTagRules(rules []catalog.TagRule) (size int) {
	for _, r := range rules {
		size += 64 + len(r.Tag) + len(r.Lock) + len(r.Epoch.Node) + len(r.Epoch.NodeID) + len(r.Epoch.ID)
	}
	return size
}

// followLocks requires read on what the tags of an instance reveal: each key, and the sessions of its node.
func (p authorizer) followLocks(node string, i *catalog.Instance) error {
	return each(i.TagRules, func(r catalog.TagRule) error {
		if r.Lock == "" {
			return nil
		}
		return cmp.Or(p.Require(acl.Key, acl.Read, r.Lock), p.Require(acl.Session, acl.Read, node))
	})
}

// reportsTagChecks reports whether a registration changes only the results of an instance's tag checks, and has the
// node's token. That is enough, as for other results: a former primary must lose its tag after its token is revoked.
func (p authorizer) reportsTagChecks(c *command.Register) bool {
	if c.Instance == nil || len(c.Instance.TagRules) == 0 || len(c.Checks) > 0 || !c.SkipNodeUpdate || p.write(acl.Node, c.Node.Name) != nil {
		return false
	}
	old := p.instance(c.Node.Name, c.Instance.ID)
	if old == nil {
		return false
	}
	asked := *c.Instance
	asked.Node = old.Node
	return asked.SameDefinition(old)
}
