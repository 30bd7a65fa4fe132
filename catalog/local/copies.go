package local

import (
	"reflect"
	"slices"
	"time"

	"muster/catalog"
)

// Verdict is how a check stands by the word of the source that it came from.
type Verdict struct {
	CheckID string
	Status  catalog.Status
	Output  string
}

// LoadCopies makes the given definitions the ones that the watched source contributes, in place of those of the last call. Checks whose
// id stays keep their verdict; those that the source judges itself get told. Nothing of it is on disk.
//
// It returns why definitions are left out, by the ID of the service: they cannot be, or the ID belongs to a file or to the HTTP
// API. A service that somebody deregistered stays away until its definition changes or it was gone from the source.
func (s *Store) LoadCopies(services []catalog.ServiceDefinition, told []Verdict) (refused map[string]error, err error) {
	refused = map[string]error{}
	wanted := make(map[string]catalog.ServiceDefinition, len(services))
	for _, def := range services {
		n, err := s.admitService(def, fromSource)
		if err != nil {
			refused[n.ID] = err
			continue
		}
		wanted[n.ID] = n
	}
	var copies map[string]catalog.ServiceDefinition
	err = s.change(func(e *edit) error {
		for id, v := range e.services {
			if _, stays := wanted[id]; v.from == fromSource && !stays {
				e.dropService(id)
			}
		}
		copies = make(map[string]catalog.ServiceDefinition, len(wanted))
		for id, n := range wanted {
			n = e.withFormerStart(n)
			if err := e.mayCopy(n); err != nil {
				refused[id] = err
				continue
			}
			copies[id] = n
			if last, known := s.copies[id]; known && reflect.DeepEqual(last, n) {
				continue // as it is, or deregistered
			}
			e.copyService(n)
			s.returned(e, id)
		}
		s.dropWaiting(e)
		return nil
	})
	if err != nil {
		return refused, err
	}
	s.writing.Lock()
	s.copies = copies
	s.waiting = slices.DeleteFunc(s.waiting, func(c *check) bool { return !s.disk.mayReturn(c.def.ServiceID) })
	s.mu.Lock()
	s.memory.copied = true
	s.mu.Unlock()
	s.writing.Unlock()
	now := time.Now()
	for _, v := range told {
		if err := s.Report(v.CheckID, v.Status, v.Output, now); err != nil && catalog.CodeOf(err) != catalog.NotFound { // its service was left out
			return refused, err
		}
	}
	return refused, nil
}

// dropWaiting ends the wait of checks from disk for services that the source does not have.
func (s *Store) dropWaiting(e *edit) {
	for _, c := range s.waiting {
		if id := c.def.ID; e.checks[id] == nil && !s.disk.mayReturn(c.def.ServiceID) {
			e.dirtyChecks[id] = true // its file goes
			s.cfg.Logger.Warn("check dropped: its service is no longer registered", "check", id, "service", c.def.ServiceID)
		}
	}
}

// copyService registers a service of a source with just the checks that it has there.
func (e *edit) copyService(n catalog.ServiceDefinition) {
	for _, c := range e.checksOf(n.ID) {
		if c.from == fromSource && !names(n, c.def.ID) {
			e.dropCheck(c.def.ID)
		}
	}
	e.putService(&service{def: bare(n), from: fromSource})
	for _, c := range n.Checks {
		e.putCheck(&check{def: c, from: fromSource, attached: true})
	}
}

// withFormerStart gives checks that the source judges the status that they once started with, so that a new one is no new definition.
func (e *edit) withFormerStart(n catalog.ServiceDefinition) catalog.ServiceDefinition {
	for i := range n.Checks { // Normalize has made them anew
		c := &n.Checks[i]
		if old := e.checks[c.ID]; c.Kind() == catalog.KindContainer && old != nil && old.def.Kind() == catalog.KindContainer {
			c.Status = old.def.Status
		}
	}
	return n
}

// mayCopy refuses to take what files or the HTTP API have registered.
func (e *edit) mayCopy(n catalog.ServiceDefinition) error {
	if old := e.services[n.ID]; old != nil && old.from != fromSource {
		return catalog.Errorf(catalog.Conflict, "service id %q is already registered by a file or over HTTP", n.ID)
	}
	for _, c := range n.Checks {
		if err := e.mayOwn(c); err != nil {
			return err
		}
	}
	return nil
}
