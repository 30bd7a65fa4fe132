package state

import (
	"fmt"

	"muster/catalog"
	"muster/catalog/acl"
)

// A host's own token may write its node and often all services, which would let it undo an operator's hold. So a command
// names who changes a hold. Authorize checks that name, and the state checks it against the stored hold: an operator's
// hold may commit between the two.

// HoldOwner returns who owns the holds that a token sets.
func (s *Snapshot) HoldOwner(accessor string) *catalog.HoldOwner {
	return tablesOf(s).holdOwner(accessor)
}

func (t *tables) holdOwner(accessor string) *catalog.HoldOwner {
	for h := range t.hosts.all() {
		if h.Token == accessor && accessor != "" {
			return &catalog.HoldOwner{Node: h.Node, Key: h.Key}
		}
	}
	return new(catalog.HoldOwner)
}

// changeHold requires write on all that a selection can match. A host's token must also name its host, and own the hold.
func (p authorizer) changeHold(s *catalog.Selection, named *catalog.HoldOwner) error {
	if err := s.Require(p.Caller, acl.Write); err != nil {
		return err
	}
	owner := p.holdOwner(p.AccessorID)
	if owner.Key != "" && p.level >= catalog.LevelFields && (named == nil || *named != *owner) {
		return holdDenial("a host's token sets and lifts holds only in that host's name")
	}
	return p.requireHoldOwner(s, owner)
}

// requireHoldOwner returns a Denied error if the hold with a selection is not one that the owner may change.
func (t *tables) requireHoldOwner(s *catalog.Selection, by *catalog.HoldOwner) error {
	h := t.hold(s.String())
	if by.MayChange(h) {
		return nil
	}
	return holdDenial(fmt.Sprintf("the token of the host %s changes only the holds that it has set, and that on %s is not one; use a management token",
		by.Node, h.ID))
}

func holdDenial(text string) error {
	return catalog.Errorf(catalog.Denied, "%w", &acl.PermissionError{Resource: acl.Operator, Level: acl.Write, Text: text})
}
