package catalog

// HasNodeBelow reports whether a node's name ends in "." + suffix, which makes suffix an empty non-terminal in DNS. It
// scans the nodes.
func (s *Snapshot) HasNodeBelow(suffix string) bool {
	for n := range s.nodes.rows(byID, nil) {
		cut := len(n.Name) - len(suffix)
		if cut > 0 && n.Name[cut-1] == '.' && EqualFold(n.Name[cut:], suffix) && !hidden(s, n) {
			return true
		}
	}
	return false
}
