// Package tags turns the tag rules of instances into tags. [Registered] and [Settled] keep one instance's claims, and
// [Contest.Decide] says who gets an exclusive tag.
//
// All functions are pure. They are rules of the replicated state, so a change needs a new level.
package tags

import (
	"slices"

	"muster/catalog"
)

// Registered returns a sent instance with the claims and the tags that the stored one has by its rules. What the sender
// says about them does not count. stored may be nil.
func Registered(sent, stored *catalog.Instance) *catalog.Instance {
	if stored == nil || !catalog.EqualFold(stored.Name, sent.Name) {
		stored = new(catalog.Instance)
	}
	next := *sent
	next.TagRules = slices.Clone(sent.TagRules)
	for n := range next.TagRules {
		r := &next.TagRules[n]
		was := stored.TagRule(r.Tag)
		r.ClaimIndex = was.ClaimIndex
		if !was.Failing { // an agent repeats an old promotion when it registers a lost row again
			r.Promoted = was.Promoted
		}
	}
	// A tag that becomes exclusive is granted anew, because several instances may have it.
	next.Tags = next.TagsWith(func(r catalog.TagRule) bool {
		was := stored.TagRule(r.Tag)
		return was.ClaimIndex != 0 && was.Exclusive == r.Exclusive && stored.HasTag(r.Tag)
	})
	return &next
}

// Settled returns an instance with its claims started and ended at a raft index. A claim that ends loses its tag. A new
// one gets the tag unless that is exclusive. holdsLock reports whether a session of the instance's node holds a key.
func Settled(i *catalog.Instance, index uint64, holdsLock func(key string) bool) (_ *catalog.Instance, changed bool) {
	next := *i
	next.TagRules = slices.Clone(i.TagRules)
	for n := range next.TagRules {
		switch r := &next.TagRules[n]; {
		case r.Failing, r.Lock != "" && !holdsLock(r.Lock):
			r.ClaimIndex = 0
			r.Promoted = false
		case r.ClaimIndex == 0:
			r.ClaimIndex = index
		}
	}
	next.Tags = next.TagsWith(func(r catalog.TagRule) bool { return r.ClaimIndex != 0 && (!r.Exclusive || i.HasTag(r.Tag)) })
	return &next, !slices.Equal(next.TagRules, i.TagRules) || !slices.Equal(next.Tags, i.Tags)
}

// Set returns an instance with or without the tag of one of its rules.
func Set(i *catalog.Instance, tag string, has bool) *catalog.Instance {
	next := *i
	next.Tags = i.TagsWith(func(r catalog.TagRule) bool {
		if catalog.EqualFold(r.Tag, tag) {
			return has
		}
		return i.HasTag(r.Tag)
	})
	return &next
}
