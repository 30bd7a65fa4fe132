package enroll

import (
	"cmp"
	"context"
	"crypto/x509"
	"slices"

	"muster/catalog"
	"muster/catalog/enrolment"
	"muster/catalog/state"
)

// KeyringRequest is a part of `muster keyring` that a linked datacenter passes on. Without a field it lists the keys.
type KeyringRequest struct {
	Install, Use, Remove string `json:",omitempty"`
}

// description is what a datacenter says about its trust.
type description struct {
	Own enrolment.Link
	// Left has the fingerprints of the CAs with which it signs no more.
	Left []string `json:",omitempty"`
	// Yours is the generation of the asking datacenter that it has stored. It is 0 if it does not trust the asking server.
	Yours uint64 `json:",omitempty"`
}

// maxRevokedServers is how many of its revoked servers a datacenter names. The others keep four times as many.
const maxRevokedServers = 256

// describe answers the leader of another datacenter. Anyone gets the certificates of the CAs: two datacenters that
// have both replaced theirs during a partition could not prove more. Only linked servers learn of other datacenters.
func (s *Server) describe(chain []*x509.Certificate) reply {
	if !s.Raft.IsLeader() && s.Raft.Leader() == "" { // it may be revoked, and not know it
		return reply{Error: errNoLeader, Code: catalog.Unavailable}
	}
	snap := s.Node.Snapshot()
	trust := snap.Trust() // the handshake needed it
	left := trust.Retired
	if trust.Previous != nil {
		left = append(slices.Clone(left), *trust.Previous)
	}
	r := reply{Description: &description{Own: s.ownLink(snap), Left: FingerprintsOf(certsOf(left))}}
	if link, _ := s.Node.Issuer().linkOf(trust, chain); link != nil { // a revoked caller is told so by Yours
		r.Description.Yours, r.Links = link.Generation, introductions(trust, link.Datacenter)
	}
	return r
}

// ownLink returns this datacenter as others store it.
func (s *Server) ownLink(snap *state.Snapshot) enrolment.Link {
	trust := snap.Trust()
	own := enrolment.Link{Datacenter: catalog.Fold(s.Node.Issuer().Datacenter), Version: 1, Generation: trust.Generation, CAs: certsOf(trust.Trusted())}
	revoked := slices.DeleteFunc(snap.Hosts(), func(h *enrolment.Host) bool { return !h.Revoked || h.Role != enrolment.Server })

	// The latest revocation must be among those named, even if its server enrolled before all others.
	slices.SortStableFunc(revoked, func(a, b *enrolment.Host) int {
		return cmp.Or(cmp.Compare(a.RevokeIndex, b.RevokeIndex), a.Enrolled.Compare(b.Enrolled))
	})

	for _, h := range last(revoked, maxRevokedServers) {
		own.RevokedServers = append(own.RevokedServers, h.Key)
	}
	return own
}

func last[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }

// introductions returns the links for a datacenter, without its own. It asks each of them for the rest.
func introductions(trust *enrolment.Trust, to string) (links []enrolment.Link) {
	for _, l := range trust.Links {
		if l.Datacenter != to {
			l.Version, l.RevokedServers, l.Barred = 1, nil, nil
			links = append(links, l)
		}
	}
	return links
}

// changeKeys serves a server of a linked datacenter without a token. It has the gossip key, and could change it by gossip.
func (s *Server) changeKeys(ctx context.Context, q KeyringRequest, chain []*x509.Certificate) (r reply, err error) {
	switch linked, err := s.Node.Issuer().CheckLinked(s.Node.Snapshot().Trust(), chain); {
	case err != nil:
		return r, catalog.Errorf(catalog.Denied, "%w", err)
	case !linked:
		return r, catalog.Errorf(catalog.Denied, "the caller is no server of a linked datacenter: see `muster tls ca status` in %s", s.Node.Issuer().Datacenter)
	}
	r.Keyrings, err = s.Keyring(ctx, q)
	return r, err
}
