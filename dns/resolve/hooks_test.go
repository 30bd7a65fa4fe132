package resolve

import (
	"iter"
	"maps"

	"muster/catalog/state"
)

// HasNodeBelow reports whether there are nodes below a lower-case name.
func (x *NameIndex) HasNodeBelow(s *state.Snapshot, name string) bool { return x.below.has(s, name) }

// FormOf returns the number of the form of a name, which is relative to the domain.
func FormOf(name string) int { return int(parseName(texts(splitName(name))).form) }

// Keywords yields the labels that determine a name's form.
func Keywords() iter.Seq[string] { return maps.Keys(keywords) }
