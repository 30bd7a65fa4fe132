package consul

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Owners of keys.
const (
	OwnerConsul = "consul"
	OwnerMuster = "muster"
)

// KeyPrefix is a key prefix that is copied from its owner to the other side, the receiver. Locks are not copied, because
// a lock on both sides could be held twice.
type KeyPrefix struct{ Prefix, Owner string }

func (p KeyPrefix) receiver() string {
	if p.Owner == OwnerConsul {
		return OwnerMuster
	}
	return OwnerConsul
}

// value is a key without its name. Only Value and Flags are copied.
type value struct {
	Value       []byte
	Flags       uint64
	Session     string
	ModifyIndex uint64
}

type namedValue struct {
	name string
	value
}

// keySet is what one side has below a prefix.
type keySet struct {
	keys  map[string]value
	index uint64 // no key is newer
	// garbled holds the keys whose names are not UTF-8. JSON cannot carry such a name, so they are not in keys.
	garbled []namedValue
	// deleted reports whether the side remembers that it deleted a key that it lacks. Only muster's is set.
	deleted func(key string) bool
}

// diffKeys returns, sorted, the keys that only the owner has, those that differ, and those that only the receiver has.
func diffKeys(owner, receiver keySet) (missing, differing, extra []string) {
	for key, v := range owner.keys {
		if old, there := receiver.keys[key]; !there {
			missing = append(missing, key)
		} else if old.Flags != v.Flags || !bytes.Equal(old.Value, v.Value) {
			differing = append(differing, key)
		}
	}
	for key := range receiver.keys {
		if _, there := owner.keys[key]; !there {
			extra = append(extra, key)
		}
	}
	slices.Sort(missing)
	slices.Sort(differing)
	slices.Sort(extra)
	return missing, differing, extra
}

// keyPlanner decides what may be copied for one prefix. It keeps three rules:
//   - Copying starts only if the receiver is empty or equal, or the operator confirms. A restore makes it start over.
//   - A key is deleted only if the owner had it, or the operator confirms.
//   - A key that is locked at the receiver is never written or deleted.
type keyPlanner struct {
	KeyPrefix
	lossGuard lossGuard
	// had holds the keys that the owner has had under this leader, while a side still has them. It is nil until this
	// leader copies.
	had map[string]bool
}

// keyPlan is the outcome of one comparison.
type keyPlan struct {
	record        record // store it before the changes
	write, remove []string
	locked        []string // at the receiver
}

func (k *keyPlanner) plan(r record, owner, receiver keySet, now time.Time) (p keyPlan) {
	missing, differing, extra := diffKeys(owner, receiver)
	changed, confirmed := slices.Concat(missing, differing), r.Confirmed
	r.Confirmed, r.Question = false, ""
	switch {
	case confirmed, len(receiver.keys) == 0, len(missing)+len(differing)+len(extra) == 0:
		r.Phase, r.ReceiverIndex = copying, max(r.ReceiverIndex, receiver.index)
	case r.Phase == inherited && 2*len(extra) <= len(receiver.keys):
		r.Phase = copying
		if k.Owner == OwnerConsul { // muster refused all other writers
			r.ReceiverIndex = receiver.index
		} else {
			k.had = map[string]bool{}
			for _, key := range extra {
				k.had[key] = owner.deleted(key)
			}
		}
	case r.Phase != copying, r.wentBack(owner, receiver, changed, extra), k.had == nil && slices.ContainsFunc(differing, func(key string) bool {
		// While no leader copied, the receiver got a value that is newer than the owner's.
		return receiver.keys[key].ModifyIndex > r.ReceiverIndex && owner.keys[key].ModifyIndex <= r.OwnerIndex
	}):
		k.had = nil
		question := fmt.Sprintf("%s has keys of its own: a copy from %s would overwrite %s, delete %s and add %s",
			k.receiver(), k.Owner, someOf(differing), someOf(extra), someOf(missing))
		return keyPlan{record: record{Owner: r.Owner, Lineage: r.Lineage, Phase: waiting, Question: question}}
	}

	if k.Owner == OwnerConsul { // a restore of muster shows in its lineage
		r.CopiedIndex = max(r.CopiedIndex, owner.index)
		for _, key := range changed {
			r.CopiedIndex = min(r.CopiedIndex, owner.keys[key].ModifyIndex-1)
		}
	}
	var foreign []string
	for _, key := range extra {
		if k.had[key] || receiver.keys[key].ModifyIndex <= r.ReceiverIndex {
			p.remove = append(p.remove, key)
		} else {
			foreign = append(foreign, key)
		}
	}
	k.had = make(map[string]bool, len(owner.keys))
	for _, key := range slices.AppendSeq(slices.Clone(p.remove), maps.Keys(owner.keys)) {
		k.had[key] = true
	}
	var questions []string
	if len(foreign) == 0 {
		r.OwnerIndex, r.ReceiverIndex = max(r.OwnerIndex, owner.index), max(r.ReceiverIndex, receiver.index)
	} else {
		questions = append(questions, fmt.Sprintf("%s keeps %s that %s never had", k.receiver(), someOf(foreign), k.Owner))
	}
	if why := k.holds(len(owner.keys), len(receiver.keys), len(p.remove), now); why != "" && !confirmed {
		questions, p.remove = append(questions, why), nil
	} else if confirmed {
		k.lossGuard.until = time.Time{}
	}
	r.Question = strings.Join(questions, "; ")

	for key, v := range receiver.keys {
		if v.Session != "" {
			p.locked = append(p.locked, key)
		}
	}
	slices.Sort(p.locked)
	locked := func(key string) bool { return receiver.keys[key].Session != "" }
	p.record, p.write, p.remove = r, slices.DeleteFunc(changed, locked), slices.DeleteFunc(p.remove, locked)
	return p
}

// wentBack reports whether the owner differs from its copy in a way that no new write explains. Consul's index goes on
// rising after a restore, but the restored keys have their old indexes. A deletion raises the index of the prefix.
func (r *record) wentBack(owner, receiver keySet, changed, extra []string) bool {
	old := func(key string) bool { return owner.keys[key].ModifyIndex <= r.CopiedIndex }
	unlocked := func(key string) bool { return receiver.keys[key].Session == "" }
	return slices.ContainsFunc(changed, old) || owner.index < r.CopiedIndex && slices.ContainsFunc(extra, unlocked)
}

// holds returns why deletions must wait, or "". Unlike services, lost keys are not rewritten automatically. So if the
// owner has no keys at all, more than fewRows copies stay indefinitely.
func (k *keyPlanner) holds(owned, copies, lost int, now time.Time) string {
	suspect := k.lossGuard.holds(lost, copies, 0, now)
	switch {
	case owned == 0 && lost > fewRows:
		return fmt.Sprintf("%s has none, and the %d copies in %s stay", k.Owner, lost, k.receiver())
	case suspect && lost > 0:
		return fmt.Sprintf("%d of %d keys are missing at once in %s: their copies are kept until %s", lost, copies, k.Owner, k.lossGuard.until.UTC().Format(time.DateTime+"Z"))
	}
	return ""
}

// someOf counts keys and names the first.
func someOf(keys []string) string {
	switch len(keys) {
	case 0:
		return "no key"
	case 1:
		return fmt.Sprintf("1 key (%q)", keys[0])
	}
	return fmt.Sprintf("%d keys (%q, …)", len(keys), keys[0])
}
