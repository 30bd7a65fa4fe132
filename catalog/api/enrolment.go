package api

import "time"

// InvitationRequest asks for an invitation.
type InvitationRequest struct {
	Role string // server, client or datacenter
	// TTL defaults to an hour for servers and datacenters, and to a day for clients.
	TTL time.Duration `json:",omitempty"`
	// Uses is how many hosts may enroll. 0 means no limit. The default is 2 for servers, and no limit for clients.
	Uses *int `json:",omitempty"`
	// Node restricts the invitation to one host, which takes over that name.
	Node string `json:",omitempty"`
	// Services is what its hosts may register. Empty means what the last holder of Node may, or else any service.
	// [AnyService] alone means any service.
	Services []string `json:",omitempty"`
	// RevokeAfter makes its clients short-lived. The servers revoke each when it has been gone for this long.
	RevokeAfter time.Duration `json:",omitempty"`
	// Datacenter names the new datacenter that the invitation starts. It goes with the role datacenter.
	Datacenter string `json:",omitempty"`
}

// AnyService in [InvitationRequest.Services] lifts the limit that an invitation for a node would inherit.
const AnyService = "*"

// Invitation lets hosts enroll.
type Invitation struct {
	ID          string
	Role        string
	State       string // open, used, expired or revoked
	Node        string `json:",omitempty"`
	Services    []string
	Created     time.Time `json:",omitzero"` // zero if an old release has created it
	Expires     time.Time
	MaxUses     int // 0: no limit
	Uses        int
	RevokeAfter time.Duration `json:",omitempty"`
	Datacenter  string        `json:",omitempty"`
	// Text is what `muster enroll` asks for. Only the reply to the creation has it.
	Text string `json:",omitempty"`
	// Warning, in the reply to the creation, says that the limit of the node's last holder is not known, or that
	// the new servers exceed the size of the cluster.
	Warning string `json:",omitempty"`
}

// EnrolledHost is a host that has its certificate from the servers.
type EnrolledHost struct {
	Node       string
	Role       string
	Invitation string // its ID; empty for the first server
	Token      string // accessor ID
	Enrolled   time.Time
	Revoked    bool
	// RevokeAfter is how long a short-lived host may be gone. It is 0 for other hosts.
	RevokeAfter time.Duration `json:",omitempty"`
}

// ClusterCA describes the CA with which the servers issue certificates.
type ClusterCA struct {
	Generation  uint64 // rises with each step of a replacement
	Fingerprint string // SHA-256 of the certificate, in hex
	Certificate string // PEM
	Expires     time.Time
	Replacing   bool
	Lagging     []string           // live hosts that do not have this generation yet
	Datacenters []LinkedDatacenter `json:",omitempty"`
}

// LinkedDatacenter is another datacenter whose servers this one trusts, or has revoked.
type LinkedDatacenter struct {
	Name        string
	Fingerprint string `json:",omitempty"` // of the CA with which it signs
	State       string
	Reason      string `json:",omitempty"` // why it is behind or failing
}

// The states of a [LinkedDatacenter].
const (
	LinkCurrent = "current" // it trusts this datacenter's CA, and no replaced one
	LinkBehind  = "behind"
	LinkFailing = "failing" // the leader's last exchange with it has failed
	LinkRevoked = "revoked"
)

// ImportedCA is a CA that an operator hands to the servers, in PEM.
type ImportedCA struct{ Certificate, Key string }
