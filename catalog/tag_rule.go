package catalog

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"muster/catalog/pkg/levels"
)

// TagRuleDefinition gives an instance a tag for as long as its conditions hold.
type TagRuleDefinition struct {
	Tag string `key:"tag"`
	// Check must pass. It is no check of the instance: its agent runs it, and the catalog has no row for it. Nil: none.
	Check *CheckDefinition `key:"check" json:",omitempty"`
	// Lock is a key that a session of the instance's node must hold. Empty: none.
	Lock string `key:"lock" json:",omitempty"`
	// Exclusive gives the tag to at most one of the service's instances that set it.
	Exclusive bool `key:"exclusive" json:",omitempty"`
	// SinglePrimary says that one instance takes writes and the others are its replicas; see [TagRule.Behind]. Nil has the
	// same effect as false, but may be ambiguous; see [ServiceDefinition.AmbiguousRules].
	SinglePrimary *bool `key:"single_primary" json:",omitempty" level:"10"`
}

// HasSinglePrimary reports whether the rule sets single_primary to true.
func (r *TagRuleDefinition) HasSinglePrimary() bool {
	return r.SinglePrimary != nil && *r.SinglePrimary
}

// MayNeedSinglePrimary reports whether the rule follows the primary of a database, and does not say whether that database
// has a single primary.
func (r *TagRuleDefinition) MayNeedSinglePrimary() bool {
	if r.SinglePrimary != nil || !r.Exclusive || r.Lock != "" || r.Check == nil {
		return false
	}

	database := r.Check.Database()
	return database != nil && database.Role == RolePrimary
}

// SinglePrimaryAdvice says what to write in a rule for which [TagRuleDefinition.MayNeedSinglePrimary] is true.
const SinglePrimaryAdvice = `add "single_primary": true to the tag rule on every instance. ` +
	`Where every node takes writes, as in Galera, write "single_primary": false`

// TagRule is a [TagRuleDefinition] in an instance's row. An instance claims the tag while the conditions hold. The state
// decides which claims get the tag, and keeps [Instance.Tags] current. So readers of tags need not know about rules.
type TagRule struct {
	Tag       string
	Lock      string `json:",omitempty"`
	Exclusive bool   `json:",omitempty"`
	// Failing says that the rule has a check, which does not pass. The instance's agent reports it.
	Failing bool `json:",omitempty"`
	// ClaimIndex is the raft index at which the claim began, or 0 without a claim. The state sets it.
	ClaimIndex uint64 `json:",omitempty"`
	// Promoted says that the instance ran without the role just before its check passed. Its agent reports it, and the
	// state keeps the value with which the claim began.
	Promoted bool `json:",omitempty" level:"6"`

	// The instance's agent reports the next three fields. It dates an event by the index that its copy of the catalog
	// had then. So the event came after that entry, and no clocks need to agree.

	// Down says that the check fails because the instance is silent or unhealthy. Otherwise it has denied the role.
	Down bool `json:",omitempty" level:"7"`
	// PassedIndex dates the last pass of the check before its latest break. It stays when the check passes again, so a
	// new value tells the servers of a break that they have missed.
	PassedIndex uint64 `json:",omitempty" level:"7"`
	// DeniedIndex dates the last denial before the promotion. It is set only with Promoted.
	DeniedIndex uint64 `json:",omitempty" level:"7"`

	// HeldIndex is the raft index since which the instance is the holder of an exclusive tag, or 0. The state sets it. It
	// stays through a break of the claim, while the instance lacks the tag.
	HeldIndex uint64 `json:",omitempty" level:"7"`

	// SinglePrimary is copied from the definition. The state sets the next two fields only in such a rule.
	SinglePrimary bool `json:",omitempty" level:"10"`
	// Epoch names the latest holder of the tag. It stays when that holder's row is deleted.
	Epoch Epoch `json:",omitzero" level:"10"`
	// Behind says that the instance has not been seen as a replica during Epoch. It may therefore lack writes, and its
	// claim does not count.
	Behind bool `json:",omitempty" level:"10"`
}

// An Epoch lasts from the grant of an exclusive tag to one instance until its grant to another. The zero value means that
// no holder is known.
type Epoch struct {
	Node   string // of the holder
	NodeID string `json:",omitempty"` // empty if that node has none
	ID     string // of the holder
	Index  uint64 // the raft index of the grant
}

// SameHolder reports whether two epochs belong to the same instance. A host keeps its node ID when it is renamed. It gets
// a new one when it is installed afresh, and then probably has an empty database.
func (e Epoch) SameHolder(o Epoch) bool {
	if e.ID != o.ID {
		return false
	}
	if e.NodeID != "" && o.NodeID != "" {
		return EqualFold(e.NodeID, o.NodeID)
	}
	return EqualFold(e.Node, o.Node)
}

// KeptOut reports whether the instance claims the tag, and that claim does not count.
func (r TagRule) KeptOut() bool { return r.Behind && r.ClaimIndex != 0 }

// Denies reports whether the instance runs, and answers that it does not have the role.
func (r TagRule) Denies() bool { return r.Failing && !r.Down }

// SurvivesBreaks reports whether a holder keeps its place when its claim ends. With a lock it does not, because the
// lock already says who has the role.
func (r TagRule) SurvivesBreaks() bool { return r.Exclusive && r.Lock == "" }

// MaxTagRules is the most tag rules of one instance.
const MaxTagRules = 16

const tagCheckPrefix = "_service_tag:"

// TagCheckID returns the ID of the check of an instance's tag rule.
func TagCheckID(serviceID, tag string) string { return tagCheckPrefix + serviceID + ":" + tag }

// IsTagCheck reports whether a check ID has the form of [TagCheckID].
func IsTagCheck(id string) bool { return strings.HasPrefix(id, tagCheckPrefix) }

// TagRule returns the rule for a tag, ignoring ASCII case. It is the zero value if there is none.
func (i *Instance) TagRule(tag string) TagRule {
	for _, r := range i.TagRules {
		if EqualFold(r.Tag, tag) {
			return r
		}
	}
	return TagRule{}
}

// HasTagRule reports whether a tag follows a rule.
func (i *Instance) HasTagRule(tag string) bool { return i.TagRule(tag).Tag != "" }

// FixedTags returns the tags that follow no rule. The result must not be modified.
func (i *Instance) FixedTags() []string { return i.TagsWith(func(TagRule) bool { return false }) }

// PossibleTags returns the fixed tags, and those of the rules whose checks do not fail. The result must not be modified.
func (i *Instance) PossibleTags() []string {
	return i.TagsWith(func(r TagRule) bool { return !r.Failing })
}

// TagsWith returns the fixed tags, and then those of the rules that apply. The result must not be modified.
func (i *Instance) TagsWith(applies func(TagRule) bool) []string {
	if len(i.TagRules) == 0 {
		return i.Tags
	}
	var tags []string
	for _, tag := range i.Tags {
		if !i.HasTagRule(tag) {
			tags = append(tags, tag)
		}
	}
	for _, r := range i.TagRules {
		if applies(r) {
			tags = append(tags, r.Tag)
		}
	}
	return tags
}

// AwaitsTag reports whether the instance claims an exclusive tag and does not have it.
func (i *Instance) AwaitsTag(r TagRule) bool {
	return r.Exclusive && r.ClaimIndex != 0 && !i.HasTag(r.Tag)
}

// SameDefinition reports whether two instances are equal in all that a user defines. It ignores their indexes, their
// claims, the tags that follow from those, and the results of tag checks.
func (i *Instance) SameDefinition(o *Instance) bool {
	a, b := i.defined(), o.defined()
	return a.SameAs(b) && levels.SameAfter(LevelDigests, a, b)
}

// defined returns the instance without what its agent and the state make of its tag rules.
func (i *Instance) defined() *Instance {
	if len(i.TagRules) == 0 {
		return i
	}
	plain := *i
	plain.Tags, plain.TagRules = i.FixedTags(), slices.Clone(i.TagRules)
	for n, r := range plain.TagRules {
		plain.TagRules[n] = TagRule{Tag: r.Tag, Lock: r.Lock, Exclusive: r.Exclusive, SinglePrimary: r.SinglePrimary}
	}
	return &plain
}

// SameRegistration reports whether two instances have the same definition, and the same results of tag checks.
func (i *Instance) SameRegistration(o *Instance) bool {
	sameResult := func(a, b TagRule) bool { return a.Failing == b.Failing }
	return i.SameDefinition(o) && slices.EqualFunc(i.TagRules, o.TagRules, sameResult)
}

// KeepsTagRules reports whether a registration over HTTP leaves the rules of the registered instance in place. old may
// be nil.
//
// A program that reads a service and registers it again sends neither checks nor rules, and sends the rules' tags as
// plain ones. So rules stay as checks do. They stay with replaceChecks too if one of their tags would become fixed.
func (d *ServiceDefinition) KeepsTagRules(old *Instance, replaceChecks bool) bool {
	if old == nil || len(old.TagRules) == 0 || d.TagRules != nil || d.EnableTagOverride || !EqualFold(old.Name, d.Name) {
		return false
	}
	return !replaceChecks || slices.ContainsFunc(d.Tags, old.HasTagRule)
}

// tagRules converts the definitions to rules whose checks have not passed yet.
func (d *ServiceDefinition) tagRules() (rules []TagRule) {
	for _, r := range d.TagRules {
		rules = append(rules, TagRule{
			Tag: r.Tag, Lock: r.Lock, Exclusive: r.Exclusive, SinglePrimary: r.HasSinglePrimary(), Failing: r.Check != nil,
		})
	}
	return rules
}

// tagChecks returns the checks of the tag rules, bound to the service. The definition must have its ID.
func (d *ServiceDefinition) tagChecks() (checks []CheckDefinition) {
	for _, r := range d.TagRules {
		if r.Check != nil {
			c := *r.Check
			c.ID, c.ServiceID = TagCheckID(d.ID, r.Tag), d.ID
			if c.Name == "" {
				c.Name = "Tag '" + r.Tag + "' check"
			}
			if r.HasSinglePrimary() { // without a role, the replicas would claim the tag too
				c = c.withDefaultRole(RolePrimary)
			}
			checks = append(checks, c)
		}
	}
	return checks
}

func (d *ServiceDefinition) validateTagRules(p *Problems) {
	if len(d.TagRules) > 0 && d.EnableTagOverride {
		p.add("tag_rules", "cannot be combined with enable_tag_override, which leaves the tags to others")
	}
	if len(d.TagRules) > MaxTagRules {
		p.add("tag_rules", "has %d rules, the limit is %d", len(d.TagRules), MaxTagRules)
		return
	}
	for n, r := range d.TagRules {
		at := fmt.Sprintf("tag_rules[%d]", n)
		p.addNested(at, r.validate())
		p.addNested(at+".check", d.ValidateCheck(r.Check))
		p.addNested(at+".check", d.validateReplicating(n))
		switch {
		case r.Tag == "":
		case (&Instance{Tags: d.Tags}).HasTag(r.Tag):
			p.add(at+".tag", "%q is also in tags, which the instance always has", r.Tag)
		case slices.ContainsFunc(d.TagRules[:n], func(o TagRuleDefinition) bool { return EqualFold(o.Tag, r.Tag) }):
			p.add(at+".tag", "%q has an earlier rule", r.Tag)
		}
	}
}

// validateReplicating checks the rule at an index, if it asks for [RoleReplicating]. A replica loses such a tag only
// while its primary is healthy, and the agent recognises the primary by the exclusive tag of another rule.
func (d *ServiceDefinition) validateReplicating(index int) (p Problems) {
	rule := d.TagRules[index]
	if rule.Check == nil || !rule.Check.AsksForRole(RoleReplicating) {
		return nil
	}

	field := rule.Check.Type() + ".role"
	if rule.HasSinglePrimary() {
		p.add(field, `"replicating" is for the readers' tag; in a rule with single_primary, write "primary"`)
		return p
	}

	for n, other := range d.TagRules {
		if n != index && other.Exclusive {
			return nil
		}
	}
	p.add(field, `"replicating" needs another rule in this service that names the primary, with "exclusive": true; `+
		`add that rule, or write "replica"`)
	return p
}

func (r *TagRuleDefinition) validate() Problems {
	var p Problems
	switch {
	case r.Tag == "":
		p.add("tag", "is missing")
	case HasControl(r.Tag) || !utf8.ValidString(r.Tag):
		p.add("tag", "contains a control character, or is not UTF-8")
	}
	switch {
	case len(r.Lock) > MaxKeyBytes:
		p.add("lock", "has %d bytes, the limit of a key is %d", len(r.Lock), MaxKeyBytes)
	case strings.HasPrefix(r.Lock, "/"):
		p.add("lock", "%q must not begin with a slash", r.Lock)
	case !utf8.ValidString(r.Lock):
		p.add("lock", "is not UTF-8")
	}
	r.validateSinglePrimary(&p)
	if r.Check == nil {
		if r.Lock == "" && !r.Exclusive {
			p.add("", "needs check, lock or exclusive; a tag without conditions belongs in tags")
		}
		return p
	}

	bound := *r.Check
	bound.ID = tagCheckPrefix // some settings are allowed only in the check of a tag
	p.addNested("check", bound.Validate(true))
	r.Check.requireInterval(&p, "check.interval", "the check of a tag")
	for _, key := range r.Check.setKeys() {
		if slices.Contains([]string{"id", "service_id", "token", "status", "observers", "deregister_critical_service_after"}, key) {
			p.add("check."+key, "cannot be used in the check of a tag")
		}
	}
	return p
}

func (r *TagRuleDefinition) validateSinglePrimary(p *Problems) {
	switch {
	case !r.HasSinglePrimary():
	case r.Lock != "":
		p.add("single_primary", "cannot be combined with lock, which already decides who is the primary; remove one of the two")
	case !r.Exclusive:
		p.add("single_primary", `needs "exclusive": true in the same rule`)
	case r.Check == nil:
		p.add("single_primary", "needs a check in the same rule, which tells the primary from its replicas")
	}
}
