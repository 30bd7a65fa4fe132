package dns

import "muster/catalog"

// nodeSuffixes answers whether a name has nodes below it; node names may have several labels. The catalog has to scan
// all nodes for that. So after a few scans, all suffixes are collected and used until a node changes.
type nodeSuffixes struct {
	moment   catalog.Moment  // when changed was last checked
	changed  <-chan struct{} // closed when a node changes; nil if nothing is collected
	scans    int
	suffixes map[string]struct{} // lower-case suffixes of node names
}

// maxScans is the number of scans that cost about as much as collecting the suffixes.
const maxScans = 16

// has is HasNodeBelow for a lower-case name.
func (n *nodeSuffixes) has(s *catalog.Snapshot, name string) bool {
	if now := s.Moment(); now != n.moment {
		n.moment = now
		select {
		case <-n.changed:
			n.changed, n.suffixes, n.scans = nil, nil, 0
		default:
		}
	}
	if n.changed == nil {
		if n.scans++; n.scans < maxScans {
			return s.HasNodeBelow(name)
		}
		n.collect(s)
	}
	return has(n.suffixes, name)
}

func (n *nodeSuffixes) collect(s *catalog.Snapshot) {
	nodes, selector := s.Nodes()
	n.changed, n.suffixes = selector.Changed, map[string]struct{}{}
	for _, node := range nodes {
		addSuffixes(n.suffixes, catalog.Fold(node.Name))
	}
}
