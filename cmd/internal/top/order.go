package top

import (
	"cmp"
	"slices"
	"strings"
)

// worstFirst orders by level, then by most recent change, then by name.
func worstFirst(a, b level, at, bt changeTime, names int) int {
	return cmp.Or(cmp.Compare(b, a), bt.at.Compare(at.at), cmp.Compare(bt.index, at.index), names)
}

// sorted returns the services that pass the filters, worst first.
func (c *cluster) sorted(keep func(string) bool, failing bool) []*service {
	out := make([]*service, 0, len(c.services))
	for _, s := range c.services {
		if (!failing || s.level() > passing) && keep(s.name) {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b *service) int {
		return worstFirst(a.level(), b.level(), a.changeTime, b.changeTime, strings.Compare(a.name, b.name))
	})
	return out
}

// sorted returns the instances that pass the filters, worst first. s may be nil.
func (s *service) sorted(keep func(string) bool, failing bool) []*instance {
	if s == nil {
		return nil
	}
	out := make([]*instance, 0, len(s.instances))
	for i := range s.instances {
		if (!failing || i.level > passing) && keep(i.id+" "+i.node.name+" "+i.endpoint()) {
			out = append(out, i)
		}
	}
	slices.SortFunc(out, func(a, b *instance) int {
		return worstFirst(a.level, b.level, a.changeTime, b.changeTime, cmp.Or(strings.Compare(a.node.name, b.node.name), strings.Compare(a.id, b.id)))
	})
	return out
}

// sorted returns the checks of an instance and of its node, worst first.
func (i *instance) sorted() []*check {
	var out []*check
	for _, of := range []map[string]*check{i.checks, i.node.own} {
		for _, c := range of {
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(a, b *check) int { return cmp.Or(cmp.Compare(b.level, a.level), strings.Compare(a.id, b.id)) })
	return out
}

// matcher returns a function that reports whether a text contains all the words, ignoring case.
func matcher(words string) func(string) bool {
	wanted := strings.Fields(strings.ToLower(words))
	return func(text string) bool {
		if len(wanted) == 0 {
			return true
		}
		text = strings.ToLower(text)
		return !slices.ContainsFunc(wanted, func(w string) bool { return !strings.Contains(text, w) })
	}
}
