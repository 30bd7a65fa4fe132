package local

import (
	"cmp"

	"muster/catalog"
	"muster/catalog/acl"
)

// secrets are the tokens to write with. Nil: ACLs are off, and no command has one.
type secrets struct {
	own      acl.AgentTokens
	services map[string]string // that came with registrations, by ID
	checks   map[string]string
}

// secrets returns the tokens of what is registered.
func (s *Store) secrets(own acl.AgentTokens) *secrets {
	out := &secrets{own: own, services: map[string]string{}, checks: map[string]string{}}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, v := range s.table.services {
		if v.def.Token != "" {
			out.services[id] = string(v.def.Token)
		}
	}
	for id, c := range s.table.checks {
		if c.def.Token != "" {
			out.checks[id] = string(c.def.Token)
		}
	}
	return out
}

// service returns the token for a service, or with "" for the node.
func (s *secrets) service(id string) string {
	switch {
	case s == nil:
		return ""
	case id == "":
		return s.own.ForAgent()
	}
	return cmp.Or(s.services[id], s.own.ForServices())
}

// check returns the token for a check: its own, else that of its owner.
func (s *secrets) check(c *catalog.Check) string {
	if s == nil {
		return ""
	}
	return cmp.Or(s.checks[c.ID], s.service(c.ServiceID))
}

// inherit keeps the earlier tokens of checks that only the catalog still has. Removing a check needs its token.
func (s *secrets) inherit(earlier *secrets, want, have rows) {
	if s == nil || earlier == nil {
		return
	}
	for id, secret := range earlier.checks {
		if want.checks[id] == nil && have.checks[id] != nil {
			s.checks[id] = secret
		}
	}
}
