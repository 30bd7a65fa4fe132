package local

import (
	"cmp"

	"muster/catalog/acl"
)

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
