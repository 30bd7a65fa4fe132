package httpapi

import (
	"context"
	"crypto/subtle"
	"net/http"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
)

// identity is who makes a request.
type identity struct {
	// Caller has no authorizer where nobody is asked: ACLs are off, the route is open, or the agent's own user asks over the control socket.
	acl.Caller
	asked  bool
	secret string     // that applies; empty: there is none
	tables acl.Tables // that the caller was looked up in
	// announced says that the servers' mode decides whether the caller is asked. mode is the one that was applied last.
	announced bool
	mode      acl.Mode
}

// followMode applies the mode that the servers announce now, and reports whether it has changed. The caller must then be admitted again.
func (s *Server) followMode(r *request) (changed bool) {
	if !r.who.announced {
		return false
	}
	mode := s.deps.ACL.Announced()
	if mode == r.who.mode {
		return false
	}
	r.who = identity{asked: mode.Enabled, secret: r.who.secret, announced: true, mode: mode}
	return true
}

// secretOf returns the token of a request. The agent's default token stands in for one that is missing, at the agent that the client
// asked and nowhere else: whoever connects to a server's port must not get what that server may do.
func (s *Server) secretOf(r *request) string {
	secret := acl.Presented(r.query.Get("token"), r.Header.Get("X-Consul-Token"), r.Header.Get("Authorization"))
	if secret == "" && r.Context().Value(passedKey{}) == nil && r.Header.Get(passedHeader) == "" {
		secret = string(s.deps.ACL.Config().Tokens.Default)
	}
	return secret
}

// freshLook bounds the wait for a newer state in which an unknown token may be.
const freshLook = 2 * time.Second

// identify finds out who makes a request, and whether they may use the route at all. It is Unavailable if the token is unknown here and
// may be known to a leader that this agent cannot follow.
func (s *Server) identify(r *request) error {
	if !r.who.asked {
		return nil
	}
	tables := s.deps.State.Snapshot().ACL()
	who, err := s.lookUp(r.who.secret, tables)
	if s.needsServer(r, who, err) {
		ctx, cancel := context.WithTimeout(r.Context(), freshLook)
		defer cancel()
		if told, err := s.deps.ACL.AskServer(ctx, r.who.secret); err == nil || acl.CodeOf(err) == acl.Denied {
			return s.settle(r, tables, told, err)
		}
	}
	if acl.CodeOf(err) == acl.Denied {
		// The token may be so new that this agent has not heard of it.
		ctx, cancel := context.WithTimeout(r.Context(), freshLook)
		defer cancel()
		_, late := s.freshen(ctx, catalog.Default)
		tables = s.deps.State.Snapshot().ACL()
		who, err = s.lookUp(r.who.secret, tables)
		if late != nil && acl.CodeOf(err) == acl.Denied && !s.reportsOnly() {
			return catalog.Errorf(catalog.Unavailable, "this agent does not know the token and cannot ask the leader: %w", late)
		}
	}
	return s.settle(r, tables, who, err)
}

// needsServer reports whether a token would be refused only because this agent's copy is missing or old.
func (s *Server) needsServer(r *request, who acl.Caller, err error) bool {
	if s.deps.ACL.AskServer == nil || r.who.secret == "" {
		return false
	}
	return acl.CodeOf(err) == acl.Denied || who.AccessorID == acl.DownPolicyID && who.RequireAny(acl.Agent, acl.Write) != nil
}

// admit is identify again, with the tables of a state. It costs nothing as long as they are the same.
func (s *Server) admit(r *request, tables acl.Tables) error {
	if !r.who.asked || r.who.Authorizer != nil && r.who.tables == tables {
		return nil
	}
	who, err := s.lookUp(r.who.secret, tables)
	return s.settle(r, tables, who, err)
}

// lookUp returns who has a secret.
func (s *Server) lookUp(secret string, tables acl.Tables) (acl.Caller, error) {
	recovery := s.deps.ACL.Config().Tokens.AgentRecovery
	if recovery != "" && subtle.ConstantTimeCompare([]byte(recovery), []byte(secret)) == 1 {
		return acl.Recovery(s.cfg.Node), nil
	}
	return s.deps.ACL.Resolver.Resolve(tables, secret, time.Now())
}

// settle notes who makes a request, if they may use its route.
func (s *Server) settle(r *request, tables acl.Tables, who acl.Caller, err error) error {
	if err != nil {
		if err := s.refused(r, err); err != nil {
			return err
		}
		if who, err = s.lookUp("", tables); err != nil { // what an unknown token may do in report-only mode
			return failedACL(err)
		}
	}
	r.who.Caller, r.who.tables = who, tables
	if r.need.forSecrets && tables.Bootstrapped() == 0 && s.deps.ACL.Config().Fallback() == acl.Write {
		return nil
	}
	return s.refused(r, r.need.require(r, who, s.cfg.Node))
}

// may returns why the caller has no access to an object, or nil.
func (r *request) may(of acl.Resource, level acl.Level, name string) error {
	if r.who.Authorizer == nil {
		return nil
	}
	return r.who.Require(of, level, name)
}

// allow is may for handlers that decide outside of a read of the state. A refusal is logged.
func (s *Server) allow(r *request, of acl.Resource, level acl.Level, name string) error {
	return s.refused(r, r.may(of, level, name))
}

// passToken has a request that is passed on carry the token that applies here, and in its header: addresses get into logs.
func (s *Server) passToken(q *request, r *http.Request) {
	if s.deps.ACL == nil {
		return
	}
	r.Header.Del("Authorization")
	r.Header.Del("X-Consul-Token")
	if q.who.secret != "" {
		r.Header.Set("X-Consul-Token", q.who.secret)
	}
	if query := r.URL.Query(); query.Has("token") {
		query.Del("token")
		u := *r.URL
		u.RawQuery = query.Encode()
		r.URL = &u
	}
}

// tellPolicy says what applies where no rule does. Clients ask before they hide what they cannot see.
func (s *Server) tellPolicy(h http.Header) {
	policy := acl.DefaultConfig().DefaultPolicy
	if s.deps.ACL != nil {
		policy = s.deps.ACL.Config().DefaultPolicy
	}
	h.Set("X-Consul-Default-Acl-Policy", policy)
}
