package enrolment

import (
	"slices"
	"time"

	"muster/catalog"
)

// Link is what this datacenter knows of another one that it trusts. It holds nothing secret.
type Link struct {
	Datacenter string // in lower case
	Version    uint64 // rises by one with each change
	// Generation and CAs, in PEM, are those of its [Trust]. These CAs vouch only for its servers.
	Generation     uint64   `json:",omitempty"`
	CAs            []string `json:",omitempty"`
	RevokedServers []string `json:",omitempty"` // see [Host.Key]; the newest is last
	Gossip         []string `json:",omitempty"` // host:port of its servers in the WAN pool
	// Invitation and Invited are set if it started from an invitation, here or in another datacenter.
	Invitation string    `json:",omitempty"`
	Invited    time.Time `json:",omitzero"`
	// Revoked ends the trust. Barred then has the fingerprints of our own CAs of that time, whose keys it may hold.
	Revoked bool     `json:",omitempty"`
	Barred  []string `json:",omitempty"`
}

// Link returns the link to a datacenter, which may be revoked, or nil. t may be nil.
func (t *Trust) Link(datacenter string) *Link {
	if t == nil {
		return nil
	}
	for i := range t.Links {
		if catalog.EqualFold(t.Links[i].Datacenter, datacenter) {
			return &t.Links[i]
		}
	}
	return nil
}

// Active reports whether the datacenter is trusted. l may be nil.
func (l *Link) Active() bool { return l != nil && !l.Revoked }

// NextVersion returns the version of the link that replaces l. l may be nil.
func (l *Link) NextVersion() uint64 {
	if l == nil {
		return 1
	}
	return l.Version + 1
}

// WithLink returns the trust with a new or changed link. The version keeps a late update from undoing a revocation.
func (t Trust) WithLink(l Link) (*Trust, error) {
	if l.Version != t.Link(l.Datacenter).NextVersion() {
		return nil, catalog.Errorf(catalog.Unavailable, "the link to %s has just changed; try again", l.Datacenter)
	}
	t.Links = append(slices.DeleteFunc(slices.Clone(t.Links), func(old Link) bool { return old.Datacenter == l.Datacenter }), l)
	if active := slices.DeleteFunc(slices.Clone(t.Links), func(l Link) bool { return l.Revoked }); len(active) > catalog.MaxDatacenters {
		return nil, catalog.Errorf(catalog.TooLarge, "%d datacenters are linked, which is the limit: revoke one with `muster host revoke -datacenter NAME`", catalog.MaxDatacenters)
	}
	return &t, nil
}

// ErrLinked refuses a second datacenter of one name.
func ErrLinked(datacenter string) error {
	return catalog.Errorf(catalog.Conflict, "the datacenter %[1]s is linked already. If it is lost for good, first run `muster host revoke -datacenter %[1]s` in each other datacenter", datacenter)
}
