package local

import (
	"maps"
	"reflect"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// origin is where a registration came from.
type origin byte

const (
	fromConfig origin = iota + 1 // a config file; removed when the files no longer define it
	fromHTTP                     // the agent's HTTP API; saved to disk
	fromDrain                    // Drain; lasts until the process exits
	fromSource                   // a watched source; never saved to disk
)

// service is a registered service instance. It is immutable.
type service struct {
	def  catalog.ServiceDefinition // normalized; its checks are in table.checks
	from origin
}

// check is a registered check. It is immutable.
type check struct {
	def  catalog.CheckDefinition // normalized
	from origin
	// attached marks a check that is part of its service's definition. It is saved in the service's file, so that a
	// service is never restored without its checks.
	attached bool
	until    time.Time // when maintenance expires; zero means never
}

// table holds all registrations by ID. A published table is immutable.
type table struct {
	services map[string]*service
	checks   map[string]*check
}

// edit is a modified copy of a table, with the IDs that changed.
type edit struct {
	table
	dirtyServices map[string]bool
	dirtyChecks   map[string]bool
	by            *command.Author // nil: the agent
}

func (t table) edit() *edit {
	return &edit{
		table:         table{services: maps.Clone(t.services), checks: maps.Clone(t.checks)},
		dirtyServices: map[string]bool{},
		dirtyChecks:   map[string]bool{},
	}
}

func (e *edit) putService(s *service) {
	id := s.def.ID
	if old := e.services[id]; old != nil && old.from == s.from && reflect.DeepEqual(old.def, s.def) {
		return
	}
	e.services[id] = s
	e.dirtyServices[id] = true
}

func (e *edit) putCheck(c *check) {
	id := c.def.ID
	old := e.checks[id]
	if old != nil && old.from == c.from && old.attached == c.attached && old.until.Equal(c.until) && reflect.DeepEqual(old.def, c.def) {
		return
	}
	e.markOwner(old)
	e.checks[id] = c
	e.dirtyChecks[id] = true
	e.markOwner(c)
}

// markOwner marks the service whose file holds a check as dirty.
func (e *edit) markOwner(c *check) {
	if c != nil && c.attached {
		e.dirtyServices[c.def.ServiceID] = true
	}
}

func (e *edit) dropCheck(id string) {
	e.markOwner(e.checks[id])
	delete(e.checks, id)
	e.dirtyChecks[id] = true
}

// dropService removes a service and all its checks, whatever their origin.
func (e *edit) dropService(id string) {
	for _, c := range e.checksOf(id) {
		e.dropCheck(c.def.ID)
	}
	delete(e.services, id)
	e.dirtyServices[id] = true
}

// checksOf returns the checks of a service, unsorted.
func (t table) checksOf(serviceID string) []*check {
	var out []*check
	for _, c := range t.checks {
		if c.def.ServiceID == serviceID {
			out = append(out, c)
		}
	}
	return out
}

func withoutChecks(d catalog.ServiceDefinition) catalog.ServiceDefinition {
	d.Check, d.Checks = nil, nil
	return d
}

// instanceRow converts a definition to a catalog row. guard applies if the definition has none.
func instanceRow(node string, d *catalog.ServiceDefinition, guard *catalog.Guard) *catalog.Instance {
	i := d.Instance()
	i.Node = node
	if i.Guard == nil {
		i.Guard = guard
	}
	return i
}

// checkRow converts a definition to a catalog row without a result. i is its instance, or nil for a node check.
func checkRow(node string, d *catalog.CheckDefinition, i *catalog.Instance) catalog.Check {
	row := catalog.Check{
		Node:      node,
		ID:        d.ID,
		Name:      d.Name,
		Notes:     d.Notes,
		ServiceID: d.ServiceID,
		Type:      d.Type(),
		Interval:  formatDuration(d.Interval),
		Timeout:   formatDuration(d.Timeout),
	}
	if d.Observers > 1 {
		row.Definition = d.Probe()
	}
	if row.IsMaintenance() {
		row.Type = string(catalog.Maintenance)
	}
	if i != nil {
		row.ServiceName, row.ServiceTags = i.Name, i.Tags
	}
	return row
}

func formatDuration(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}
