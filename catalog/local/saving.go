package local

import "maps"

// changeIfSaved lets f edit the table, saves the result and then publishes it. If f or the disk fails, nothing changes
// in memory. It is for registrations, whose callers rely on their return after a restart.
func (ed Editor) changeIfSaved(f func(*edit) error) error {
	s := ed.store
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	e, err := ed.edit(f)
	if err != nil {
		return err
	}
	if s.disk != nil {
		s.saveUnsaved() // first, so that a registration does not get the old files of its checks back after a crash
		if err := s.disk.save(e); err != nil {
			return err
		}
	}
	s.commit(e)
	return nil
}

// change lets f edit the table, publishes the result and then saves it. If f fails, nothing changes. If the disk fails,
// the change stays in effect and is saved later, because a host with a broken disk must be able to leave the answers.
func (ed Editor) change(f func(*edit) error) error {
	s := ed.store
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	e, err := ed.edit(f)
	if err != nil {
		return err
	}
	s.commit(e)
	if s.disk == nil {
		return nil
	}
	if ed.by != nil {
		s.SyncNow() // a caller waits for both the servers and the disk
	}
	// The edit is saved alone, because a full disk can still delete files.
	if err := s.disk.save(e); err != nil {
		maps.Copy(s.unsaved.services, e.dirty.services)
		maps.Copy(s.unsaved.checks, e.dirty.checks)
		s.saveErr.Store(&err)
		s.cfg.Logger.Warn("a change is in effect but not saved: a restart may undo it", "error", err)
		return nil
	}
	s.saveUnsaved()
	return nil
}

// edit returns the changes that f makes, with their author. The caller holds writeMu.
func (ed Editor) edit(f func(*edit) error) (*edit, error) {
	e := ed.store.table.edit()
	e.by = ed.by
	return e, f(e)
}

// SaveAgain tries to save the changes that the disk has refused. [Store.Unsaved] has the result.
func (s *Store) SaveAgain() {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	s.saveUnsaved()
}

// saveUnsaved is SaveAgain for a caller that holds writeMu. It saves the registrations as they are now.
func (s *Store) saveUnsaved() {
	if s.Unsaved() == nil {
		return
	}
	e := s.table.edit()
	for id := range s.unsaved.services {
		e.dirty.services[id] = e.service(id)
	}
	for id := range s.unsaved.checks {
		e.markCheck(id)
	}
	if err := s.disk.save(e); err != nil {
		s.saveErr.Store(&err)
		return
	}
	s.unsaved = newTable()
	s.saveErr.Store(nil)
	s.cfg.Logger.Info("all changes are saved again")
}

// Unsaved returns why changes that are in effect are not on disk, or nil if all are.
func (s *Store) Unsaved() error {
	if err := s.saveErr.Load(); err != nil {
		return *err
	}
	return nil
}

// Unsaved implements httpapi.Registrations.
func (r *Registrar) Unsaved() error { return r.store.Unsaved() }
