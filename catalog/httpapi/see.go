package httpapi

import (
	"errors"

	"muster/catalog/acl"
	"muster/catalog/state"
)

// see returns the state as the caller may see it. Routes with a permission of their own show all of it.
func (s *Server) see(r *request) (*state.Snapshot, error) {
	snap := s.deps.State.Snapshot()
	if s.followMode(r); !r.who.asked {
		return snap, nil
	}
	if err := s.admit(r, snap.ACL()); err != nil || r.need.by != byObject {
		return snap, err
	}
	return snap.As(r.who.Caller), nil
}

// look has a finder search what the caller may see.
func (s *Server) look(r *request, find finder) (found, error) {
	snap, err := s.see(r)
	if err != nil {
		return found{}, err
	}
	r.omitted = false
	f, err := find(snap)
	if r.who.Authorizer == nil {
		return f, err
	}
	if _, lacks := errors.AsType[*acl.PermissionError](err); lacks {
		if err := s.refused(r, err); err != nil {
			return found{}, err
		}
		return s.lookAtAll(r, find)
	}
	if r.omitted = r.omitted || snap.Omitted(); r.omitted && s.reportsOmission(r) {
		return s.lookAtAll(r, find)
	}
	return f, err
}

// lookAtAll is look without regard to permissions, for report-only mode.
func (s *Server) lookAtAll(r *request, find finder) (found, error) {
	who := r.who.Caller
	r.who.Caller, r.omitted = acl.Caller{}, false
	defer func() { r.who.Caller = who }()
	return find(s.deps.State.Snapshot())
}

// sift leaves out the rows that the caller may not read. It is for what the agent itself knows; of the state, see shows the right part.
func sift[T any](s *Server, r *request, rows []T, may func(T) error) []T {
	if r.who.Authorizer == nil {
		return rows
	}
	kept := make([]T, 0, len(rows))
	for _, row := range rows {
		if may(row) == nil {
			kept = append(kept, row)
		}
	}
	if len(kept) == len(rows) || s.reportsOmission(r) {
		return rows
	}
	r.omitted = true
	return kept
}
