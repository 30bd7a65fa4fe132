package model

import (
	"cmp"
	"slices"
	"time"
)

// Hold is the selection of a hold in Home. An instance must match all fields that are set.
type Hold struct{ Node, Service, Tag, Rack, Zone string }

func (h Hold) selects(row NodeRow, d *Definition) bool {
	is := func(want, got string) bool { return want == "" || want == got }
	return is(h.Node, row.Name) && is(h.Service, d.Service) && is(h.Rack, row.Rack) && is(h.Zone, cmp.Or(d.Zone, row.Zone)) &&
		(h.Tag == "" || slices.Contains(d.Tags, h.Tag))
}

// HoldChanged records that a hold was set or lifted. The end is part of the value, so a restored hold ends too.
func (w *World) HoldChanged(outcome Outcome, h Hold, m Maintenance) {
	entry(w.holds, h).write(outcome, m)
}

func (m Maintenance) over() bool { return !m.Until.IsZero() && !time.Now().Before(m.Until) }

// advanceHolds lets the leader lift the holds whose time has passed.
func (w *World) advanceHolds() {
	for _, f := range w.holds {
		for i, v := range f.values {
			if v.v.over() && v.stands() && v.sent.IsZero() {
				f.values[i].replaced, f.values[i].within = time.Now(), 2*ChangeTime
				f.add(value[Maintenance]{})
			}
		}
	}
}

// held returns whether holds may keep an instance out, and whether they may not.
func (w *World) held(dc string, row NodeRow, d *Definition, in view) []bool {
	ways := []bool{false}
	for h, f := range w.holds {
		if dc != Home || !h.selects(row, d) {
			continue
		}
		var on []bool
		for _, m := range f.possible(in) {
			on = append(on, m.On, m.On && !m.over())
		}
		ways = combine(ways, on, or)
	}
	return ways
}

func or(a, b bool) bool { return a || b }

// addHoldChecks adds the check that each held instance of a node has. Its ID is a prefix and the instance's.
func (w *World) addHoldChecks(e *Expectation, n *node, prefix string, s Selection, r Rights) {
	for _, i := range n.instances {
		var ways []string
		for _, row := range n.row.possible(current) {
			for _, d := range i.definition.possible(current) {
				if d == nil || !s.showsNode(r, row) || s.Local || !r.reads("service", d.Service) ||
					s.Service != "" && s.Service != d.Service || s.Status != "" && s.Status != "critical" {
					ways = append(ways, "")
					continue
				}
				check := CheckRow{Node: row.Name, ID: prefix + d.ID, Service: d.Service, Status: "critical"}
				ways = append(ways, each(w.held(n.datacenter, row, d, current), func(on bool) string { return when(on, check.String()) })...)
			}
		}
		e.add(ways...)
	}
}
