package enroll

import (
	"errors"
	"slices"

	"muster/catalog"
	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// temporary is a failure that may end without a person's help.
type temporary struct{ error }

func (t temporary) Unwrap() error { return t.error }

// Temporary marks an error for [IsTemporary], and keeps its text.
func Temporary(err error) error { return temporary{err} }

// IsTemporary reports whether waiting can cure a failed enrolment: a server is not up, the cluster has no leader, or a
// clock is not set yet. One such server is enough, even if another address now belongs to another cluster.
//
// The leader's refusal is final, unless it is Busy. To repeat it would also use up the attempts of all hosts behind the
// same address.
func IsTemporary(err error) bool {
	_, is := errors.AsType[temporary](err)
	return is
}

// busyIfHolderIsGone makes the refusal of a name temporary if it belongs to a client that has failed or left. A cloud
// recreates a host under its old name, which is free once the former host is revoked. Only a valid invitation gets this
// far.
func (s *Server) busyIfHolderIsGone(snap *state.Snapshot, node string, refusal error) error {
	holder, _ := snap.HostNamed(node)
	if catalog.CodeOf(refusal) != catalog.Conflict || holder == nil || holder.Role != enrolment.Client {
		return refusal
	}

	members, _ := s.Node.Members()
	goneFromGossip := slices.ContainsFunc(members, func(m gossip.Member) bool {
		return catalog.EqualFold(m.Name, node) && m.Status != gossip.Alive
	})
	if lives(snap, node) && !goneFromGossip {
		return refusal
	}

	until := "`muster host revoke " + holder.Node + "`"
	if holder.ShortLived() {
		until = "it has been gone for " + holder.RevokeAfter.String()
	}
	return catalog.Errorf(catalog.Busy, "%v. That client does not run, and keeps its name until %s", refusal, until)
}
