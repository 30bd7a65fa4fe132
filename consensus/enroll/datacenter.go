package enroll

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/consensus/certs"
)

// LinkDatacenter presents the ticket for a new datacenter, and returns the trust and the settings to found it with. The
// inviting datacenter learns only the certificate of the new CA. It may be repeated with the same CA.
func LinkDatacenter(ctx context.Context, dial Dial, t Ticket, ca enrolment.Authority) (*enrolment.Trust, Cluster, error) {
	own, err := tls.X509KeyPair([]byte(ca.Cert), []byte(ca.Key)) // the handshake proves that the CA is this host's
	if err != nil {
		return nil, Cluster{}, fmt.Errorf("the new CA: %w", err)
	}
	c := client{dial: dial, name: t.Name, cas: []string{t.CA}, own: &own}
	r, err := c.askLeader(ctx, t.Servers, request{Secret: t.Secret, Role: enrolment.Datacenter, Datacenter: t.Datacenter})
	if err != nil {
		return nil, Cluster{}, err
	}
	if len(r.Links) == 0 {
		return nil, Cluster{}, errors.New("the server has named no datacenter to trust: see its log")
	}
	return &enrolment.Trust{Generation: 1, Signer: ca, Links: r.Links}, r.Cluster, nil
}

// admitDatacenter links a new datacenter, unless the same request has linked it before. ca is the certificate of the
// handshake.
func (s *Server) admitDatacenter(ctx context.Context, q request, ca *x509.Certificate, source string) (reply, error) {
	snap := s.Node.Snapshot()
	invitation, err := invitationWith(snap, q.Secret)
	if err != nil {
		return reply{}, err
	}
	stored := snap.Trust().Link(q.Datacenter)
	link := &enrolment.Link{
		Datacenter: q.Datacenter, Version: stored.NextVersion(), Generation: 1, CAs: []string{string(certs.Encode(ca.Raw))},
		Invitation: invitation.ID, Invited: time.Now().UTC(),
	}
	repeated := stored.Active() && stored.Invitation == invitation.ID && slices.Equal(stored.CAs, link.CAs) && invitation.State(link.Invited) == enrolment.StateUsed
	if !repeated {
		if err := snap.MayLink(link); err != nil {
			return reply{}, err
		}
		if err := checkCAs(link.CAs); err != nil {
			return reply{}, catalog.Errorf(catalog.Invalid, "the new datacenter: %w", err)
		}
		if _, err := s.Raft.Apply(ctx, &command.ChangeEnrolment{AdmitDatacenter: link}); err != nil {
			return reply{}, err
		}
		s.Logger.Info("datacenter linked", "datacenter", link.Datacenter, "invitation", invitation.ID, "remote", source)
	}
	own := s.ownLink(snap)
	r := reply{Grant: Grant{Cluster: Cluster{Datacenter: link.Datacenter, Domain: s.Node.Issuer().Domain}}}
	r.Cluster.Primary = cmp.Or(snap.ACLSource().PrimaryOf(own.Datacenter), own.Datacenter)
	r.Cluster.GossipKeys, own.Gossip = s.Datacenter.WANGossip()
	r.Links = append(introductions(snap.Trust(), link.Datacenter), own)
	return r, nil
}

// Revoked returns the link that ends the trust in a datacenter.
func Revoked(trust *enrolment.Trust, old *enrolment.Link) *enrolment.Link {
	return &enrolment.Link{
		Datacenter: old.Datacenter, Version: old.NextVersion(), Invitation: old.Invitation, Invited: old.Invited,
		Revoked: true, Barred: FingerprintsOf(certsOf(trust.Trusted())),
	}
}
