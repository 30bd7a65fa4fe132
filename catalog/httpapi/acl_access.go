package httpapi

import (
	"time"

	"github.com/google/uuid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
)

// aclFinder answers a read of ACLs for a caller who may read them.
type aclFinder func(r *request, snap *state.Snapshot, who acl.Caller) (found, error)

// readACL serves a read.
func (s *Server) readACL(find aclFinder) handler {
	return func(r *request) (answer, error) {
		a, err := s.read(r, func(snap *state.Snapshot) (found, error) { return find(r, snap, r.who.Caller) })
		return a, failedACL(err)
	}
}

// writeACL serves a change. The answer is the row as it is then, or true for one that is gone.
func (s *Server) writeACL(draft aclDraft) handler {
	return func(r *request) (answer, error) {
		snap, err := s.currentACL(r)
		if err == nil {
			err = s.admit(r, snap.ACL())
		}
		if err != nil {
			return answer{}, failedACL(err)
		}
		c, err := draft(r, snap.ACL(), r.who.Caller)
		if err == nil {
			snap, err = s.changeACL(r, c)
		}
		if err != nil {
			return answer{}, failedACL(err)
		}
		a, err := written(snap.ACL(), c)
		return a, failedACL(err)
	}
}

// currentACL returns the state with all that was written before the request. The policy that a new token names may have been made a moment
// ago, by way of another server.
func (s *Server) currentACL(r *request) (*state.Snapshot, error) {
	if _, err := s.freshen(r.Context(), catalog.Default); err != nil {
		return nil, err
	}
	return s.deps.State.Snapshot(), nil
}

// changeACL commits a change and returns the state that has it.
func (s *Server) changeACL(r *request, c acl.Change) (*state.Snapshot, error) {
	if err := s.takesACL(); err != nil {
		return nil, err
	}
	if _, err := s.apply(r, &command.ChangeACL{Change: c}); err != nil {
		return nil, err
	}
	return s.currentACL(r)
}

// takesACL returns why ACLs cannot be changed yet, with the servers that must be upgraded first.
func (s *Server) takesACL() error {
	err := s.deps.State.Snapshot().TakesACL()
	if err == nil {
		return nil
	}
	if older := s.deps.ACL.OlderServers(); len(older) > 0 {
		return catalog.Errorf(catalog.CodeOf(err), "%w; upgrade %q", err, older)
	}
	return err
}

// decodeACL reads the token, policy or role of a request. An empty one would be a token that is of no use, or an update that takes everything away.
func (r *request) decodeACL(into any) error {
	if len(r.body) == 0 {
		return catalog.Errorf(catalog.Invalid, "body: is missing, send an object in JSON")
	}
	return acl.DecodeBody(r.body, into)
}

// written answers with the row that a change has made.
func written(t acl.Tables, c acl.Change) (answer, error) {
	var row any = true
	known := true
	switch {
	case c.SetToken != nil:
		row, known = t.Token(c.SetToken.AccessorID)
	case c.SetPolicy != nil:
		row, known = t.Policy(c.SetPolicy.ID)
	case c.SetRole != nil:
		row, known = t.Role(c.SetRole.ID)
	}
	if !known {
		return answer{}, catalog.Errorf(catalog.NotFound, "it was written, but somebody has deleted it since")
	}
	return reply(row), nil
}

// failedACL gives an error the code by which clients of Consul know it. For what contradicts other rows that is the one of bad input.
func failedACL(err error) error {
	code := catalog.CodeOf(err)
	if code == catalog.Internal {
		code = catalog.Code(acl.CodeOf(err))
	}
	switch code {
	case "":
		return nil
	case catalog.Conflict:
		code = catalog.Invalid
	}
	return catalog.Errorf(code, "%w", err)
}

// newRow returns what a new token, policy or role takes from outside.
func newRow() acl.Fresh {
	return acl.Fresh{ID: uuid.NewString(), Secret: uuid.NewString(), Now: time.Now().UTC()}
}
