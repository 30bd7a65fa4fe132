package local

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/pkg/atomicfile"
)

// secrets holds the tokens to write with. A nil value means that ACLs are off, and yields empty tokens.
type secrets struct {
	own      acl.AgentTokens
	services map[string]string // tokens given at registration, by ID
	checks   map[string]string
}

// collect adds the tokens of the compared rows. Removing a check needs its token, so a check that only the catalog
// still has keeps the one in earlier, or the one that it was dropped with. The caller holds store.mu.
func (s *secrets) collect(store *Store, c *comparison, earlier *secrets) {
	if s == nil {
		return
	}
	for id := range c.want.instances {
		s.services[id] = string(store.table.services[id].def.Token)
	}
	for id := range c.have.checks {
		s.checks[id] = store.droppedTokens[id]
		if earlier != nil {
			s.checks[id] = cmp.Or(s.checks[id], earlier.checks[id])
		}
	}
	for id := range c.want.checks {
		s.checks[id] = string(store.table.checks[id].def.Token)
	}
}

// ServiceTokens returns, by service ID, the tokens that were given at registration.
func (s *Store) ServiceTokens() map[string]string {
	out := map[string]string{}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, v := range s.table.services {
		if v.def.Token != "" {
			out[id] = string(v.def.Token)
		}
	}
	return out
}

// service returns the token for a service, or for the node if id is empty.
func (s *secrets) service(id string) string {
	switch {
	case s == nil:
		return ""
	case id == "":
		return s.own.ForAgent()
	}
	return cmp.Or(s.services[id], s.own.ForServices())
}

// check returns the check's own token, or else that of its owner.
func (s *secrets) check(c *catalog.Check) string {
	if s == nil {
		return ""
	}
	return cmp.Or(s.checks[c.ID], s.service(c.ServiceID))
}

// ReadToken returns the token with which a check reads the catalog: the one that the check or its service was
// registered with. A request without a token had the permissions of the default token, so its check gets no more.
func (s *Store) ReadToken(checkID string, own acl.AgentTokens) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, known := s.table.checks[checkID]
	switch {
	case !known:
		return ""
	case c.def.Token != "":
		return string(c.def.Token)
	case c.from == fromHTTP && !c.attached:
		return string(own.Default)
	}
	service, has := s.table.services[c.def.ServiceID]
	switch {
	case !has:
		return own.ForAgent()
	case c.from == fromHTTP:
		return string(cmp.Or(service.def.Token, own.Default))
	}
	return cmp.Or(string(service.def.Token), own.ForServices())
}

// tokenFiles stores the tokens of registrations, in one file per record. They are not part of the records, because
// a reader of record version 1 rejects unknown fields.
type tokenFiles struct {
	dir  string
	have map[string]bool // names of the files that may exist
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

// update gives records the token files that they need, with a function that changes files durably. A record that is removed
// or has no token needs none.
func (t *tokenFiles) update(files []file, apply func(dir string, contents []content) error) error {
	var contents []content
	for _, f := range files {
		data, err := encodeTokens(f.record)
		if err != nil {
			return err
		}

		name := t.nameFor(f.path)
		if data != nil || t.have[name] {
			t.have[name] = true
			contents = append(contents, content{path: filepath.Join(t.dir, name), data: data})
		}
	}

	if err := apply(t.dir, contents); err != nil {
		return err
	}

	for _, c := range contents {
		if c.data == nil {
			delete(t.have, filepath.Base(c.path))
		}
	}
	return nil
}

// encodeTokens returns the content of a record's token file, or nil if it has no tokens. r may be nil.
func encodeTokens(r *record) ([]byte, error) {
	if r == nil {
		return nil, nil
	}

	kept := tokenRecord{Checks: map[string]string{}}
	if r.Check != nil {
		kept.Own = string(r.Check.Token)
	}
	if r.Service != nil {
		kept.Own = string(r.Service.Token)
		for _, c := range r.Service.Checks {
			if c.Token != "" {
				kept.Checks[c.ID] = string(c.Token)
			}
		}
	}

	if kept.Own == "" && len(kept.Checks) == 0 {
		return nil, nil
	}
	return json.Marshal(kept)
}
