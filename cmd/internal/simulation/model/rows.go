package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Table is a kind of row in replies over HTTP.
type Table string

// The tables.
const (
	Nodes     Table = "nodes"
	Instances Table = "instances"
	Details   Table = "details" // of the instances with a version, in all datacenters and for all readers
	Checks    Table = "checks"
	Services  Table = "services" // a name, and "NAME TAG" for each tag
	Keys      Table = "keys"     // "KEY=VALUE", for the keys of [World.Key]
	KeyNames  Table = "key names"
	Sessions  Table = "sessions" // the names of those that hold a [Lock]
	Queries   Table = "queries"  // "NAME SERVICE"
)

// NodeRow is a node.
type NodeRow struct{ Name, Address, Zone, Rack string }

// InstanceRow is an instance.
type InstanceRow struct {
	Node, ID, Service, Address string
	Port                       int
	Tags                       []string
}

// DetailsRow has more fields of an instance.
type DetailsRow struct {
	Node, ID, Version, Zone string
	WANPort, Weight         int
}

// CheckRow is a check. Only that of an instance has Notes.
type CheckRow struct{ Node, ID, Service, Status, Notes string }

func (r NodeRow) String() string {
	return strings.Join([]string{r.Name, r.Address, r.Zone, r.Rack}, " ")
}

func (r InstanceRow) String() string {
	return fmt.Sprintf("%s/%s %s %s:%d %s", r.Node, r.ID, r.Service, r.Address, r.Port, each(r.Tags, Short))
}

func (r DetailsRow) String() string {
	return fmt.Sprintf("%s/%s version %s zone %s wan %d weight %d", r.Node, r.ID, r.Version, r.Zone, r.WANPort, r.Weight)
}

func (r CheckRow) String() string {
	return fmt.Sprintf("%s/%s %s %s %s", r.Node, r.ID, r.Service, r.Status, Short(r.Notes))
}

// Short returns a text as it stands in a row.
func Short(text string) string {
	if len(text) <= 20 {
		return text
	}
	return fmt.Sprintf("%q...%d", text[:12], len(text))
}

// Selection is what a request over HTTP asks for. Empty fields select all.
type Selection struct {
	Datacenter, Reader string
	Node, Service, Tag string
	Status             string // of checks; for instances, "passing" selects those whose checks all pass
	Query              string // the instances that this prepared query finds
	Local              bool   // what the agent of Node holds itself. Its instances need no right to the node
	HoldsAsMaintenance bool   // a hold also shows as the instance's own maintenance, as in /v1/health
}

// ExpectRows returns the rows of a table that a reply with the status 200 holds. All agents must be current.
func (w *World) ExpectRows(agent string, t Table, s Selection) Expectation {
	all, _ := w.rightsOf(s.Reader)
	var cases []Expectation
	for _, r := range all {
		cases = append(cases, w.rows(agent, t, s, r))
	}
	if cases == nil {
		return Expectation{}
	}
	return either(cases)
}

func (w *World) rows(agent string, t Table, s Selection, r Rights) (e Expectation) {
	switch t {
	case Nodes, Checks:
		for _, n := range w.nodes {
			if n.datacenter != s.Datacenter {
				continue
			} else if t == Checks {
				n.addChecks(&e, s, r)
				w.addHoldChecks(&e, n, "_service_maintenance:_hold:", s, r)
				if s.HoldsAsMaintenance {
					w.addHoldChecks(&e, n, "_service_maintenance:", s, r)
				}
			} else {
				e.add(each(n.row.possible(current), func(row NodeRow) string { return when(s.showsNode(r, row), row.String()) })...)
			}
		}
	case Instances:
		if s.Query == "" {
			return w.instanceRows(s.Datacenter, s.Service, s.Local, func(i state) bool { return s.showsInstance(r, i) })
		}
		return w.runQuery(agent, s.Query, func(dc string, _ view, q *Query) Expectation {
			return w.instanceRows(dc, q.Service, false, func(i state) bool { return i.healthy(q.OnlyPassing) && i.hasTags(q.Tags) })
		})
	case Details:
		w.addDetails(&e)
	case Services:
		w.addServices(&e, s, r)
	case Keys, KeyNames:
		for key, f := range w.keys {
			e.add(each(f.possible(current), func(value string) string {
				return when(value != "" && r.reads("key", "keys/"+key), "keys/"+key+when(t == Keys, "="+Short(value)))
			})...)
		}
	case Sessions:
		for name, l := range w.locks {
			var ways []string
			for _, row := range w.nodes[name.Node].row.possible(current) {
				shown := (s.Node == "" || s.Node == row.Name) && r.reads("session", row.Name)
				ways = append(ways, each(l.held.possible(current), func(held bool) string { return when(held && shown, name.Key()) })...)
			}
			e.add(ways...)
		}
	case Queries:
		for name, f := range w.queries[s.Datacenter] {
			e.add(each(f.possible(current), func(q *Query) string {
				if q == nil || !r.reads("query", name) {
					return ""
				}
				return name + " " + q.Service
			})...)
		}
	}
	return e
}

func (s Selection) showsNode(r Rights, n NodeRow) bool {
	return n.Name != "" && (s.Node == "" || s.Node == n.Name) && (s.Local || r.reads("node", n.Name))
}

func (s Selection) showsInstance(r Rights, i state) bool {
	return i.Definition != nil && s.showsNode(r, i.node) && r.reads("service", i.Service) && (s.Tag == "" || slices.Contains(i.Tags, s.Tag)) &&
		(s.Status == "" || i.healthy(true)) && !(s.Local && i.Definition == serverInstance)
}

func (w *World) instanceRows(dc, service string, local bool, shows func(state) bool) (e Expectation) {
	for _, ways := range w.states(dc, service, current) {
		if local {
			ways = withAnyRuleTags(ways)
		}
		e.add(each(ways, func(i state) string {
			if !shows(i) {
				return ""
			}
			return InstanceRow{i.node.Name, i.ID, i.Service, i.Address, i.Port, i.Tags}.String()
		})...)
	}
	return e
}

func (w *World) addDetails(e *Expectation) {
	for _, n := range w.nodes {
		for _, row := range n.row.possible(current) {
			for _, i := range n.instances {
				e.add(each(i.definition.possible(current), func(d *Definition) string {
					if d == nil || d.Version == "" {
						return ""
					}
					return DetailsRow{row.Name, d.ID, d.Version, d.Zone, d.WANPort, d.Weight}.String()
				})...)
			}
		}
	}
}

func (w *World) addServices(e *Expectation, s Selection, r Rights) {
	for _, ways := range w.states(s.Datacenter, "", current) {
		for _, way := range ways {
			if !s.showsInstance(r, way) {
				continue
			}
			shows := func(i state) bool { return s.showsInstance(r, i) && i.Service == way.Service }
			e.add(each(ways, func(i state) string { return when(shows(i), way.Service) })...)
			for _, tag := range way.Tags {
				e.add(each(ways, func(i state) string {
					return when(shows(i) && slices.Contains(i.Tags, tag), way.Service+" "+Short(tag))
				})...)
			}
		}
	}
}

func (n *node) addChecks(e *Expectation, s Selection, r Rights) {
	// add takes the ways of one check, without its node. The zero row stands for a check that does not exist.
	add := func(checks []CheckRow) {
		var ways []string
		for _, row := range n.row.possible(current) {
			for _, c := range checks {
				c.Node, c.Status = row.Name, cmp.Or(c.Status, "critical")
				shown := c.ID != "" && s.showsNode(r, row) && (c.Service == "" && r.reads("node", row.Name) || c.Service != "" && r.reads("service", c.Service)) &&
					(s.Service == "" || s.Service == c.Service) && (s.Status == "" || s.Status == c.Status)
				ways = append(ways, when(shown, c.String()))
			}
		}
		e.add(ways...)
	}
	var alive, own, closed []CheckRow
	for _, up := range n.up.possible(current) {
		alive = append(alive, CheckRow{ID: when(n.hasAgent && !s.Local, "serfHealth"), Status: when(up, string(Passing))})
	}
	for _, c := range n.check.possible(current) {
		own = append(own, CheckRow{ID: when(c.Exists, NodeCheckID), Status: string(c.Status)})
	}
	for _, on := range n.maintenance.possible(current) {
		closed = append(closed, CheckRow{ID: when(on, "_node_maintenance")})
	}
	add(alive)
	add(own)
	add(closed)
	for _, i := range n.instances {
		own, closed = nil, nil
		var bad []CheckRow
		for _, d := range i.definition.possible(current) {
			d = cmp.Or(d, &Definition{})
			for _, status := range i.status.possible(current) {
				own = append(own, CheckRow{ID: d.Check, Service: d.Service, Status: string(status), Notes: d.Notes})
			}
			for _, on := range i.maintenance.possible(current) {
				closed = append(closed, CheckRow{ID: when(on && d.ID != "", "_service_maintenance:"+d.ID), Service: d.Service})
			}
			for _, exists := range i.badCheck.possible(current) {
				bad = append(bad, CheckRow{ID: when(exists && d.ID != "", BadCheckID(d.ID)), Service: d.Service})
			}
		}
		add(own)
		add(bad)
		add(closed)
	}
}
