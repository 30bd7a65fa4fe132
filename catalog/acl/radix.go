package acl

import (
	"slices"
	"strings"
)

// radixNode is a node in a radix tree of rules by name.
type radixNode struct {
	text     string // the part of the name that this node adds
	exact    *Rule  // the rule for exactly this name, or nil
	prefix   *Rule  // the rule for names with this prefix, or nil
	weakest  *Rule  // the rule with the lowest level in this subtree
	first    string // first byte of each child
	children []*radixNode
}

// namedRule is a rule with its name in the form that the tree compares.
type namedRule struct {
	name string
	rule *Rule
}

// buildTree returns a tree of rules, or nil for none. Among rules with the same label, the overriding one stays.
func buildTree(rules []namedRule) *radixNode {
	if len(rules) == 0 {
		return nil
	}
	slices.SortStableFunc(rules, func(a, b namedRule) int { return strings.Compare(a.name, b.name) })
	return buildNode(rules, 0)
}

// buildNode returns the subtree for sorted rules whose names share their first from bytes.
func buildNode(rules []namedRule, from int) *radixNode {
	end := from + commonPrefix(rules[0].name[from:], rules[len(rules)-1].name[from:])
	b := &radixNode{text: rules[0].name[from:end]}
	i := 0
	for ; i < len(rules) && len(rules[i].name) == end; i++ {
		b.put(rules[i].rule)
	}
	for rules = rules[i:]; len(rules) > 0; {
		c := rules[0].name[end]
		n := len(rules)
		if i := slices.IndexFunc(rules, func(r namedRule) bool { return r.name[end] != c }); i > 0 {
			n = i
		}
		child := buildNode(rules[:n], end)
		b.first += string([]byte{c})
		b.children = append(b.children, child)
		b.weaken(child.weakest)
		rules = rules[n:]
	}
	return b
}

func commonPrefix(a, b string) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// put stores a rule for its label, unless the stored one overrides it.
func (b *radixNode) put(r *Rule) {
	place := &b.exact
	if r.Prefix {
		place = &b.prefix
	}
	if *place == nil || r.Level.overrides((*place).Level) {
		*place = r
	}
	b.weakest = nil
	b.weaken(b.exact)
	b.weaken(b.prefix)
}

func (b *radixNode) weaken(r *Rule) {
	if r != nil && (b.weakest == nil || r.Level < b.weakest.Level) {
		b.weakest = r
	}
}

// find returns the deciding rule for a name: the exact one, else the one with the longest prefix, else nil.
func (b *radixNode) find(name string, fold bool) *Rule {
	var best *Rule
	for b != nil && len(name) >= len(b.text) && equalText(name[:len(b.text)], b.text, fold) {
		name = name[len(b.text):]
		if b.prefix != nil {
			best = b.prefix
		}
		if name == "" {
			if b.exact != nil {
				return b.exact
			}
			break
		}
		b = b.child(name[0], fold)
	}
	return best
}

// below returns the prefix rule that covers all names with a prefix, and the subtree of the names below it, or nil.
func (b *radixNode) below(prefix string, fold bool) (covering *Rule, subtree *radixNode) {
	for b != nil {
		n := min(len(prefix), len(b.text))
		if !equalText(prefix[:n], b.text[:n], fold) {
			break
		}
		prefix = prefix[n:]
		if n == len(b.text) && b.prefix != nil {
			covering = b.prefix
		}
		if prefix == "" {
			return covering, b
		}
		b = b.child(prefix[0], fold)
	}
	return covering, nil
}

// grants reports whether any rule in the tree grants a level.
func (b *radixNode) grants(want Level) bool {
	if b == nil {
		return false
	}
	return b.exact != nil && b.exact.Level >= want || b.prefix != nil && b.prefix.Level >= want ||
		slices.ContainsFunc(b.children, func(child *radixNode) bool { return child.grants(want) })
}

func (b *radixNode) child(c byte, fold bool) *radixNode {
	if fold {
		c = lower(c)
	}
	if i := strings.IndexByte(b.first, c); i >= 0 {
		return b.children[i]
	}
	return nil
}

// equalText compares part of a name with a node's text. With fold, that text is in lower case.
func equalText(part, text string, fold bool) bool {
	if part == text || !fold {
		return part == text
	}
	for i := range len(part) {
		if lower(part[i]) != text[i] {
			return false
		}
	}
	return true
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		c += 'a' - 'A'
	}
	return c
}

// folded returns text with its ASCII letters in lower case.
func folded(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return 'A' <= r && r <= 'Z' }) {
		return text
	}
	b := []byte(text)
	for i, c := range b {
		b[i] = lower(c)
	}
	return string(b)
}
