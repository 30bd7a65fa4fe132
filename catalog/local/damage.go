package local

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"muster/catalog/pkg/atomicfile"
)

// quarantine skips a registration whose file is unusable.
func (d *disk) quarantine(path string, data []byte, cause error) {
	d.unusable[path] = true
	atomicfile.GiveUp(d.log, path, describeDamaged(data, path)+"; register it again", cause)
}

// idPattern matches candidates for the ID of a registration in a damaged file.
var idPattern = regexp.MustCompile(`"ID": ("(?:[^"\\]|\\.)*")`)

// describeDamaged names the registration in a damaged file. It trusts an ID only if that hashes to the file name.
func describeDamaged(data []byte, path string) string {
	dir := filepath.Dir(path)
	for _, m := range idPattern.FindAllSubmatch(data, -1) {
		var id string
		if json.Unmarshal(m[1], &id) == nil && fileOf(dir, id) == path {
			return fmt.Sprintf("the registration of %q", id)
		}
	}
	return "a registration of " + filepath.Base(dir) + " whose id cannot be read"
}

// mayReturn reports whether a service is missing only because its file is damaged. Until the operator deletes that
// file, the service's checks and maintenance wait for it to be registered again.
func (d *disk) mayReturn(serviceID string) bool {
	path := fileOf(d.services, serviceID)
	_, err := os.Lstat(path + atomicfile.DamagedSuffix)
	return err == nil || d.unusable[path]
}

// keepMaintenance puts the node or a service back into maintenance if its maintenance file is unusable. Otherwise
// instances that an operator took out would reappear in answers.
func (s *Store) keepMaintenance(e *edit) {
	if s.disk == nil || len(s.disk.unusable) == 0 {
		return
	}
	ids := []string{""}
	for id := range e.services {
		ids = append(ids, id)
	}
	for _, id := range ids {
		def := maintenanceCheck(id, "The file of this maintenance was damaged. It lasts until you turn it off.", time.Time{})
		if e.checks[def.ID] == nil && s.disk.unusable[fileOf(s.disk.checks, def.ID)] {
			e.putCheck(&check{def: def, from: fromHTTP})
			s.cfg.Logger.Warn("maintenance has no end time: its file was damaged", "check", def.ID)
		}
	}
}

// attachWaiting adds the checks that waited for a service that is now registered again.
func (s *Store) attachWaiting(e *edit, serviceID string) {
	for _, c := range s.waiting {
		if c.def.ServiceID == serviceID && e.checks[c.def.ID] == nil {
			e.putCheck(c)
		}
	}
}

// forgetWaiting removes a service's checks from the waiting list.
func (s *Store) forgetWaiting(serviceID string) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	s.waiting = slices.DeleteFunc(s.waiting, func(c *check) bool { return c.def.ServiceID == serviceID })
}
