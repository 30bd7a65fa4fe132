package state

import (
	"cmp"
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/health"
)

// Servers turn tag rules into plain tags at the end of each log entry. Followers get the result as registrations, so
// they need no keys, and those of older releases have the same tags.

// withStoredClaims returns a registration with the claims and the tags that the stored instance has by its rules. What
// the sender says about them does not count.
func (t *tx) withStoredClaims(cmd command.Command) command.Command {
	c, is := cmd.(*command.Register)
	if !is || c.Instance == nil || len(c.Instance.TagRules) == 0 || t.follower {
		return cmd
	}
	r, i := *c, *c.Instance
	r.Instance = &i
	old := t.instance(c.Node.Name, i.ID)
	if old == nil || !catalog.EqualFold(old.Name, i.Name) {
		old = new(catalog.Instance)
	}
	i.TagRules = slices.Clone(i.TagRules)
	for n, rule := range i.TagRules {
		i.TagRules[n].ClaimIndex = old.TagRule(rule.Tag).ClaimIndex
	}
	// A tag that becomes exclusive is granted anew, because several instances may have it.
	i.Tags = i.TagsWith(func(rule catalog.TagRule) bool {
		was := old.TagRule(rule.Tag)
		return was.ClaimIndex != 0 && was.Exclusive == rule.Exclusive && old.HasTag(rule.Tag)
	})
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
	if !t.follower {
		t.unsettled = slices.AppendSeq(t.unsettled, t.instances.rows(instancesWithTagRules, instancesOn(node)))
	}
}

// noteHealth queues the instances whose health a check is part of.
func (t *tx) noteHealth(c *catalog.Check) {
	if c.ServiceID == "" {
		t.noteTagRulesOn(c.Node)
	} else if !t.follower {
		t.noteTagRules(t.instances.first(instancesWithTagRules, instanceOn(c.Node, c.ServiceID)))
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

// exclusiveTag names an exclusive tag of a service. Both parts are folded.
type exclusiveTag struct{ service, tag string }

// appendExclusiveTags appends the exclusive tags of an instance's rules.
func appendExclusiveTags(tags []exclusiveTag, service string, rules []catalog.TagRule) []exclusiveTag {
	for _, r := range rules {
		if r.Exclusive {
			tags = append(tags, exclusiveTag{catalog.Fold(service), catalog.Fold(r.Tag)})
		}
	}
	return tags
}

func sortedExclusiveTags(tags []exclusiveTag) []exclusiveTag {
	slices.SortFunc(tags, func(a, b exclusiveTag) int {
		return cmp.Or(cmp.Compare(a.service, b.service), cmp.Compare(a.tag, b.tag))
	})
	return slices.Compact(tags)
}

// settleTags updates the claims and the tags of the queued instances, and of those that claim the same exclusive tags.
func (t *tx) settleTags() {
	if len(t.unsettled) == 0 {
		return
	}
	var exclusive []exclusiveTag
	done := map[RowRef]bool{}
	for _, noted := range t.unsettled {
		exclusive = appendExclusiveTags(exclusive, noted.Name, noted.TagRules)
		if at := (RowRef{Node: noted.Node, ServiceID: noted.ID}); !done[at] {
			done[at] = true
			t.updateClaims(t.instance(noted.Node, noted.ID))
		}
	}
	t.followHolds() // claims decide who is held, and that decides who is eligible
	for _, x := range sortedExclusiveTags(exclusive) {
		t.grant(x)
	}
	t.unsettled, t.reselect = nil, nil // with what the writes above have queued, which is settled
}

// updateClaims starts and ends an instance's claims. A claim that ends loses its tag. A new one gets the tag unless that
// is exclusive. i may be nil.
func (t *tx) updateClaims(i *catalog.Instance) {
	if i == nil {
		return
	}
	next := *i
	next.TagRules = slices.Clone(i.TagRules)
	for n := range next.TagRules {
		if r := &next.TagRules[n]; r.Failing || r.Lock != "" && !t.holdsLock(i.Node, r.Lock) {
			r.ClaimIndex = 0
		} else if r.ClaimIndex == 0 {
			r.ClaimIndex = t.index
		}
	}
	next.Tags = next.TagsWith(func(r catalog.TagRule) bool { return r.ClaimIndex != 0 && (!r.Exclusive || i.HasTag(r.Tag)) })
	if !slices.Equal(next.TagRules, i.TagRules) || !slices.Equal(next.Tags, i.Tags) {
		t.putAndSendInstance(&next)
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

// grant decides who has an exclusive tag. The holder keeps it while it is eligible, so a former primary that returns
// takes nothing. Otherwise the eligible instance with the newest claim gets it. Without one, nothing changes.
func (t *tx) grant(x exclusiveTag) {
	holder, rivals := t.claimants(x)
	if len(rivals) == 0 || holder != nil && t.healthOf(holder).MayHoldTag() {
		return
	}
	slices.SortStableFunc(rivals, func(a, b *catalog.Instance) int {
		return cmp.Compare(b.TagRule(x.tag).ClaimIndex, a.TagRule(x.tag).ClaimIndex)
	})
	n := slices.IndexFunc(rivals, func(i *catalog.Instance) bool { return t.healthOf(i).MayHoldTag() })
	if n < 0 {
		return
	}
	if holder != nil {
		t.setTag(holder, x.tag, false)
	}
	t.setTag(rivals[n], x.tag, true)
}

// claimants returns the instance that has an exclusive tag, or nil, and the others that claim it.
func (t *tables) claimants(x exclusiveTag) (holder *catalog.Instance, rivals []*catalog.Instance) {
	for row := range t.instances.packed.rows(instancesByService, instancesOf(x.service)) {
		if r := (&catalog.Instance{TagRules: tagRulesOf(row)}).TagRule(x.tag); !r.Exclusive || r.ClaimIndex == 0 {
			continue
		}
		if i := unpackInstance(row); i.HasTag(x.tag) {
			holder = i
		} else {
			rivals = append(rivals, i)
		}
	}
	return holder, rivals
}

// setTag gives or takes the tag of one rule.
func (t *tx) setTag(i *catalog.Instance, tag string, has bool) {
	next := *i
	next.Tags = i.TagsWith(func(r catalog.TagRule) bool {
		if catalog.EqualFold(r.Tag, tag) {
			return has
		}
		return i.HasTag(r.Tag)
	})
	t.putAndSendInstance(&next)
}

// TagConflict is an exclusive tag that two healthy instances claim.
type TagConflict struct {
	Tag           string
	Holder, Rival *catalog.Instance
}

// TagConflicts returns one conflict for each healthy instance that claims a tag which another has. It ignores ACLs.
func (s *Snapshot) TagConflicts() (conflicts []TagConflict) {
	var exclusive []exclusiveTag
	for row := range tablesOf(s).instances.packed.rows(instancesWithTagRules, nil) {
		exclusive = appendExclusiveTags(exclusive, row.Key(instanceName), tagRulesOf(row))
	}
	for _, x := range sortedExclusiveTags(exclusive) {
		holder, rivals := tablesOf(s).claimants(x)
		for _, rival := range rivals {
			if holder != nil && tablesOf(s).healthOf(rival).Status.Healthy() {
				conflicts = append(conflicts, TagConflict{x.tag, holder, rival})
			}
		}
	}
	return conflicts
}

// healthOf reduces an instance's committed rows, without those of its guard.
func (t *tables) healthOf(i *catalog.Instance) health.Instance {
	checks := make([]*catalog.Check, 0, 4)
	for _, owner := range [...]string{"", i.ID} {
		checks = slices.AppendSeq(checks, t.checks.rows(checksByOwner, checksOf(i.Node, owner)))
	}
	return health.Of(i, checks, nil)
}

// sizeOfInstance counts the tag rules too, which the hashed form lacks.
func sizeOfInstance(i *catalog.Instance, hashed int) Stored {
	return Stored{Services: hashed + sizeOfTagRules(i.TagRules)}
}

func sizeOfTagRules(rules []catalog.TagRule) (size int) {
	for _, r := range rules {
		size += 64 + len(r.Tag) + len(r.Lock)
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
