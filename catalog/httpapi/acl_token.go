package httpapi

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/state"
)

// tokenFor returns a token as a caller may see it.
func tokenFor(who acl.Caller, t acl.Token) acl.Token {
	if t.AccessorID != who.AccessorID && !who.Decide(acl.ACL, "").Allows(acl.Write) {
		return t.Hide()
	}
	return t
}

func listTokens(r *request, snap *state.Snapshot, who acl.Caller) (found, error) {
	now, list := time.Now(), []acl.Token{}
	filter, method := acl.TokenFilter{Policy: r.query.Get("policy"), Role: r.query.Get("role"), Service: r.query.Get("servicename")}, r.query.Get("authmethod")
	given := slices.DeleteFunc([]string{filter.Policy, filter.Role, filter.Service, method}, func(s string) bool { return s == "" })
	if len(given) > 1 {
		return found{}, catalog.Errorf(catalog.Invalid, "can only filter by one of policy, role, servicename, authmethod")
	}
	if method == "" { // no token comes from a login
		for t := range snap.ACL().Tokens(filter) {
			if !t.Expired(now) {
				list = append(list, tokenFor(who, t))
			}
		}
	}
	return found{value: list, mark: snap.TokensMark()}, nil
}

func (s *Server) readToken(r *request, snap *state.Snapshot, who acl.Caller) (found, error) {
	accessor, err := r.name("accessor")
	if err != nil {
		return found{}, err
	}
	return s.foundToken(r, snap, who, accessor)
}

// readOwnToken shows the token of the request, with its secret. The anonymous token is nobody's own.
func (s *Server) readOwnToken(r *request, snap *state.Snapshot, who acl.Caller) (found, error) {
	if r.who.secret == "" {
		return found{}, acl.ErrNoToken
	}
	return s.foundToken(r, snap, who, who.AccessorID)
}

// foundToken returns a token, with ?expanded all that decides what it may do.
func (s *Server) foundToken(r *request, snap *state.Snapshot, who acl.Caller, accessor string) (found, error) {
	t, known := snap.ACL().Token(accessor)
	if !known || t.Expired(time.Now()) {
		return found{}, acl.ErrNoToken
	}
	t = tokenFor(who, t)
	if !r.has("expanded") {
		return found{value: t, mark: snap.TokensMark()}, nil
	}
	whole, err := snap.ACL().Expand(t)
	cfg := s.deps.ACL.Config()
	whole.AgentACLDefaultPolicy, whole.AgentACLDownPolicy, whole.ResolvedByAgent = cfg.DefaultPolicy, cfg.DownPolicy, s.cfg.Node
	return found{value: whole, mark: snap.TokensMark()}, err
}
