package enroll

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/consensus/certs"
)

// Port is the TLS policy of a server port. It adds the servers of linked datacenters to those that the store trusts.
type Port struct {
	*certs.Store
	Snapshot func() *state.Snapshot
	Issuer   func() Issuer
	Enrolled bool // this agent renews its certificate
	Refusal  *Refusal
}

// CheckPeer returns why the peer of a connection to or from a server port is not trusted, or nil. It refuses revoked
// hosts. An enrolled agent also refuses certificates of a CA that has been replaced since the handshake began.
func (p Port) CheckPeer(peer tls.ConnectionState) error {
	chain, snap := peer.PeerCertificates, p.Snapshot()
	if len(chain) == 0 { // verify_incoming is off
		return nil
	}
	if linked, err := p.Issuer().CheckLinked(snap.Trust(), chain); linked || err != nil {
		return err
	}
	if err := p.Issuer().CheckClient(snap, chain[0]); err != nil {
		return err
	}
	if p.Refusal.Revoked() {
		return p.Refusal.Err()
	}
	if p.Enrolled {
		if err := p.CheckIssuerOf(peer); err != nil {
			return err
		}
	}
	return CheckPeer(snap, chain[0])
}

// clientUnit marks the certificates of enrolled clients, as the unit of their subject. An operator's own certificates
// lack it, and need no row.
const clientUnit = "enrolled client"

// CheckClient returns an error for the certificate of an enrolled client that has no row in this datacenter. Such a
// client was revoked long ago, or belongs to another datacenter with the same CA, whose revocations are not known here.
func (i Issuer) CheckClient(snap *state.Snapshot, c *x509.Certificate) error {
	switch {
	case !slices.Contains(c.Subject.OrganizationalUnit, clientUnit), snap.Trust() == nil, snap.Host(KeyOf(c)) != nil:
		return nil
	case !slices.Contains(c.DNSNames, certs.ClientName(i.Datacenter, i.Domain)):
		return fmt.Errorf("%s is a client of another datacenter", c.Subject.CommonName)
	case time.Since(certs.IssuedAt(c)) < day: // this server may not have applied its enrolment yet
		return nil
	}
	return errors.New("the certificate belongs to no enrolled host: the host is revoked, and must enroll again")
}

// CheckPeer returns an error if the peer of a connection is a revoked host.
func CheckPeer(snap *state.Snapshot, peer *x509.Certificate) error {
	if h := snap.Host(KeyOf(peer)); h != nil && h.Revoked {
		return fmt.Errorf("the host %s is revoked", h.Node)
	}
	return nil
}

// ServerConfig implements transport.TLS.
func (p Port) ServerConfig() *tls.Config {
	c, trust := p.Store.ServerConfig(), p.Snapshot().Trust()
	if c == nil || c.ClientCAs == nil || trust == nil || len(trust.Links) == 0 {
		return c
	}
	c.ClientCAs = c.ClientCAs.Clone()
	for i := range trust.Links {
		addCAs(c.ClientCAs, &trust.Links[i])
	}
	c.VerifyConnection = func(s tls.ConnectionState) error {
		if linked, err := p.Issuer().CheckLinked(trust, s.PeerCertificates); linked || err != nil {
			return err
		}
		return p.CheckIssuer(s.PeerCertificates) // the CA of another datacenter vouches for nothing else
	}
	return c
}

// ClientConfig implements transport.TLS.
func (p Port) ClientConfig(datacenter string) *tls.Config {
	c, link := p.Store.ClientConfig(datacenter), p.Snapshot().Trust().Link(datacenter)
	if !link.Active() {
		return c
	}
	byOwnCA := c.VerifyConnection
	c.VerifyConnection = func(s tls.ConnectionState) error {
		if p.Issuer().namesServerOf(link, s.PeerCertificates[0]) && vouches(link, s.PeerCertificates) {
			return nil
		}
		return byOwnCA(s)
	}
	return c
}

// ErrLinkRevoked ends the error about a server of a linked datacenter if it or its datacenter is revoked.
var ErrLinkRevoked = errors.New("is revoked")

// CheckLinked reports whether a certificate, followed by its intermediates, is that of a server of a linked datacenter.
// The error says that the server or its datacenter is revoked, which counts also if the CA is shared.
func (i Issuer) CheckLinked(trust *enrolment.Trust, chain []*x509.Certificate) (linked bool, err error) {
	link, err := i.linkOf(trust, chain)
	return link != nil, err
}

// linkOf is [Issuer.CheckLinked], and returns the link.
func (i Issuer) linkOf(trust *enrolment.Trust, chain []*x509.Certificate) (*enrolment.Link, error) {
	if trust == nil {
		return nil, nil
	}
	for n := range trust.Links {
		switch link := &trust.Links[n]; {
		case !i.namesServerOf(link, chain[0]):
		case link.Revoked:
			return nil, fmt.Errorf("the datacenter %s %w", link.Datacenter, ErrLinkRevoked)
		case slices.Contains(link.RevokedServers, KeyOf(chain[0])):
			return nil, fmt.Errorf("this server of %s %w", link.Datacenter, ErrLinkRevoked)
		case vouches(link, chain):
			return link, nil
		}
	}
	return nil, nil
}

// MayUseName reports whether the holder of a certificate may act as a node. An enrolled host has its own name only. A
// certificate that an operator has issued has any name that no enrolled host has.
func MayUseName(snap *state.Snapshot, node string, cert *x509.Certificate) bool {
	holder, _ := snap.HostNamed(node)
	return holder == snap.Host(KeyOf(cert))
}

// MayLease is [MayUseName], except for the servers of linked datacenters. They have no node here, and would otherwise
// pass for agents with certificates of their own.
func (i Issuer) MayLease(snap *state.Snapshot, node string, cert *x509.Certificate) bool {
	trust := snap.Trust()
	linked := trust != nil && slices.ContainsFunc(trust.Links, func(l enrolment.Link) bool { return i.namesServerOf(&l, cert) })
	return !linked && MayUseName(snap, node, cert)
}

// namesServerOf reports whether a certificate names a server of another datacenter. It must not also name one of this
// datacenter, which could speak raft.
func (i Issuer) namesServerOf(link *enrolment.Link, c *x509.Certificate) bool {
	has := func(name string) bool {
		return slices.ContainsFunc(c.DNSNames, func(n string) bool { return strings.EqualFold(n, name) })
	}
	return has(certs.ServerName(link.Datacenter, i.Domain)) && !has(i.ServerName())
}

func vouches(link *enrolment.Link, chain []*x509.Certificate) bool {
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	addCAs(o.Roots, link)
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(o)
	return err == nil
}

func addCAs(pool *x509.CertPool, link *enrolment.Link) {
	for _, ca := range link.CAs {
		pool.AppendCertsFromPEM([]byte(ca)) // checkCAs has parsed it
	}
}

// Limits of what another datacenter can make this one store.
const (
	maxCAs     = 3
	maxCABytes = 8 << 10
)

// checkCAs returns an error unless each text that another datacenter has sent is the certificate of one CA.
func checkCAs(cas []string) error {
	if len(cas) == 0 || len(cas) > maxCAs {
		return fmt.Errorf("it has %d CAs, and needs 1 to %d", len(cas), maxCAs)
	}
	for _, text := range cas {
		found, err := certs.Parse([]byte(text))
		if err != nil {
			return fmt.Errorf("its CA: %w", err)
		}
		if len(found) != 1 || !found[0].IsCA || len(text) > maxCABytes {
			return errors.New("its certificate is not that of one CA")
		}
	}
	return nil
}

// FingerprintsOf returns the fingerprints of CAs in PEM.
func FingerprintsOf(cas []string) (out []string) {
	for _, text := range cas {
		found, _ := certs.Parse([]byte(text)) // it was parsed before it was stored
		out = append(out, fingerprints(found)...)
	}
	return out
}

func certsOf(all []enrolment.Authority) (out []string) {
	for _, a := range all {
		out = append(out, a.Cert)
	}
	return out
}
