package enrolment

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
)

// Invitation lets hosts enroll. It holds only the hash of its secret.
type Invitation struct {
	ID         string
	SecretHash acl.SecretHash
	Role       Role
	// Node, if set, is the only name that the invitation enrolls. It releases that name from its present holder.
	Node     string   `json:",omitempty"`
	Services []string `json:",omitempty"` // what its hosts may register; empty: any service
	Created  time.Time
	Expires  time.Time
	MaxUses  int  `json:",omitempty"` // 0: no limit
	Uses     int  `json:",omitempty"`
	Revoked  bool `json:",omitempty"`
	// RevokeAfter, if set, makes its hosts short-lived. The leader revokes each when it has been gone for this long.
	RevokeAfter time.Duration `json:",omitempty"`
	// Datacenter is the name of the datacenter that it starts, in lower case. It is set with the role [Datacenter].
	Datacenter string `json:",omitempty"`
}

// Limits of invitations.
const (
	MaxInvitations = 1000
	MaxServices    = 256
	// KeepExpired is how long an expired invitation stays, so that its holder is told why it is refused.
	KeepExpired = 7 * 24 * time.Hour
	// MinRevokeAfter leaves time for the restart of an agent.
	MinRevokeAfter = 5 * time.Second
)

// InvitationID returns the public name of the invitation with a secret.
func InvitationID(secret string) string {
	sum := sha256.Sum256([]byte("invitation " + secret))
	return hex.EncodeToString(sum[:6])
}

// Matches reports whether secret is the invitation's.
func (i *Invitation) Matches(secret string) bool {
	hash := acl.HashSecret(secret)
	return subtle.ConstantTimeCompare(hash[:], i.SecretHash[:]) == 1
}

// Validate returns an Invalid error for a new invitation that cannot be used.
func (i *Invitation) Validate() error {
	switch {
	case (i.Role == Datacenter) != (i.Datacenter != ""):
		return catalog.Errorf(catalog.Invalid, "Datacenter: it goes with the role datacenter, and that role needs it")
	case i.Role == Datacenter && (i.MaxUses != 1 || i.Node != "" || len(i.Services) > 0):
		return catalog.Errorf(catalog.Invalid, "Datacenter: such an invitation has one use, and names no node and no services")
	case i.Role == Datacenter && catalog.ValidServiceName(i.Datacenter) != nil:
		return catalog.Errorf(catalog.Invalid, "Datacenter: %.80q is no DNS label, such as fra1", i.Datacenter)
	case i.Role != Server && i.Role != Client && i.Role != Datacenter:
		return catalog.Errorf(catalog.Invalid, "Role: %.40q is neither server nor client", i.Role)
	case !i.Expires.After(i.Created):
		return catalog.Errorf(catalog.Invalid, "TTL: must be positive")
	case i.MaxUses < 0:
		return catalog.Errorf(catalog.Invalid, "Uses: %d is negative", i.MaxUses)
	case i.Node != "" && i.MaxUses != 1:
		return catalog.Errorf(catalog.Invalid, "Uses: an invitation for one node has one use")
	case i.RevokeAfter != 0 && i.Role != Client:
		return catalog.Errorf(catalog.Invalid, "RevokeAfter: only clients can be short-lived")
	case i.RevokeAfter != 0 && i.RevokeAfter < MinRevokeAfter:
		return catalog.Errorf(catalog.Invalid, "RevokeAfter: %v is too short for a restart, the least is %v", i.RevokeAfter, MinRevokeAfter)
	case len(i.Services) > MaxServices:
		return catalog.Errorf(catalog.Invalid, "Services: %d names, the limit is %d", len(i.Services), MaxServices)
	}
	if err := catalog.ValidNodeName(i.Node); i.Node != "" && err != nil {
		return catalog.Errorf(catalog.Invalid, "Node: %w", err)
	}
	for _, name := range i.Services {
		if err := catalog.ValidServiceName(name); err != nil {
			return catalog.Errorf(catalog.Invalid, "Services: %w", err)
		}
	}
	return nil
}

// The states of an invitation.
const (
	StateOpen    = "open"
	StateUsed    = "used"
	StateExpired = "expired"
	StateRevoked = "revoked"
)

// State says whether the invitation can be used at a time, or why not.
func (i *Invitation) State(now time.Time) string {
	switch {
	case i.Revoked:
		return StateRevoked
	case !now.Before(i.Expires):
		return StateExpired
	case i.MaxUses > 0 && i.Uses >= i.MaxUses:
		return StateUsed
	}
	return StateOpen
}

// checkOpen returns a Denied error unless the invitation can be used at a time.
func (i *Invitation) checkOpen(now time.Time, cure string) error {
	switch i.State(now) {
	case StateRevoked:
		return catalog.Errorf(catalog.Denied, "the invitation %s is revoked: %s", i.ID, cure)
	case StateExpired:
		return catalog.Errorf(catalog.Denied, "the invitation %s expired at %s: %s", i.ID, i.Expires.Format(time.RFC3339), cure)
	case StateUsed:
		return catalog.Errorf(catalog.Denied, "the invitation %s is used up: %s", i.ID, cure)
	}
	return nil
}

// Admits returns a Denied error unless the invitation enrolls the host, at the time of its enrolment.
func (i *Invitation) Admits(h *Host) error {
	cure := fmt.Sprintf("create a new one with `muster invite create -role %s`", h.Role)
	switch err := i.checkOpen(h.Enrolled, cure); {
	case i.Role == Datacenter:
		return catalog.Errorf(catalog.Denied, "the invitation %s starts the datacenter %s, and enrolls no host here: upgrade muster on the new host", i.ID, i.Datacenter)
	case err != nil:
		return err
	case i.Role != h.Role:
		return catalog.Errorf(catalog.Denied, "the invitation %s is for a %s, not for a %s: %s", i.ID, i.Role, h.Role, cure)
	case i.Node != "" && !catalog.EqualFold(i.Node, h.Node):
		return catalog.Errorf(catalog.Denied, "the invitation %s is for the node %s, not for %s", i.ID, i.Node, h.Node)
	}
	return nil
}

// AdmitsDatacenter returns a Denied error unless the invitation starts the datacenter, at the time of the link.
func (i *Invitation) AdmitsDatacenter(l *Link) error {
	switch {
	case i.Role != Datacenter:
		return catalog.Errorf(catalog.Denied, "the invitation %s is for a %s, not for a datacenter: create one with `muster invite create -datacenter NAME`", i.ID, i.Role)
	case i.Datacenter != l.Datacenter:
		return catalog.Errorf(catalog.Denied, "the invitation %s is for the datacenter %s, not for %.80q", i.ID, i.Datacenter, l.Datacenter)
	}
	return i.checkOpen(l.Invited, "a new datacenter needs one from `muster invite create -datacenter NAME`, and more hosts of "+i.Datacenter+" need one from there")
}
