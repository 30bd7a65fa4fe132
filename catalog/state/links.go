package state

import (
	"muster/catalog"
	"muster/catalog/enrolment"
)

// setLink stores the link to another datacenter.
func (t *tx) setLink(l *enrolment.Link) error {
	if t.trust == nil {
		return catalog.Errorf(catalog.Conflict, "the servers have no CA")
	}
	next, err := t.trust.WithLink(*l)
	if err != nil {
		return err
	}
	t.trust = next
	t.notify(watchTrust())
	return nil
}

// admitDatacenter links a new datacenter, and uses up its invitation.
func (t *tx) admitDatacenter(l *enrolment.Link) error {
	if err := t.mayLink(l); err != nil {
		return err
	}
	if err := t.setLink(l); err != nil {
		return err
	}
	used := *t.invitation(l.Invitation)
	used.Uses++
	put(t, &t.invitations, &used)
	return nil
}

func (t *tables) mayLink(l *enrolment.Link) error {
	invitation := t.invitation(l.Invitation)
	if invitation == nil {
		return catalog.Errorf(catalog.Denied, "the invitation is not known")
	}
	if err := invitation.AdmitsDatacenter(l); err != nil {
		return err
	}
	if t.trust.Link(l.Datacenter).Active() {
		return enrolment.ErrLinked(l.Datacenter)
	}
	return nil
}

// MayLink returns the error with which the admission of a datacenter would fail. It keeps refused attempts out of the log.
func (s *Snapshot) MayLink(l *enrolment.Link) error { return tablesOf(s).mayLink(l) }
