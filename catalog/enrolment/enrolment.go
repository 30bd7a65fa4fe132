// Package enrolment defines the rows with which servers admit hosts: the cluster's CA, invitations, and the hosts that
// used them. Only servers hold these rows. Package consensus/enroll has the protocol and explains the design.
//
// Field names are JSON keys in the raft log and in snapshots.
package enrolment

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
)

// Role is what a host may do in the cluster.
type Role string

// The roles of hosts.
const (
	Server Role = "server"
	Client Role = "client"
)

// Authority is a CA's certificate and private key, in PEM.
type Authority struct{ Cert, Key string }

// Trust holds the cluster's CAs. A replacement takes three steps, and each is a new generation: hosts learn to trust
// Next, then Next signs, then hosts stop trusting Previous.
type Trust struct {
	Generation uint64
	Signer     Authority
	Next       *Authority `json:",omitempty"` // trusted, and does not sign yet
	Previous   *Authority `json:",omitempty"` // trusted, and signs no more
	// Retired CAs are not trusted. Servers keep them to prove their identity to hosts that missed a replacement.
	Retired []Authority `json:",omitempty"`
}

// maxRetired is how many replacements a host may miss.
const maxRetired = 8

// Replacing reports whether a replacement of the CA is under way.
func (t *Trust) Replacing() bool { return t.Next != nil || t.Previous != nil }

// Trusted returns the CAs whose certificates are accepted, the signer first.
func (t *Trust) Trusted() []Authority {
	all := []Authority{t.Signer}
	for _, a := range []*Authority{t.Next, t.Previous} {
		if a != nil {
			all = append(all, *a)
		}
	}
	return all
}

// Known returns the trusted CAs, followed by the retired ones.
func (t *Trust) Known() []Authority { return append(t.Trusted(), t.Retired...) }

// Replace returns the first step of a replacement.
func (t Trust) Replace(next Authority) *Trust {
	t.Generation++
	t.Next = &next
	return &t
}

// Advance returns the next step of a replacement that is under way.
func (t Trust) Advance() *Trust {
	t.Generation++
	if old := t.Signer; t.Next != nil {
		t.Signer, t.Next, t.Previous = *t.Next, nil, &old
		return &t
	}
	t.Retired = append([]Authority{*t.Previous}, t.Retired[:min(len(t.Retired), maxRetired-1)]...)
	t.Previous = nil
	return &t
}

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
}

// Limits of invitations.
const (
	MaxInvitations = 1000
	MaxServices    = 256
	// KeepExpired is how long an expired invitation stays, so that its holder is told why it is refused.
	KeepExpired = 7 * 24 * time.Hour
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
	case i.Role != Server && i.Role != Client:
		return catalog.Errorf(catalog.Invalid, "Role: %.40q is neither server nor client", i.Role)
	case !i.Expires.After(i.Created):
		return catalog.Errorf(catalog.Invalid, "TTL: must be positive")
	case i.MaxUses < 0:
		return catalog.Errorf(catalog.Invalid, "Uses: %d is negative", i.MaxUses)
	case i.Node != "" && i.MaxUses != 1:
		return catalog.Errorf(catalog.Invalid, "Uses: an invitation for one node has one use")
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

// Admits returns a Denied error unless the invitation enrolls the host, at the time of its enrolment.
func (i *Invitation) Admits(h *Host) error {
	cure := fmt.Sprintf("create a new one with `muster invite create -role %s`", h.Role)
	switch state := i.State(h.Enrolled); {
	case state == StateRevoked:
		return catalog.Errorf(catalog.Denied, "the invitation %s is revoked: %s", i.ID, cure)
	case state == StateExpired:
		return catalog.Errorf(catalog.Denied, "the invitation %s expired at %s: %s", i.ID, i.Expires.Format(time.RFC3339), cure)
	case state == StateUsed:
		return catalog.Errorf(catalog.Denied, "the invitation %s is used up: %s", i.ID, cure)
	case i.Role != h.Role:
		return catalog.Errorf(catalog.Denied, "the invitation %s is for a %s, not for a %s: %s", i.ID, i.Role, h.Role, cure)
	case i.Node != "" && !catalog.EqualFold(i.Node, h.Node):
		return catalog.Errorf(catalog.Denied, "the invitation %s is for the node %s, not for %s", i.ID, i.Node, h.Node)
	}
	return nil
}

// Host is a machine that has enrolled. Its key identifies it, and stays the same when its certificate is renewed. The
// row of a revoked host is never deleted.
type Host struct {
	Key        string // SHA-256 of its public key, in hex
	Node       string
	Role       Role
	Invitation string `json:",omitempty"` // its ID; empty for the first server
	Token      string // accessor of its token
	Policy     string // ID of that token's policy
	Enrolled   time.Time
	Revoked    bool `json:",omitempty"`
}

// ErrNameOfServer refuses a server's name to a client. The server would be locked out, and keep its vote.
func ErrNameOfServer(node string) error {
	return catalog.Errorf(catalog.Conflict, "%[1]s is a server, so only an invitation with `-role server -node %[1]s` releases its name. For a client, choose another name with -node, or first run `muster host revoke %[1]s`", node)
}

// Admission enrolls a host and creates its token.
type Admission struct {
	Host   Host
	Policy acl.Policy
	Token  acl.Token
}

// NewAdmission returns the admission of a host that may register the given services, or any if there are none. The
// names must be valid. newID returns random UUIDs.
func NewAdmission(h Host, services []string, newID func() string) *Admission {
	h.Token, h.Policy = newID(), newID()
	var rules strings.Builder
	rule := func(resource, name, level string) {
		fmt.Fprintf(&rules, "%s %q { policy = %q }\n", resource, name, level)
	}
	rule("node", h.Node, "write")
	rule("agent", h.Node, "write")
	rule("node_prefix", "", "read")
	rule("query_prefix", "", "read")
	if len(services) == 0 {
		rule("service_prefix", "", "write")
	} else {
		rule("service_prefix", "", "read")
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(services))) {
		rule("service", name, "write")
	}
	rules.WriteString("operator = \"read\"\n")
	about := "enrolled host " + h.Node
	return &Admission{
		Host:   h,
		Policy: acl.Policy{ID: h.Policy, Name: "host-" + h.Policy, Description: about, Rules: rules.String()},
		Token: acl.Token{
			AccessorID: h.Token, SecretID: newID(), Description: about, CreateTime: h.Enrolled,
			Grants: acl.Grants{Policies: []acl.Link{{ID: h.Policy}}},
		},
	}
}
