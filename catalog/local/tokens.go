package local

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/pkg/atomicfile"
)

// tokenFiles stores the tokens of registrations, in one file per record. They are not part of the records, because
// older releases reject records with unknown fields.
type tokenFiles struct {
	dir  string
	have map[string]bool // names of the existing files
}

// tokenRecord holds the tokens of one record: that of the service or check, and those of attached checks by ID. Its
// field names are stored as JSON keys.
type tokenRecord struct {
	Own    string            `json:",omitempty"`
	Checks map[string]string `json:",omitempty"`
}

func openTokens(dir string) (*tokenFiles, error) {
	t := &tokenFiles{dir: dir, have: map[string]bool{}}
	if err := atomicfile.Dir(dir); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
	for _, f := range files {
		t.have[f.Name()] = true
	}
	return t, err
}

// nameFor returns the name of the token file for a record's path.
func (t *tokenFiles) nameFor(record string) string {
	return filepath.Base(filepath.Dir(record)) + "-" + filepath.Base(record)
}

// restore loads a record's tokens into it.
func (t *tokenFiles) restore(path string, r *record) error {
	name := t.nameFor(path)
	if !t.have[name] {
		return nil
	}
	data, err := os.ReadFile(filepath.Join(t.dir, name))
	var kept tokenRecord
	if err == nil {
		err = json.Unmarshal(data, &kept)
	}
	switch {
	case err != nil:
		return err
	case r.Check != nil:
		r.Check.Token = acl.Secret(kept.Own)
	default:
		r.Service.Token = acl.Secret(kept.Own)
		for i := range r.Service.Checks {
			c := &r.Service.Checks[i]
			c.Token = acl.Secret(kept.Checks[c.ID])
		}
	}
	return nil
}

// save writes a record's tokens, or removes the file if it has none.
func (t *tokenFiles) save(path string, r record) error {
	var kept tokenRecord
	if r.Check != nil {
		kept.Own = string(r.Check.Token)
	}
	if r.Service != nil {
		kept.Own = string(r.Service.Token)
		for _, c := range r.Service.Checks {
			if c.Token != "" {
				if kept.Checks == nil {
					kept.Checks = map[string]string{}
				}
				kept.Checks[c.ID] = string(c.Token)
			}
		}
	}
	if kept.Own == "" && kept.Checks == nil {
		return t.drop(path)
	}
	data, err := json.Marshal(kept)
	if err != nil {
		return err
	}
	name := t.nameFor(path)
	if err := atomicfile.Replace(filepath.Join(t.dir, name), data); err != nil {
		return catalog.Errorf(catalog.Unavailable, "save the token of a registration: %w", err)
	}
	t.have[name] = true
	return nil
}

func (t *tokenFiles) drop(path string) error {
	name := t.nameFor(path)
	if !t.have[name] {
		return nil
	}
	if err := atomicfile.Remove(filepath.Join(t.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	delete(t.have, name)
	return nil
}
