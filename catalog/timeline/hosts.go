package timeline

import (
	"slices"

	"muster/catalog"
	"muster/catalog/state"
)

// hosts reads each node once for all its instances. The timeline runs in the goroutine that applies commands, and a node
// may have thousands of checks and thousands of instances.
type hosts struct {
	rows   *state.Snapshot
	byNode map[ref]subject // as [subject.shared] returns them
}

func newHosts(rows *state.Snapshot) *hosts { return &hosts{rows: rows, byNode: map[ref]subject{}} }

// subjectOf returns an instance with its own checks, and with those of its node that tell its health.
func (h *hosts) subjectOf(i *catalog.Instance) subject {
	at := refTo(i.Node, "")
	s, known := h.byNode[at]
	if !known {
		s = nodeIn(h.rows, at).shared()
		h.byNode[at] = s
	}

	s.instance = i
	s.checks = slices.Concat(s.checks, h.rows.ChecksOfInstance(i.Node, i.ID))
	if i.Guard != nil {
		s.transition = h.rows.Transition(i.Node, i.ID)
	}
	return s
}

// shared returns a node as its instances need it. Among checks that have the same effect on health, it keeps only the one
// that [subject.cause] would name.
func (s subject) shared() subject {
	type effect struct {
		origin    catalog.CheckOrigin
		status    catalog.Status
		condition catalog.Condition
	}

	reduced := subject{node: s.node, nodeChecks: map[string]bool{}}
	positions := map[effect]int{}
	for _, c := range s.checks {
		reduced.nodeChecks[c.ID] = true

		is := effect{origin: c.Origin(), status: c.Status, condition: c.Condition}
		n, known := positions[is]
		switch {
		case !known:
			positions[is] = len(reduced.checks)
			reduced.checks = append(reduced.checks, c)
		case c.ID < reduced.checks[n].ID:
			reduced.checks[n] = c
		}
	}
	return reduced
}
