package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
)

// Skew is how far certificates are backdated, to allow for clock skew.
const Skew = 5 * time.Minute

// authoritySkew is how far a CA is backdated. It is often made on a new machine, before NTP has set the clock. If that was
// ahead, no certificate of the CA would be valid until the true time has caught up.
const authoritySkew = 365 * 24 * time.Hour

// PEM is a PEM-encoded certificate and its key.
type PEM struct {
	Cert, Key []byte
	NotAfter  time.Time
}

// AuthorityOptions describes a new CA.
type AuthorityOptions struct {
	CommonName string        // default "Muster Agent CA"
	Lifetime   time.Duration // counted from now
	// OnlyDomains, if set, restricts the CA to these domains and their subdomains (X.509 name constraints).
	OnlyDomains []string
}

// NewAuthority creates a CA with a P-256 key. It can sign agent certificates but no intermediate CAs.
func NewAuthority(o AuthorityOptions) (PEM, error) {
	if o.CommonName == "" {
		o.CommonName = "Muster Agent CA"
	}
	now := time.Now()
	t := &x509.Certificate{
		Subject:               pkix.Name{CommonName: o.CommonName},
		NotBefore:             now.Add(-authoritySkew),
		NotAfter:              now.Add(o.Lifetime),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	if len(o.OnlyDomains) > 0 {
		t.PermittedDNSDomains, t.PermittedDNSDomainsCritical = o.OnlyDomains, true
	}
	return sign(t, nil, nil, nil)
}

// Authority is a CA with its private key.
type Authority struct {
	cert *x509.Certificate
	key  crypto.Signer
}

// ReadAuthority reads a CA and its key from PEM files. It accepts every key format that crypto/tls does.
func ReadAuthority(certFile, keyFile string) (*Authority, error) {
	certPEM, err := os.ReadFile(certFile)
	if err != nil {
		return nil, err
	}
	keyPEM, err := os.ReadFile(keyFile)
	if err != nil {
		return nil, err
	}
	return parseAuthority(certPEM, keyPEM, certFile, keyFile)
}

// ParseAuthority is like ReadAuthority for PEM text.
func ParseAuthority(cert, key string) (*Authority, error) {
	return parseAuthority([]byte(cert), []byte(key), "the CA", "the key")
}

func parseAuthority(certPEM, keyPEM []byte, certFile, keyFile string) (*Authority, error) {
	pair, err := keyPair(certPEM, keyPEM)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s, for %s: %w", keyFile, certFile, err)
	case !pair.Leaf.IsCA:
		return nil, fmt.Errorf("%s is not the certificate of a CA", certFile)
	case time.Now().After(pair.Leaf.NotAfter):
		return nil, fmt.Errorf("%s expired at %s, and it is %s here", certFile, formatTime(pair.Leaf.NotAfter), formatTime(time.Now()))
	}
	key, ok := pair.PrivateKey.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("%s cannot sign", keyFile)
	}
	return &Authority{cert: pair.Leaf, key: key}, nil
}

// Expiry returns when the CA expires.
func (a *Authority) Expiry() time.Time { return a.cert.NotAfter }

// Certificate returns the CA's certificate.
func (a *Authority) Certificate() *x509.Certificate { return a.cert }

// NewKey creates a P-256 key, and also returns it in PEM.
func NewKey() (crypto.Signer, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("make a key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, fmt.Errorf("encode a key: %w", err)
	}
	return key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// Encode returns a certificate in PEM.
func Encode(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// IssuedAt returns when this package created a certificate, by the issuer's clock.
func IssuedAt(c *x509.Certificate) time.Time { return c.NotBefore.Add(Skew) }

// sign creates a certificate for a public key, or for a new key if that is nil. Without a parent, it is self-signed.
func sign(t, parent *x509.Certificate, by crypto.Signer, public crypto.PublicKey) (PEM, error) {
	out := PEM{NotAfter: t.NotAfter}
	if public == nil {
		key, text, err := NewKey()
		if err != nil {
			return PEM{}, err
		}
		if public, out.Key = key.Public(), text; parent == nil {
			parent, by = t, key
		}
	}
	// CreateCertificate generates the serial number and the key IDs.
	der, err := x509.CreateCertificate(rand.Reader, t, parent, public, by)
	if err != nil {
		return PEM{}, fmt.Errorf("sign a certificate: %w", err)
	}
	out.Cert = Encode(der)
	return out, nil
}

// Save writes the certificate (world-readable) and the key (owner only). Neither file may exist yet. It writes both or
// neither.
func (p PEM) Save(certFile, keyFile string) error {
	if err := create(keyFile, p.Key, 0o600); err != nil {
		return err
	}
	if err := create(certFile, p.Cert, 0o644); err != nil {
		return errors.Join(err, os.Remove(keyFile))
	}
	return nil
}

// create writes a file that must not exist yet.
func create(path string, data []byte, mode os.FileMode) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(path))
		}
	}()
	if _, err := f.Write(data); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := f.Sync(); err != nil {
		return errors.Join(err, f.Close())
	}
	return f.Close()
}

// Role is the kind of holder that a certificate identifies.
type Role string

// The roles for which certificates are issued.
const (
	RoleServer Role = "server" // may use raft
	RoleClient Role = "client" // a client agent
	RoleCLI    Role = "cli"    // an HTTPS client; not valid for serving
)

// IssueOptions describes a new certificate.
type IssueOptions struct {
	Role               Role
	Datacenter, Domain string   // required
	Node               string   // optional, for servers: adds the name NODE.server.DATACENTER.DOMAIN
	Units              []string // optional: the organizational units of the subject
	DNSNames           []string
	Addresses          []netip.Addr
	Lifetime           time.Duration // counted from now; must end before the CA expires
	// PublicKey is the key to certify. If it is nil, Issue creates one.
	PublicKey crypto.PublicKey
	// Unchecked issues the certificate even if it is not valid under the CA.
	Unchecked bool
}

// Issue creates a certificate named ROLE.DATACENTER.DOMAIN. Agent certificates are also valid for localhost
// and 127.0.0.1.
func (a *Authority) Issue(o IssueOptions) (PEM, error) {
	if err := o.check(); err != nil {
		return PEM{}, err
	}
	now := time.Now()
	name := roleName(string(o.Role), o.Datacenter, o.Domain)
	t := &x509.Certificate{
		Subject:               pkix.Name{CommonName: name, OrganizationalUnit: o.Units},
		NotBefore:             now.Add(-Skew),
		NotAfter:              now.Add(o.Lifetime),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
		DNSNames:              []string{name},
	}
	if t.NotAfter.After(a.cert.NotAfter) {
		return PEM{}, fmt.Errorf("the certificate would outlive its CA, which expires at %s", formatTime(a.cert.NotAfter))
	}
	if o.Node != "" {
		t.DNSNames = append(t.DNSNames, strings.ToLower(o.Node)+"."+name)
	}
	if o.Role != RoleCLI {
		t.ExtKeyUsage = append(t.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
		t.DNSNames = append(t.DNSNames, "localhost")
		t.IPAddresses = append(t.IPAddresses, net.IPv4(127, 0, 0, 1))
	}
	for _, n := range o.DNSNames {
		if !slices.Contains(t.DNSNames, n) {
			t.DNSNames = append(t.DNSNames, n)
		}
	}
	for _, addr := range o.Addresses {
		t.IPAddresses = append(t.IPAddresses, addr.AsSlice())
	}
	issued, err := sign(t, a.cert, a.key, o.PublicKey)
	if err != nil {
		return PEM{}, err
	}
	if o.Unchecked {
		return issued, nil
	}
	if err := a.verifyIssued(issued, o.Role); err != nil {
		return PEM{}, err
	}
	return issued, nil
}

func (o IssueOptions) check() error {
	if o.Datacenter == "" || strings.Contains(o.Datacenter, ".") {
		return fmt.Errorf("%q is not a valid datacenter name", o.Datacenter)
	}
	if bareDomain(o.Domain) == "" {
		return fmt.Errorf("%q is not a valid domain", o.Domain)
	}
	if o.Node != "" && o.Role != RoleServer {
		return errors.New("only a server's certificate names its node")
	}
	for _, n := range o.DNSNames {
		if o.Role != RoleServer && isServerName(n, o.Domain) {
			return fmt.Errorf("the name %s would make a server of a %s", n, o.Role)
		}
	}
	return nil
}

// isServerName reports whether name is the server name of any datacenter.
func isServerName(name, domain string) bool {
	rest, isServer := strings.CutPrefix(strings.ToLower(name), "server.")
	dc, inDomain := strings.CutSuffix(rest, "."+bareDomain(domain))
	return isServer && inDomain && !strings.Contains(dc, ".")
}

// verifyIssued checks a new certificate against its CA, whose name constraints may exclude it.
func (a *Authority) verifyIssued(issued PEM, role Role) error {
	found, err := Parse(issued.Cert)
	if err != nil {
		return err
	}
	usage := x509.ExtKeyUsageServerAuth
	if role == RoleCLI {
		usage = x509.ExtKeyUsageClientAuth
	}
	roots := x509.NewCertPool()
	roots.AddCert(a.cert)
	if _, err := found[0].Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
		return fmt.Errorf("the certificate would not be valid under its CA: %s", strings.TrimPrefix(err.Error(), "x509: "))
	}
	return nil
}
