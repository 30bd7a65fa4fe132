package resolve

import "muster/catalog"

// HasNodeBelow reports whether there are nodes below a lower-case name.
func (x *NameIndex) HasNodeBelow(s *catalog.Snapshot, name string) bool { return x.below.has(s, name) }
