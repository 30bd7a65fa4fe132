package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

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
	Datacenter, Domain string // required
	Node               string // optional, for servers: adds the name NODE.server.DATACENTER.DOMAIN
	DNSNames           []string
	Addresses          []netip.Addr
	Lifetime           time.Duration // counted from now; must end before the CA expires
}

// Issue creates a certificate with a new P-256 key, named ROLE.DATACENTER.DOMAIN. Agent certificates are also valid for
// localhost and 127.0.0.1.
func (a *Authority) Issue(o IssueOptions) (PEM, error) {
	if err := o.check(); err != nil {
		return PEM{}, err
	}
	now := time.Now()
	name := roleName(string(o.Role), o.Datacenter, o.Domain)
	t := &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotBefore:             now.Add(-skew),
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
	issued, err := sign(t, a.cert, a.key)
	if err != nil {
		return PEM{}, err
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
	found, err := parseCertificates(issued.Cert)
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
		return fmt.Errorf("the certificate would not pass under its CA: %s", strings.TrimPrefix(err.Error(), "x509: "))
	}
	return nil
}
