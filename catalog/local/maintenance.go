package local

import (
	"time"

	"muster/catalog"
)

// SetMaintenance turns maintenance on or off for a service instance, or for the node if serviceID is empty. It returns
// NotFound for an unknown service.
//
// Maintenance is a check that stays critical, has the reason as its note, and survives a restart. It expires after
// duration; zero means never. Turning it on again replaces the reason and the duration. Turning it off when it is off
// does nothing.
func (s *Store) SetMaintenance(serviceID string, on bool, reason string, duration time.Duration) error {
	var until time.Time
	if duration > 0 {
		until = time.Now().Add(duration + time.Second - 1).UTC().Truncate(time.Second) // rounded up
	}
	def := maintenanceCheck(serviceID, reason, until)
	return s.change(func(e *edit) error {
		if serviceID != "" && e.services[serviceID] == nil {
			return unknownService(serviceID)
		}
		switch {
		case on:
			e.putCheck(&check{def: def, from: fromHTTP, until: until})
		case e.checks[def.ID] != nil:
			e.dropCheck(def.ID)
		}
		return nil
	})
}

// Drain starts maintenance that ends when the agent restarts, for a service or node that is about to stop. Existing
// maintenance is left unchanged. Drain returns when the maintenance began.
func (s *Store) Drain(serviceID, reason string) (since time.Time, err error) {
	def := maintenanceCheck(serviceID, reason, time.Time{})
	err = s.change(func(e *edit) error {
		if serviceID != "" && e.services[serviceID] == nil {
			return unknownService(serviceID)
		}
		if e.checks[def.ID] == nil {
			e.putCheck(&check{def: def, from: fromDrain})
		}
		return nil
	})
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if st := s.states[def.ID]; st != nil {
			since = st.since
		}
	}
	return since, err
}

// expireMaintenance ends maintenance whose duration has passed.
func (s *Store) expireMaintenance(now time.Time) {
	over := func(c *check) bool { return c != nil && !c.until.IsZero() && !now.Before(c.until) }
	s.mu.Lock()
	var due []string
	for id, st := range s.states {
		if over(st.check) {
			due = append(due, id)
		}
	}
	s.mu.Unlock()
	for _, id := range due {
		err := s.change(func(e *edit) error {
			if over(e.checks[id]) { // it may have been extended meanwhile
				e.dropCheck(id)
			}
			return nil
		})
		if err != nil {
			s.cfg.Logger.Error("cannot end expired maintenance", "check", id, "error", err)
			continue
		}
		s.cfg.Logger.Info("maintenance expired", "check", id)
	}
}

func maintenanceCheck(serviceID, reason string, until time.Time) catalog.CheckDefinition {
	d := catalog.CheckDefinition{
		ID:     catalog.NodeMaintenance,
		Name:   "Node Maintenance Mode",
		Status: catalog.Critical,
		Notes:  reason,
	}
	if reason == "" {
		d.Notes = "Taken out of service manually; no reason was given."
	}
	if !until.IsZero() {
		d.Notes += " (until " + until.Format(time.RFC3339) + ")"
	}
	if serviceID != "" {
		d.ID = catalog.ServiceMaintenancePrefix + serviceID
		d.Name = "Service Maintenance Mode"
		d.ServiceID = serviceID
	}
	return d
}
