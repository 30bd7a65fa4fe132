// Package enrolment defines the rows with which servers admit hosts: the cluster's CA, invitations, and the hosts that
// used them. Only servers hold these rows. Package consensus/enroll has the protocol and explains the design.
//
// Field names are JSON keys in the raft log and in snapshots.
package enrolment

import "time"

// Role is what a host may do in the cluster.
type Role string

// The roles of hosts.
const (
	Server Role = "server"
	Client Role = "client"
	// Datacenter is only for invitations. Their holder starts a new datacenter, and becomes no host of this one.
	Datacenter Role = "datacenter"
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
	// Links are the other datacenters that this one trusts, or has revoked. They change within a generation.
	Links []Link `json:",omitempty"`
	// Forgotten is the latest enrolment of a revoked host whose row was deleted, apart from short-lived ones.
	Forgotten time.Time `json:",omitzero"`
}

// maxRetired is how many replacements a host may miss.
const maxRetired = 8

// Replacing reports whether a replacement of the CA is under way.
func (t *Trust) Replacing() bool { return t.Next != nil || t.Previous != nil }

// Newest returns the CA that signs when a replacement has ended.
func (t *Trust) Newest() Authority {
	if t.Next != nil {
		return *t.Next
	}
	return t.Signer
}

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
