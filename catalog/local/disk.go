package local

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
)

// disk stores each registration in its own file, which is replaced atomically. The file name is the hash of the ID,
// because an ID may contain characters that a file name cannot.
type disk struct {
	services string // directory
	checks   string // directory
	tokens   *tokenFiles
	log      *slog.Logger
	unusable map[string]bool // paths of the files that were unusable at startup
}

const recordSuffix = ".json"

// openDisk creates the directories and removes temporary files left by a crash.
func openDisk(dir string, log *slog.Logger) (*disk, error) {
	d := &disk{services: filepath.Join(dir, "services"), checks: filepath.Join(dir, "checks"), log: log, unusable: map[string]bool{}}
	for _, sub := range []string{d.services, d.checks} {
		if err := atomicfile.Dir(sub); err != nil {
			return nil, fmt.Errorf("registrations: %w", err)
		}
	}
	var err error
	if d.tokens, err = openTokens(filepath.Join(dir, "tokens")); err != nil {
		return nil, fmt.Errorf("tokens of registrations: %w", err)
	}
	return d, nil
}

func fileOf(dir, id string) string {
	sum := sha256.Sum256([]byte(id))
	return filepath.Join(dir, hex.EncodeToString(sum[:])+recordSuffix)
}

// load reads every registration.
func (d *disk) load() (services []catalog.ServiceDefinition, checks []*check, err error) {
	serviceErr := d.each(d.services, func(r record) bool {
		if r.Service != nil {
			services = append(services, *r.Service)
		}
		return r.Service != nil
	})
	checkErr := d.each(d.checks, func(r record) bool {
		if r.Check != nil {
			checks = append(checks, &check{def: *r.Check, from: fromHTTP, until: r.Until})
		}
		return r.Check != nil
	})
	return services, checks, errors.Join(serviceErr, checkErr)
}

// each passes every record in dir to accept, which returns false for a record of the wrong kind. An unusable file loses
// only its own registration.
func (d *disk) each(dir string, accept func(record) bool) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("registrations: %w", atomicfile.Explain(err))
	}
	for _, f := range entries {
		if !strings.HasSuffix(f.Name(), recordSuffix) {
			continue // not a record
		}
		path := filepath.Join(dir, f.Name())
		data, err := os.ReadFile(path)
		var r record
		if err == nil {
			r, err = decodeRecord(data)
		}
		if err == nil {
			if lost := d.tokens.restore(path, &r); lost != nil {
				d.log.Error("cannot read the token of a registration, using the agent's token: register it again", "id", r.id(), "error", lost)
			}
		}
		if err == nil && (fileOf(dir, r.id()) != path || !accept(r)) {
			err = errors.New("the registration does not match the file name")
		}
		if err != nil {
			d.quarantine(path, data, err)
		}
	}
	return nil
}

// save writes the changes of an edit. Services go first, for crash safety: a check's own file may be deleted only after
// its service's file includes it, and a check file left without its service is recognized as an orphan.
func (d *disk) save(e *edit) error {
	for id := range e.dirtyServices {
		path := fileOf(d.services, id)
		v := e.services[id]
		if v == nil || v.from != fromHTTP {
			if err := d.remove(path); err != nil {
				return err
			}
			continue
		}
		def := v.def
		for _, c := range sorted(slices.Values(e.checksOf(id)), func(c *check) string { return c.def.ID }) {
			if c.attached && c.from == fromHTTP {
				def.Checks = append(def.Checks, c.def)
			}
		}
		if err := d.write(path, record{Service: &def}); err != nil {
			return err
		}
	}
	for id := range e.dirtyChecks {
		path := fileOf(d.checks, id)
		var err error
		if c := e.checks[id]; c != nil && c.from == fromHTTP && !c.attached {
			err = d.write(path, record{Check: &c.def, Until: c.until})
		} else {
			err = d.remove(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// write saves a record and its tokens. The tokens go first, because a record without them would be synced with other
// permissions.
func (d *disk) write(path string, r record) error {
	if err := d.tokens.save(path, r); err != nil {
		return err
	}
	data, err := encodeRecord(r)
	if err != nil {
		return err
	}
	if err := atomicfile.Replace(path, data); err != nil {
		return catalog.Errorf(catalog.Unavailable, "save registration: %w", err) // this code shows the cause to the client
	}
	return nil
}

func (d *disk) remove(path string) error {
	if err := atomicfile.Remove(path); err != nil {
		return fmt.Errorf("delete registration: %w", err)
	}
	if err := d.tokens.drop(path); err != nil {
		return fmt.Errorf("delete the token of a registration: %w", err)
	}
	return nil
}
