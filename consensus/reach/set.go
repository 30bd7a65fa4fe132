package reach

import (
	"slices"

	"muster/catalog"
)

// Set is a set of nodes that never changes. Nil is the empty set.
type Set struct {
	names  []string // sorted
	folded map[string]bool
}

// newSet keeps its argument. It returns nil if there are no names.
func newSet(names []string) *Set {
	if len(names) == 0 {
		return nil
	}

	slices.Sort(names)
	s := &Set{names: names, folded: make(map[string]bool, len(names))}
	for _, name := range names {
		s.folded[catalog.Fold(name)] = true
	}
	return s
}

// Has reports whether a node is in the set. Names are case-insensitive.
func (s *Set) Has(node string) bool { return s != nil && s.folded[catalog.Fold(node)] }

// Names returns the sorted names of the nodes. The caller must not modify them.
func (s *Set) Names() []string {
	if s == nil {
		return nil
	}
	return s.names
}
