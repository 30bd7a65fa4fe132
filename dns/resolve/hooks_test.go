package resolve

import "muster/catalog/state"

// HasNodeBelow reports whether there are nodes below a lower-case name.
func (x *NameIndex) HasNodeBelow(s *state.Snapshot, name string) bool { return x.below.has(s, name) }
