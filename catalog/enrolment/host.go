package enrolment

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"uuid"

	"muster/catalog"
	"muster/catalog/acl"
)

// Host is a machine that has enrolled. Its key identifies it, and stays the same when its certificate is renewed.
type Host struct {
	Key        string // SHA-256 of its public key, in hex
	Node       string
	Role       Role
	Invitation string `json:",omitempty"` // its ID; empty for the first server
	// Adopted means that the host was a node of an open cluster, and has enrolled under that name.
	Adopted  bool   `json:",omitempty"`
	Token    string // accessor of its token
	Policy   string // ID of that token's policy
	Enrolled time.Time
	Revoked  bool `json:",omitempty"`
	// Services is what a revoked host could register, as [ServicesIn] returns it. Until the revocation its policy says so.
	Services []string `json:",omitempty"`
	// HadPrefix says that it could also register the services with some prefix, which Services lacks.
	HadPrefix bool `json:",omitempty" level:"11"`
	// Marked means that all its certificates are refused once its row is gone. That holds for the clients that enrolled
	// at [catalog.LevelHosts] or later. The row of any other host must stay, because it is the revocation.
	Marked bool `json:",omitempty"`
	// RevokeAfter is that of its invitation. Ended is when the leader found a marked host revoked, or revoked it.
	RevokeAfter time.Duration `json:",omitempty"`
	Ended       time.Time     `json:",omitzero"`
	// Lapsed means that it was revoked only for its absence, so it may return. An operator's revocation of the name clears it.
	Lapsed bool `json:",omitempty" level:"6"`
	// Former is the key that a host had before it lapsed and returned.
	Former string `json:",omitempty" level:"6"`
	// RevokeIndex is the raft index at which a server was revoked. Linked datacenters are told of the latest revocations.
	RevokeIndex uint64 `json:",omitempty" level:"8"`
}

const (
	// KeepEnded is how long the row of a marked host stays after its revocation, at least.
	KeepEnded = 7 * 24 * time.Hour
	// MaxEnded is how many rows stay longer than that: the newest of those that are not short-lived.
	MaxEnded = 5000
)

// Description is the description with which the host's token and policy are created.
func (h *Host) Description() string { return "enrolled host " + h.Node }

// ShortLived reports whether the leader revokes the host when it stays away.
func (h *Host) ShortLived() bool { return h.RevokeAfter > 0 }

// ReturnsAs returns a Denied error unless h, which may be nil, has lapsed and next takes its place.
func (h *Host) ReturnsAs(next *Host) error {
	if h == nil || !h.Lapsed || h.Role != next.Role || !catalog.EqualFold(h.Node, next.Node) {
		return catalog.Errorf(catalog.Denied, "%[1]s cannot return by itself: admit it with `muster invite create -node %[1]s`", next.Node)
	}
	return nil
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

// RandomID returns a random UUID.
func RandomID() string { return uuid.New().String() }

// NewAdmission returns the admission of a host that may register the given services, or any if there are none. The
// names must be valid. newID is [RandomID], except in tests that need fixed IDs.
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
	about := h.Description()
	return &Admission{
		Host:   h,
		Policy: acl.Policy{ID: h.Policy, Name: policyPrefix + h.Policy, Description: about, Rules: rules.String()},
		Token: acl.Token{
			AccessorID: h.Token, SecretID: newID(), Description: about, CreateTime: h.Enrolled,
			Grants: acl.Grants{Policies: []acl.Link{{ID: h.Policy}}},
		},
	}
}
