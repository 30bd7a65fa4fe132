package enroll

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/consensus/certs"
)

// Config is the enrolment block of config files. The tags name the keys.
type Config struct {
	// Renew makes the agent keep ca_file and cert_file of the server port up to date.
	Renew bool `key:"renew" reload:"no"`
	// Step is how far this agent has come while an open cluster enrolls in place, or 0 if it is secured.
	Step Step `key:"step" reload:"no"`
	// Lifetime is how long the certificates that a server issues are valid.
	Lifetime time.Duration `key:"certificate_lifetime" least:"5s"`
	// Grace is how long after its expiry a server still renews a certificate.
	Grace time.Duration `key:"renewal_grace" least:"0s"`
}

const day = 24 * time.Hour

// DefaultConfig returns the defaults. A host renews after a quarter of the lifetime, so the warnings of the last 30
// days appear only if renewal has failed for two weeks.
func DefaultConfig() Config { return Config{Lifetime: 60 * day, Grace: 90 * day} }

// ownCAName begins the name of each CA that a cluster creates for itself.
const ownCAName = "Muster Cluster CA "

// IsFromOwnCA reports whether the CA of a certificate is one from [NewAuthority], and not an imported one. Only the
// servers have the key of such a CA, so all its certificates have the datacenter and domain of the cluster.
func IsFromOwnCA(c *x509.Certificate) bool { return strings.HasPrefix(c.Issuer.CommonName, ownCAName) }

// NewAuthority creates a CA for a cluster.
func NewAuthority() (enrolment.Authority, error) {
	pem, err := certs.NewAuthority(certs.AuthorityOptions{
		CommonName: ownCAName + time.Now().UTC().Format(time.RFC3339), Lifetime: 3650 * day,
	})
	return enrolment.Authority{Cert: string(pem.Cert), Key: string(pem.Key)}, err
}

func parse(a enrolment.Authority) (*certs.Authority, error) {
	return certs.ParseAuthority(a.Cert, a.Key)
}

// Certificates is what a host needs besides its key, in PEM.
type Certificates struct {
	Generation uint64 // of the [enrolment.Trust]
	CA         string // the trusted CAs
	Cert       string
}

// generationLine starts the CA file of an enrolled host. PEM readers skip it.
const generationLine = "# generation %d\n"

// CAFile returns the content of the host's ca_file.
func (c Certificates) CAFile() []byte {
	return append(fmt.Appendf(nil, generationLine, c.Generation), c.CA...)
}

// generationIn returns the generation of a CA file, or 0 if it has none.
func generationIn(file []byte) (n uint64) {
	_, _ = fmt.Fscanf(bytes.NewReader(file), generationLine, &n) // n stays 0 on failure
	return n
}

// check returns an error unless the certificate is for a key and valid under the CAs.
func (c Certificates) check(key string) error {
	chain, err := certs.Parse([]byte(c.Cert))
	if err != nil {
		return fmt.Errorf("the new certificate: %w", err)
	}
	if KeyOf(chain[0]) != key {
		return errors.New("the new certificate is for another key")
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(c.CA))
	if _, err := chain[0].Verify(x509.VerifyOptions{Roots: roots}); err != nil {
		return fmt.Errorf("the new certificate: %w", err)
	}
	return nil
}

// Issuer signs the certificates of one datacenter.
type Issuer struct {
	Config
	Datacenter, Domain string
}

// ServerName returns the name in the certificates of servers.
func (i Issuer) ServerName() string { return certs.ServerName(i.Datacenter, i.Domain) }

// sign returns a certificate that ends no later than its CA. A nil key means a new one, for [Issuer.proof].
func (i Issuer) sign(by *certs.Authority, role enrolment.Role, key crypto.PublicKey, lifetime time.Duration) (certs.PEM, error) {
	var units []string
	if role == enrolment.Client {
		units = []string{clientUnit}
	}
	return by.Issue(certs.IssueOptions{
		Role: certs.Role(role), Units: units, Datacenter: i.Datacenter, Domain: i.Domain, PublicKey: key,
		Lifetime: min(lifetime, time.Until(by.Expiry())-time.Second),
		// A proof tells the host this server's time, which matters most when that is wrong.
		Unchecked: key == nil,
	})
}

// Issue returns the certificates of a host.
func (i Issuer) Issue(trust *enrolment.Trust, role enrolment.Role, key crypto.PublicKey) (Certificates, error) {
	ca, err := parse(trust.Signer)
	if err != nil {
		return Certificates{}, err
	}
	pem, err := i.sign(ca, role, key, i.Lifetime)
	if err != nil {
		return Certificates{}, err
	}
	out := Certificates{Generation: trust.Generation, Cert: string(pem.Cert)}
	if c := ca.Certificate(); !bytes.Equal(c.RawIssuer, c.RawSubject) { // hosts with their own files may trust only its root
		out.Cert += trust.Signer.Cert
	}
	for _, a := range trust.Trusted() {
		out.CA += a.Cert
	}
	return out, nil
}

// ErrNoCA means that the servers cannot issue certificates.
var ErrNoCA = catalog.Errorf(catalog.Conflict, "the servers have no CA: start a cluster with `muster init`, or hand them yours with `muster tls ca import`")

// Renew returns new certificates for the holder of a certificate, which may have expired. The caller has checked that
// the holder has its key.
func (i Issuer) Renew(snap *state.Snapshot, old *x509.Certificate) (Certificates, error) {
	trust, host := snap.Trust(), snap.Host(KeyOf(old))
	switch {
	case trust == nil:
		return Certificates{}, ErrNoCA
	case host == nil:
		return Certificates{}, refuseRenewal(causeUnknown, "this certificate belongs to no enrolled host")
	case host.Revoked:
		return Certificates{}, errRevoked(host.Node)
	case !slices.ContainsFunc(trust.Known(), func(a enrolment.Authority) bool { return signedBy(old, a) }):
		return Certificates{}, refuseRenewal(causeUnknown, "the certificate of %s is from no CA of this cluster", host.Node)
	case time.Since(old.NotAfter) > i.Grace:
		enough := time.Since(old.NotAfter).Truncate(day) + 2*day
		return Certificates{}, refuseRenewal(causeExpired, "the certificate of %[1]s expired at %[2]s, it is %[5]s on the server, and enrolment.renewal_grace is over. "+
			"If the cluster has a leader, enroll the host again with `muster invite create -role %[3]s -node %[1]s`. "+
			"If not, set enrolment.renewal_grace to \"%[4]dh\" on the servers and reload them, until the hosts are back",
			host.Node, old.NotAfter.UTC().Format(time.RFC3339), host.Role, enough/time.Hour, time.Now().UTC().Format(time.RFC3339))
	}
	return i.Issue(trust, host.Role, old.PublicKey)
}

// errRevoked refuses the renewal of a revoked host.
func errRevoked(node string) error {
	return refuseRenewal(causeRevoked, "the host %s is revoked", node)
}

func signedBy(c *x509.Certificate, a enrolment.Authority) bool {
	ca, err := certs.Parse([]byte(a.Cert))
	return err == nil && c.CheckSignatureFrom(ca[0]) == nil
}

// proof returns a certificate that identifies a server for one connection, followed by its CA. That is the first known
// CA among the fingerprints, or else the signer.
func (i Issuer) proof(trust *enrolment.Trust, fingerprints []string) (*tls.Certificate, error) {
	if trust == nil {
		return nil, ErrNoCA
	}
	ca, err := parse(trust.Signer)
	for _, a := range trust.Known() {
		if known, bad := parse(a); bad == nil && slices.Contains(fingerprints, Fingerprint(known.Certificate())) {
			ca, err = known, nil
			break
		}
	}
	if err != nil {
		return nil, err
	}
	pem, err := i.sign(ca, enrolment.Server, nil, time.Minute)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(append(pem.Cert, certs.Encode(ca.Certificate().Raw)...), pem.Key)
	return &pair, err
}
