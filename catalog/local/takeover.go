package local

import (
	"errors"
	"time"

	"muster/catalog"
)

// TakeOver registers the services and checks of another agent, as if they had come over HTTP. All checks are in checks,
// and none inside a service. The store's own registrations win, so a second call completes one that a crash ended.
//
// A check that cannot run here is registered as critical, because its service would look healthy without it. leftOut
// has the reasons for invalid services, and for checks without a service. If err is nil, all the others are on disk.
func (s *Store) TakeOver(services []catalog.ServiceDefinition, checks []catalog.CheckDefinition) (leftOut []error, err error) {
	err = s.change(func(e *edit) error {
		added := map[string]bool{}
		for _, def := range services {
			n, err := s.admitService(def, fromHTTP)
			switch {
			case err != nil:
				leftOut = append(leftOut, err)
			case e.service(n.ID) == nil:
				e.putService(&service{def: n, from: fromHTTP})
				added[n.ID] = true
			}
		}
		for _, def := range checks {
			c, err := s.admitInherited(def)
			if err != nil {
				return err
			}
			owner, probed := e.service(c.ServiceID), c.Kind() != catalog.KindNone
			switch {
			case c.ServiceID != "" && owner == nil:
				leftOut = append(leftOut, catalog.Errorf(catalog.NotFound, "check %q: its service %q is not registered", c.ID, c.ServiceID))
			case probed && owner != nil && owner.from == fromHTTP && !added[c.ServiceID]: // the program has registered its current checks
			case e.check(c.ID) == nil:
				e.putCheck(&check{def: c, from: fromHTTP, attached: probed && added[c.ServiceID]})
			default:
				if err := e.mayOwn(c); err != nil {
					return err
				}
			}
		}
		return nil
	})

	if err != nil || s.disk == nil {
		return leftOut, err
	}
	return leftOut, s.awaitDurable()
}

// awaitDurable waits until all registrations would survive a power cut, however slow the disk is. The caller then records
// that they are adopted, and Consul's copy of them is deleted.
func (s *Store) awaitDurable() error {
	<-s.startSave()
	if err := s.Unsaved(); err != nil {
		return err
	}

	// An earlier attempt may have crashed before it had synced the directories of the files that this store has loaded.
	return errors.Join(s.disk.syncDir(s.disk.services), s.disk.syncDir(s.disk.checks))
}

// admitInherited returns a check of another agent in a form that the store can hold. It accepts a script even if
// scripts are off. Like a saved one, it is not run until they are on.
func (s *Store) admitInherited(def catalog.CheckDefinition) (catalog.CheckDefinition, error) {
	if m := maintenanceCheck(def.ServiceID, def.Notes, time.Time{}); m.ID == def.ID {
		return m, nil
	}
	if err := def.Validate(false).Err(); err != nil {
		def = catalog.CheckDefinition{
			ID: def.ID, Name: def.Name, ServiceID: def.ServiceID, Notes: def.Notes, Token: def.Token,
			Foreign: &catalog.ForeignCheck{Type: def.Type(), Why: err.Error()},
		}
	}
	n, err := s.admitCheck(def, fromHTTP)
	if n.Kind() == catalog.KindScript && catalog.CodeOf(err) == catalog.Denied {
		err = nil
	}
	if err == nil && !s.mayRun(&check{def: n, from: fromHTTP}) {
		s.cfg.Logger.Warn("check is not run", "check", n.ID, "reason", notRunReason(&check{def: n, from: fromHTTP}))
	}
	return n, err
}
