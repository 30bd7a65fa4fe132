package acl

import (
	"iter"
	"strings"

	iradix "github.com/hashicorp/go-immutable-radix/v2"
)

// ruleTree holds the rules of one resource by name. The zero value has none.
type ruleTree struct {
	root *iradix.Node[*namedRules]
	fold bool // names ignore ASCII case, and are stored in lower case
}

// namedRules are the rules with the same name. One of them may be nil.
type namedRules struct{ exact, prefix *Rule }

// keySpace holds most names, so that a lookup allocates nothing.
type keySpace [512]byte

// newRuleTree returns a tree of rules. Among rules with the same label, the overriding one stays.
func newRuleTree(rules []*Rule, fold bool) ruleTree {
	t := ruleTree{fold: fold}
	if len(rules) == 0 {
		return t
	}
	txn := iradix.New[*namedRules]().Txn()
	for _, r := range rules {
		key := t.appendKey(nil, r.Name)
		named, known := txn.Get(key)
		if !known {
			named = new(namedRules)
			txn.Insert(key, named)
		}
		place := &named.exact
		if r.Prefix {
			place = &named.prefix
		}
		if *place == nil || r.Level.overrides((*place).Level) {
			*place = r
		}
	}
	t.root = txn.Root()
	return t
}

func (t ruleTree) appendKey(b []byte, name string) []byte {
	if t.fold {
		return appendFolded(b, name)
	}
	return append(b, name...)
}

// match returns the rule for exactly this name, and the rule with the longest prefix of it. Both may be nil.
func (t ruleTree) match(name string) (exact, prefix *Rule) {
	if t.root == nil {
		return nil, nil
	}
	var space keySpace
	t.root.WalkPath(t.appendKey(space[:0], name), func(key []byte, rules *namedRules) (stop bool) {
		if rules.prefix != nil {
			prefix = rules.prefix
		}
		if len(key) == len(name) {
			exact = rules.exact
		}
		return false
	})
	return exact, prefix
}

// below yields the rules whose names begin with a prefix, in the order of their names.
func (t ruleTree) below(prefix string) iter.Seq[*Rule] {
	return func(yield func(*Rule) bool) {
		if t.root == nil {
			return
		}
		var space keySpace
		t.root.WalkPrefix(t.appendKey(space[:0], prefix), func(_ []byte, rules *namedRules) (stop bool) {
			return rules.exact != nil && !yield(rules.exact) || rules.prefix != nil && !yield(rules.prefix)
		})
	}
}

// appendFolded appends text with its ASCII letters in lower case.
func appendFolded(b []byte, text string) []byte {
	b = append(b, text...)
	for i := len(b) - len(text); i < len(b); i++ {
		if 'A' <= b[i] && b[i] <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}
	return b
}

// folded returns text with its ASCII letters in lower case. It equals catalog.Fold, which this package cannot import.
func folded(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return 'A' <= r && r <= 'Z' }) {
		return text
	}
	return string(appendFolded(nil, text))
}
