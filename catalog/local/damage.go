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

// giveUp leaves out a registration whose file cannot be used.
func (d *disk) giveUp(path string, data []byte, cause error) {
	d.unusable[path] = true
	atomicfile.GiveUp(d.log, path, lostName(data, path)+"; register it again", cause)
}

// idText finds what may be the id of a registration in a damaged file.
var idText = regexp.MustCompile(`"ID": ("(?:[^"\\]|\\.)*")`)

// lostName names the registration of a damaged file. The id in it counts only if it fits the name of the file.
func lostName(data []byte, path string) string {
	dir := filepath.Dir(path)
	for _, m := range idText.FindAllSubmatch(data, -1) {
		var id string
		if json.Unmarshal(m[1], &id) == nil && fileOf(dir, id) == path {
			return fmt.Sprintf("the registration of %q", id)
		}
	}
	return "a registration of " + filepath.Base(dir) + " whose id cannot be read"
}

// mayReturn tells whether a service is missing only because its file is damaged. Until the operator
// deletes that file, the checks and the maintenance of the service wait for it to be registered again.
func (d *disk) mayReturn(serviceID string) bool {
	path := fileOf(d.services, serviceID)
	_, err := os.Lstat(path + atomicfile.DamagedSuffix)
	return err == nil || d.unusable[path]
}

// keepMaintenance puts the node and its services back into maintenance if the file about that cannot
// be used: otherwise instances that an operator took out would be in the answers again.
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

// returned gives a service that is registered again the checks that have waited for it.
func (s *Store) returned(e *edit, serviceID string) {
	for _, c := range s.waiting {
		if c.def.ServiceID == serviceID && e.checks[c.def.ID] == nil {
			e.putCheck(c)
		}
	}
}

// forgetWaiting ends the wait of checks for a service that is registered again.
func (s *Store) forgetWaiting(serviceID string) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.waiting = slices.DeleteFunc(s.waiting, func(c *check) bool { return c.def.ServiceID == serviceID })
}
