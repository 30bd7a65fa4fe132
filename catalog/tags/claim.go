// Package tags turns the tag rules of instances into tags. [Registered] and [Settled] keep one instance's claims, and
// [Contest.Decide] says who gets an exclusive tag. [InEpoch] marks the instances that may not succeed a single primary.
//
// All functions are pure. They are rules of the replicated state, so a change needs a new level.
package tags

import (
	"cmp"
	"slices"

	"muster/catalog"
)

// Registered returns a sent instance with the claims and the tags that the stored one has by its rules. What the sender
// says about them does not count. stored may be nil. index and level are those of the log entry.
func Registered(sent, stored *catalog.Instance, index uint64, level int) *catalog.Instance {
	if stored == nil || !catalog.EqualFold(stored.Name, sent.Name) {
		stored = new(catalog.Instance)
	}
	next := *sent
	next.TagRules = slices.Clone(sent.TagRules)
	for n := range next.TagRules {
		r := &next.TagRules[n]
		was := stored.TagRule(r.Tag)
		r.ClaimIndex = was.ClaimIndex
		r.HeldIndex = 0

		r.Epoch = catalog.Epoch{}
		r.Behind = false
		if r.SinglePrimary {
			r.Epoch = was.Epoch
			r.Behind = was.Behind
		}

		switch {
		case missedBreak(*r, was):
			r.ClaimIndex = index
		case !was.Failing: // an agent repeats an old promotion when it registers a lost row again
			r.Promoted = was.Promoted
			r.DeniedIndex = was.DeniedIndex
		}

		if level >= catalog.LevelBreaks && r.SurvivesBreaks() && was.SurvivesBreaks() {
			r.HeldIndex = heldIndex(stored, r.Tag)
			r.PassedIndex = passedIndex(*r, was, index)
		}
	}

	// A tag that becomes exclusive is granted anew, because several instances may have it.
	next.Tags = next.TagsWith(func(r catalog.TagRule) bool {
		was := stored.TagRule(r.Tag)
		return was.ClaimIndex != 0 && was.Exclusive == r.Exclusive && stored.HasTag(r.Tag)
	})
	return &next
}

// missedBreak reports whether a claim has ended and begun again since the servers last heard of it.
func missedBreak(sent, was catalog.TagRule) bool {
	if !sent.SurvivesBreaks() || sent.Failing || was.ClaimIndex == 0 {
		return false
	}
	if was.PassedIndex == 0 { // the level was too low to store it, so the break may be older than the claim
		return sent.PassedIndex >= was.ClaimIndex
	}
	return sent.PassedIndex != 0 && sent.PassedIndex != was.PassedIndex
}

// passedIndex returns the date of a rule's latest break. An older agent sends none, so its break begins when the servers
// hear of it.
func passedIndex(sent, was catalog.TagRule, index uint64) uint64 {
	switch {
	case sent.PassedIndex != 0:
		return sent.PassedIndex
	case sent.Failing && !was.Failing:
		return index - 1
	}
	return was.PassedIndex
}

// heldIndex returns since when an instance is the holder of a tag, or 0. A grant from before [catalog.LevelBreaks] has no
// index, so the claim's stands in for it.
func heldIndex(i *catalog.Instance, tag string) uint64 {
	r := i.TagRule(tag)
	if i.HasTag(tag) {
		return cmp.Or(r.HeldIndex, r.ClaimIndex)
	}
	return r.HeldIndex
}

// Settled returns an instance with its claims started and ended at a raft index. A claim that ends loses its tag. A new
// one gets the tag, but an exclusive one only if the instance is still its holder. holdsLock reports whether a session of
// the instance's node holds a key.
func Settled(i *catalog.Instance, index uint64, holdsLock func(key string) bool) (_ *catalog.Instance, changed bool) {
	next := *i
	next.TagRules = slices.Clone(i.TagRules)
	for n := range next.TagRules {
		switch r := &next.TagRules[n]; {
		case r.Failing, r.Lock != "" && !holdsLock(r.Lock):
			r.ClaimIndex = 0
			r.Promoted = false
			r.DeniedIndex = 0
		case r.ClaimIndex == 0:
			r.ClaimIndex = index
		}
	}

	next.Tags = next.TagsWith(func(r catalog.TagRule) bool {
		return r.ClaimIndex != 0 && (!r.Exclusive || heldIndex(i, r.Tag) != 0)
	})
	return &next, !slices.Equal(next.TagRules, i.TagRules) || !slices.Equal(next.Tags, i.Tags)
}

// Granted returns an instance that gets an exclusive tag in a log entry.
func Granted(i *catalog.Instance, tag string, index uint64, level int) *catalog.Instance {
	if level < catalog.LevelBreaks || !i.TagRule(tag).SurvivesBreaks() {
		return withTag(i, tag, true, 0)
	}
	return withTag(i, tag, true, index)
}

// Replaced returns a holder that loses an exclusive tag to a rival.
func Replaced(i *catalog.Instance, tag string) *catalog.Instance { return withTag(i, tag, false, 0) }

// withTag returns an instance with or without the tag of one of its rules, and sets that rule's HeldIndex.
func withTag(i *catalog.Instance, tag string, has bool, held uint64) *catalog.Instance {
	rule := i.TagRule(tag)
	rule.HeldIndex = held
	next := withRule(i, rule)

	next.Tags = i.TagsWith(func(r catalog.TagRule) bool {
		if catalog.EqualFold(r.Tag, tag) {
			return has
		}
		return i.HasTag(r.Tag)
	})
	return next
}

// withRule returns a copy of an instance in which a rule replaces the one for the same tag.
func withRule(i *catalog.Instance, rule catalog.TagRule) *catalog.Instance {
	next := *i
	next.TagRules = slices.Clone(i.TagRules)
	for n, r := range next.TagRules {
		if catalog.EqualFold(r.Tag, rule.Tag) {
			next.TagRules[n] = rule
		}
	}
	return &next
}
