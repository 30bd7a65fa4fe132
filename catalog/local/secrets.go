package local

import (
	"cmp"

	"muster/catalog"
	"muster/catalog/acl"
)

// secrets holds the tokens to write with. A nil value means that ACLs are off, and yields empty tokens.
type secrets struct {
	own      acl.AgentTokens
	services map[string]string // tokens given at registration, by ID
	checks   map[string]string
}

// secrets collects the tokens of all registrations.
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

// inherit keeps the earlier tokens of checks that only the catalog still has, because removing a check needs its token.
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
