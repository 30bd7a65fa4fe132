package local

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"strings"

	"muster/catalog"
)

// LoadConfig replaces the definitions that come from config files. Registrations made over HTTP stay, unless a config
// file defines the same ID. A check that keeps its ID keeps its status.
//
// The call is atomic: if any definition is invalid, nothing changes and the error lists every reason.
//
// Call it once at startup, even with no definitions. Until then the store cannot tell saved checks of configured
// services from checks whose service is gone.
func (s *Store) LoadConfig(services []catalog.ServiceDefinition, checks []catalog.CheckDefinition) (Diff, error) {
	return s.loadConfig(services, checks, false)
}

// LoadIncompleteConfig is LoadConfig for a start at which a config file is wrong. The saved checks and the maintenance
// of missing services wait for the next LoadConfig.
func (s *Store) LoadIncompleteConfig(services []catalog.ServiceDefinition, checks []catalog.CheckDefinition) (Diff, error) {
	return s.loadConfig(services, checks, true)
}

func (s *Store) loadConfig(services []catalog.ServiceDefinition, checks []catalog.CheckDefinition, incomplete bool) (Diff, error) {
	wanted, err := s.admitConfig(services, checks)
	if err != nil {
		return Diff{}, err
	}
	var d Diff
	var lost, waiting []*check
	err = s.change(func(e *edit) error {
		if err := e.load(wanted); err != nil {
			return err
		}
		d = diff(e)
		for _, c := range s.waiting {
			switch {
			case e.check(c.def.ID) != nil:
				e.markCheck(c.def.ID)
			case e.service(c.def.ServiceID) != nil:
				e.putCheck(c)
			case incomplete, s.disk.mayReturn(c.def.ServiceID), s.awaitsSource(""):
				waiting = append(waiting, c)
			default:
				e.markCheck(c.def.ID) // deletes its file
				lost = append(lost, c)
			}
		}
		s.keepMaintenance(e)
		return nil
	})
	if err != nil {
		return Diff{}, err
	}
	s.finishStartup(waiting, incomplete)
	s.startWaitingScripts()
	for _, c := range lost {
		s.cfg.Logger.Warn("check dropped: its service is no longer registered", "check", c.def.ID, "service", c.def.ServiceID)
	}
	return d, nil
}

// startWaitingScripts tells the prober about script checks that an earlier LoadConfig has brought while they were not
// allowed to run. Their definitions may be unchanged, so no edit would.
func (s *Store) startWaitingScripts() {
	s.mu.Lock()
	defer s.mu.Unlock()

	allowed := s.scriptsFromConfig.Load()
	if allowed && s.scriptsWait {
		for _, st := range s.states {
			if st.check.from == fromConfig && len(st.check.def.Args) > 0 {
				s.markCheck(st.row)
			}
		}
		s.changed.Notify()
	}
	s.scriptsWait = !allowed
}

// DefinitionError says which service or check LoadConfig has refused. One of the IDs is set.
type DefinitionError struct {
	ServiceID, CheckID string
	Orphan             bool // the check's service is not registered
	Err                error
}

// Error implements error.
func (e *DefinitionError) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *DefinitionError) Unwrap() error { return e.Err }

// finishStartup marks the config as loaded. The checks in waiting belong to services whose files are damaged or wrong,
// or that a source may still bring.
func (s *Store) finishStartup(waiting []*check, incomplete bool) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	s.waiting, s.incomplete = waiting, incomplete
	if s.disk != nil {
		maps.DeleteFunc(s.disk.unusable, func(path string, _ bool) bool { return filepath.Dir(path) == s.disk.checks })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.journal.configLoaded = true
}

// admitConfig validates definitions and returns them as a table. The error lists every problem.
func (s *Store) admitConfig(services []catalog.ServiceDefinition, checks []catalog.CheckDefinition) (*table, error) {
	t := newTable()
	node := s.cfg.Node()
	var errs []error
	addCheck := func(d catalog.CheckDefinition, attached bool) {
		if first := t.checks[d.ID]; first != nil {
			errs = append(errs, catalog.Errorf(catalog.Invalid, "check id %q of %s is already used by a check of %s",
				d.ID, owner(d.ServiceID), owner(first.def.ServiceID)))
			return
		}

		c := &check{def: d, from: fromConfig, attached: attached}
		if v := t.services[d.ServiceID]; v != nil {
			c.fileAddress = v.def.HostPort(&node)
		}
		t.setCheck(d.ID, c)
	}
	for _, def := range services {
		n, err := s.admitService(def, fromConfig)
		switch {
		case err != nil:
			errs = append(errs, &DefinitionError{ServiceID: cmp.Or(def.ID, def.Name), Err: err})
		case t.services[n.ID] != nil:
			errs = append(errs, catalog.Errorf(catalog.Invalid, "service id %q is defined twice", n.ID))
		default:
			t.services[n.ID] = &service{def: withoutChecks(n), from: fromConfig}
			for _, c := range n.Checks {
				addCheck(c, true)
			}
		}
	}
	for _, def := range checks {
		n, err := s.admitCheck(def, fromConfig)
		if err != nil {
			errs = append(errs, &DefinitionError{CheckID: cmp.Or(def.ID, def.Name), Err: err})
			continue
		}
		addCheck(n, false)
	}
	return t, joinErrors(errs)
}

// joinErrors joins errors and keeps the code of the first.
func joinErrors(errs []error) error {
	if len(errs) < 2 {
		return errors.Join(errs...)
	}
	return catalog.Errorf(catalog.CodeOf(errs[0]), "%w", errors.Join(errs...))
}

// load replaces everything that came from config files with wanted. It is the first change of its edit.
func (e *edit) load(wanted *table) error {
	for id, v := range e.base.services {
		if v.from == fromConfig && wanted.services[id] == nil {
			e.dropService(id)
		}
	}
	for id, c := range e.base.checks {
		now := wanted.checks[id]
		switch {
		case now != nil: // replaced below
		case c.from == fromConfig:
			e.dropCheck(id)
		case c.attached && wanted.services[c.def.ServiceID] != nil:
			// The check was part of an HTTP registration that a config file now overrides.
			e.dropCheck(id)
		}
	}
	for _, v := range wanted.services {
		e.putService(v)
	}
	var errs []error
	for _, c := range wanted.checks {
		if c.def.ServiceID != "" && e.service(c.def.ServiceID) == nil {
			err := catalog.Errorf(catalog.Invalid, "check %q: service_id %q is not registered", c.def.ID, c.def.ServiceID)
			errs = append(errs, &DefinitionError{CheckID: c.def.ID, Orphan: true, Err: err})
			continue
		}
		if owner := e.service(c.def.ServiceID); owner != nil {
			if err := owner.requireTarget(&c.def); err != nil {
				errs = append(errs, &DefinitionError{CheckID: c.def.ID, Err: err})
				continue
			}
		}
		e.putCheck(c)
	}
	return joinErrors(errs)
}

// Diff counts the changes of one LoadConfig call.
type Diff struct {
	ServicesAdded, ServicesChanged, ServicesRemoved int
	ChecksAdded, ChecksChanged, ChecksRemoved       int
}

// String returns a summary such as "+2 services, ~1 check".
func (d Diff) String() string {
	var parts []string
	for _, p := range []struct {
		sign, noun string
		n          int
	}{
		{"+", "service", d.ServicesAdded},
		{"~", "service", d.ServicesChanged},
		{"-", "service", d.ServicesRemoved},
		{"+", "check", d.ChecksAdded},
		{"~", "check", d.ChecksChanged},
		{"-", "check", d.ChecksRemoved},
	} {
		switch p.n {
		case 0:
		case 1:
			parts = append(parts, p.sign+"1 "+p.noun)
		default:
			parts = append(parts, fmt.Sprintf("%s%d %ss", p.sign, p.n, p.noun))
		}
	}
	if parts == nil {
		return "nothing changed"
	}
	return strings.Join(parts, ", ")
}

// diff compares a table before and after an edit.
func diff(e *edit) Diff {
	var d Diff
	for id := range e.dirty.services {
		before, after := e.base.services[id], e.service(id)
		count(before, after, func() bool { return reflect.DeepEqual(before.def, after.def) },
			&d.ServicesAdded, &d.ServicesChanged, &d.ServicesRemoved)
	}
	for id := range e.dirty.checks {
		before, after := e.base.checks[id], e.check(id)
		count(before, after, func() bool { return reflect.DeepEqual(before.def, after.def) },
			&d.ChecksAdded, &d.ChecksChanged, &d.ChecksRemoved)
	}
	return d
}

func count[T any](before, after *T, same func() bool, added, changed, removed *int) {
	switch {
	case before == nil && after == nil:
	case before == nil:
		*added++
	case after == nil:
		*removed++
	case !same():
		*changed++
	}
}
