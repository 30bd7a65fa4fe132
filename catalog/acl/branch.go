package acl

import (
	"slices"
	"strings"
)

// branch is a node of a radix tree of rules by their names.
type branch struct {
	text    string // what the names below have in common, behind the text of the branches above
	exact   *Rule  // for the name that ends here; nil: none
	prefix  *Rule  // for the names that begin with it; nil: none
	weakest *Rule  // the one with the lowest level, here and below
	first   string // first byte of each kid
	kids    []*branch
}

// named is a rule with the form of its name that the tree compares.
type named struct {
	name string
	rule *Rule
}

// grow returns a tree of rules, nil for none. Of rules with the same label the one that overrides the others stays.
func grow(rules []named) *branch {
	if len(rules) == 0 {
		return nil
	}
	slices.SortStableFunc(rules, func(a, b named) int { return strings.Compare(a.name, b.name) })
	return growFrom(rules, 0)
}

// growFrom returns the branch of sorted rules that have the first bytes of their names in common.
func growFrom(rules []named, from int) *branch {
	end := from + common(rules[0].name[from:], rules[len(rules)-1].name[from:])
	b := &branch{text: rules[0].name[from:end]}
	i := 0
	for ; i < len(rules) && len(rules[i].name) == end; i++ {
		b.put(rules[i].rule)
	}
	for rules = rules[i:]; len(rules) > 0; {
		c := rules[0].name[end]
		n := len(rules)
		if i := slices.IndexFunc(rules, func(r named) bool { return r.name[end] != c }); i > 0 {
			n = i
		}
		kid := growFrom(rules[:n], end)
		b.first += string([]byte{c})
		b.kids = append(b.kids, kid)
		b.weaken(kid.weakest)
		rules = rules[n:]
	}
	return b
}

func common(a, b string) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// put makes a rule the one for its label, unless the present one overrides it.
func (b *branch) put(r *Rule) {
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

func (b *branch) weaken(r *Rule) {
	if r != nil && (b.weakest == nil || r.Level < b.weakest.Level) {
		b.weakest = r
	}
}

// find returns the rule that decides for a name: the exact one, else the one with the longest prefix, else nil.
func (b *branch) find(name string, fold bool) *Rule {
	var best *Rule
	for b != nil && len(name) >= len(b.text) && same(name[:len(b.text)], b.text, fold) {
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
		b = b.kid(name[0], fold)
	}
	return best
}

// below returns the rule that decides for most names with a prefix, and the weakest of the rules for some of them.
func (b *branch) below(prefix string, fold bool) (most, weakest *Rule) {
	for b != nil {
		n := min(len(prefix), len(b.text))
		if !same(prefix[:n], b.text[:n], fold) {
			break
		}
		prefix = prefix[n:]
		if n == len(b.text) && b.prefix != nil {
			most = b.prefix
		}
		if prefix == "" {
			return most, b.weakest
		}
		b = b.kid(prefix[0], fold)
	}
	return most, nil
}

// grants reports whether any rule of the tree includes a level.
func (b *branch) grants(want Level) bool {
	if b == nil {
		return false
	}
	return b.exact != nil && b.exact.Level >= want || b.prefix != nil && b.prefix.Level >= want ||
		slices.ContainsFunc(b.kids, func(kid *branch) bool { return kid.grants(want) })
}

func (b *branch) kid(c byte, fold bool) *branch {
	if fold {
		c = lower(c)
	}
	if i := strings.IndexByte(b.first, c); i >= 0 {
		return b.kids[i]
	}
	return nil
}

// same compares a part of a name with text of the tree, which is in lower case where case does not matter.
func same(part, text string, fold bool) bool {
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

// folded returns a text with its ASCII letters in lower case.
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
