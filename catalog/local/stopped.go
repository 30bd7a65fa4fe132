package local

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/catalog"
)

// People restart a container during its maintenance. Its service is deregistered while it is stopped, but it must not
// return to DNS afterwards. So maintenance belongs to the container: when the service goes, the maintenance moves to
// table.stopped, and keeps its file. It returns with the same container, even if that has been renamed.
//
// A new container with the old name has the same service ID, but does not get the maintenance. Deployments that replace
// containers have never had to end it, so they would take out one instance after the other.

// maintained names the container that maintenance belongs to. Its field names are stored as JSON keys.
type maintained struct {
	catalog.ContainerPort
	Service string // the name, which says who may end the maintenance while the service is not registered
}

// maintainedOf returns the zero value unless a service is a container's. v may be nil.
func maintainedOf(v *service) maintained {
	if v == nil || v.def.Container.ID == "" {
		return maintained{}
	}
	return maintained{ContainerPort: v.def.Container, Service: v.def.Name}
}

// stoppedCheck returns the maintenance of a stopped container by the ID of its check, or nil.
func (e *edit) stoppedCheck(id string) *check {
	if c, dirty := e.dirty.stopped[id]; dirty {
		return c
	}
	return e.base.stopped[id]
}

// setStopped stores the maintenance of a stopped container, or removes it if c is nil.
func (e *edit) setStopped(id string, c *check) {
	e.dirty.stopped[id] = c
	e.markCheck(id)
}

// setMaintenanceAside keeps the maintenance of a service, if any, for the return of its container.
func (e *edit) setMaintenanceAside(serviceID string) {
	c := e.check(maintenanceID(serviceID))
	if c == nil || c.container.ID == "" {
		return
	}

	e.dropCheck(c.def.ID)
	e.setStopped(c.def.ID, c)
}

// restoreStopped takes the saved maintenance of containers out of the checks that wait for any service with their ID.
// The caller holds writeMu.
func (s *Store) restoreStopped(e *edit) {
	var others []*check
	for _, c := range s.waiting {
		switch {
		case c.container.ID == "":
			others = append(others, c)
		case e.check(c.def.ID) == nil:
			e.setStopped(c.def.ID, c)
		}
	}
	s.waiting = others
}

// takeStopped removes and returns the maintenance that waits for some services, by their IDs.
func (e *edit) takeStopped(services map[string]catalog.ServiceDefinition) map[string]*check {
	waiting := map[catalog.ContainerPort][]*check{} // a port with two names has one for each
	for id := range union(e.base.stopped, e.dirty.stopped) {
		if c := e.stoppedCheck(id); c != nil {
			waiting[c.container.ContainerPort] = append(waiting[c.container.ContainerPort], c)
		}
	}

	taken := map[string]*check{}
	for id, def := range services {
		for _, c := range waiting[def.Container] {
			taken[id] = c
			e.setStopped(c.def.ID, nil)
		}
	}
	return taken
}

// maintain puts an instance into maintenance like c, which may have been set under another service ID.
func (e *edit) maintain(serviceID string, c check) {
	c.def.ID = maintenanceID(serviceID)
	c.def.ServiceID = serviceID
	c.container = maintainedOf(e.service(serviceID))

	e.vacate(serviceID)
	e.putCheck(&c)
}

// vacate moves the maintenance of a stopped container away from a service ID that another service has taken. Under an ID
// of its own it can still be listed and ended.
func (e *edit) vacate(serviceID string) {
	old := e.stoppedCheck(maintenanceID(serviceID))
	if old == nil {
		return
	}

	moved := *old
	moved.def.ServiceID = fmt.Sprintf("%.12s:%s", old.container.ID, strings.ReplaceAll(old.container.Port, "/", ":"))
	moved.def.ID = maintenanceID(moved.def.ServiceID)

	e.setStopped(old.def.ID, nil)
	e.setStopped(moved.def.ID, &moved)
}

// resumeMaintenance gives the services of a source the maintenance of their containers. It also binds maintenance to a
// container if its file names none, because an earlier release wrote it.
func (e *edit) resumeMaintenance(services map[string]catalog.ServiceDefinition) {
	registered := maps.Clone(services)
	maps.DeleteFunc(registered, func(id string, def catalog.ServiceDefinition) bool {
		return def.Container.ID == "" || e.service(id) == nil
	})

	for id, c := range e.takeStopped(registered) {
		e.maintain(id, *c)
	}

	for id := range registered {
		e.vacate(id)
		if c := e.check(maintenanceID(id)); c != nil && c.from == fromHTTP && c.container.ID == "" {
			e.maintain(id, *c)
		}
	}
}

// endStopped ends the maintenance of a stopped container by the ID of its check, and reports whether there was any. If
// another service has taken the ID, the request is meant for that one.
func (e *edit) endStopped(id string) bool {
	c := e.stoppedCheck(id)
	if c == nil || e.service(c.def.ServiceID) != nil {
		return false
	}

	for other := range union(e.base.stopped, e.dirty.stopped) {
		if o := e.stoppedCheck(other); o != nil && o.container.ContainerPort == c.container.ContainerPort {
			e.setStopped(other, nil)
		}
	}
	return true
}

// atSamePort returns the ID of a service, and those of the others that are the same port of the same container. They
// share their maintenance, or a drained container would still get the callers of its other name. An ID that belongs to
// no container stands alone.
func (e *edit) atSamePort(serviceID string) []string {
	ids := []string{serviceID}
	port := maintainedOf(e.service(serviceID)).ContainerPort
	if port.ID == "" {
		return ids
	}

	for id, v := range e.base.services {
		if id != serviceID && v.def.Container == port {
			ids = append(ids, id)
		}
	}
	return ids
}

// dropStopped ends the maintenance of the stopped containers that a function selects.
func (s *Store) dropStopped(selects func(*check) bool) {
	s.mu.Lock()
	due := slices.ContainsFunc(slices.Collect(maps.Values(s.table.stopped)), selects)
	s.mu.Unlock()
	if !due { // even an empty edit starts a sync
		return
	}

	_ = s.change(func(e *edit) error { // a change fails only if its function does
		for id, c := range e.base.stopped {
			if selects(c) {
				e.setStopped(id, nil)
			}
		}
		return nil
	})
}

// expireStopped is [Store.expireMaintenance] for stopped containers.
func (s *Store) expireStopped(now time.Time) {
	s.dropStopped(func(c *check) bool { return c.isOver(now) })
}

// stoppedOutput is the output of the maintenance check of a stopped container.
const stoppedOutput = "The container is not running. When it starts again, it will still be in maintenance."

// stoppedRows returns the maintenance checks of stopped containers, unless another service has taken their service's ID.
// The catalog does not get these rows.
func (s *Store) stoppedRows() []*catalog.Check {
	node := s.cfg.Node().Name

	s.mu.Lock()
	defer s.mu.Unlock()

	var rows []*catalog.Check
	for id, c := range s.table.stopped {
		if s.table.services[c.def.ServiceID] != nil || s.table.checks[id] != nil {
			continue
		}

		row := checkRow(node, &c.def, &catalog.Instance{Name: c.container.Service})
		row.Status = catalog.Critical
		row.Output = stoppedOutput
		rows = append(rows, &row)
	}
	return rows
}

// StoppedContainers implements source.Registrations.
func (r *Registrar) StoppedContainers() []string {
	s := r.store
	s.mu.Lock()
	defer s.mu.Unlock()

	var ids []string
	for _, c := range s.table.stopped {
		ids = append(ids, c.container.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// ForgetContainer implements source.Registrations.
func (r *Registrar) ForgetContainer(id string) {
	r.store.dropStopped(func(c *check) bool { return c.container.ID == id })
}
