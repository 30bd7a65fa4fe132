// Package certs loads, reloads and issues an agent's TLS certificates.
//
// A certificate's DNS names give its role. Only "server.<datacenter>.<domain>" identifies a server of that datacenter,
// and only servers may use raft.
package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
)

// Config is the TLS configuration of one listener, such as the server port or HTTPS. The zero value disables TLS; see
// On. The tags are the keys of Consul's tls block.
type Config struct {
	// CAFile holds the trusted CA certificates in PEM. CAPath is a directory of more such files; names that start with
	// a dot are skipped.
	CAFile string `key:"ca_file"`
	CAPath string `key:"ca_path"`
	// CertFile holds this agent's PEM certificate followed by any intermediates, and KeyFile its key. Set both or
	// neither.
	CertFile string `key:"cert_file"`
	KeyFile  string `key:"key_file"`

	// VerifyIncoming refuses plaintext connections and peers without a certificate signed by the CA. It requires a CA
	// and a CertFile.
	VerifyIncoming bool `key:"verify_incoming"`
	// VerifyOutgoing dials with TLS and refuses servers without a certificate signed by the CA. It requires a CA.
	// Without it, outbound connections are plaintext.
	VerifyOutgoing bool `key:"verify_outgoing"`
	// VerifyServerHostname refuses servers whose certificate lacks the name server.<datacenter>.<domain>. It implies
	// VerifyOutgoing. Together with VerifyIncoming, it restricts raft to servers.
	VerifyServerHostname bool `key:"verify_server_hostname"`

	// Server is set on servers. With VerifyServerHostname, their own certificate must have the server name.
	Server bool
	// Datacenter and Domain are this agent's. A trailing dot in Domain is ignored.
	Datacenter, Domain string

	// MinVersion is the lowest TLS version for HTTPS: tls.VersionTLS12 (the default) or tls.VersionTLS13. The server
	// port always uses TLS 1.3.
	MinVersion Version `key:"tls_min_version"`
}

// Version is a TLS version as numbered by crypto/tls. Zero means the default.
type Version uint16

// On reports whether any TLS setting is present.
func (c Config) On() bool {
	return c.CAFile != "" || c.CAPath != "" || c.CertFile != "" || c.KeyFile != "" ||
		c.VerifyIncoming || c.VerifyOutgoing || c.VerifyServerHostname
}

// ServerName returns the DNS name in the certificates of a datacenter's servers.
func ServerName(datacenter, domain string) string {
	return roleName("server", datacenter, domain)
}

// ClientName returns the DNS name in the certificates of a datacenter's clients.
func ClientName(datacenter, domain string) string {
	return roleName("client", datacenter, domain)
}

func roleName(role, datacenter, domain string) string {
	return role + "." + strings.ToLower(datacenter) + "." + bareDomain(domain)
}

func bareDomain(domain string) string {
	return strings.ToLower(strings.TrimSuffix(domain, "."))
}

// ParseVersion parses tls_min_version in Consul's current or former spelling ("TLSv1_2", "tls12"). It returns 0 for "".
func ParseVersion(text string) (Version, error) {
	switch text {
	case "":
		return 0, nil
	case "TLSv1_2", "tls12":
		return tls.VersionTLS12, nil
	case "TLSv1_3", "tls13":
		return tls.VersionTLS13, nil
	case "TLSv1_0", "tls10", "TLSv1_1", "tls11":
		return 0, fmt.Errorf("%s is insecure and not supported; the minimum is TLSv1_2", text)
	}
	return 0, fmt.Errorf("%q is neither TLSv1_2 nor TLSv1_3", text)
}

// withDefaults fills in default and implied settings.
func (c Config) withDefaults() Config {
	c.VerifyOutgoing = c.VerifyOutgoing || c.VerifyServerHostname
	if c.MinVersion == 0 {
		c.MinVersion = tls.VersionTLS12
	}
	return c
}

// check returns all contradictions among the settings. It reads no files.
func (c Config) check() error {
	var errs []error
	hasCA, hasOwn := c.CAFile != "" || c.CAPath != "", c.CertFile != "" && c.KeyFile != ""
	switch {
	case c.CertFile != "" && c.KeyFile == "":
		errs = append(errs, fmt.Errorf("cert_file %s needs a key_file", c.CertFile))
	case c.CertFile == "" && c.KeyFile != "":
		errs = append(errs, fmt.Errorf("key_file %s needs a cert_file", c.KeyFile))
	}
	if c.VerifyIncoming && !hasCA {
		errs = append(errs, errors.New("verify_incoming needs a ca_file or ca_path"))
	}
	if c.VerifyIncoming && !hasOwn {
		errs = append(errs, errors.New("verify_incoming needs a cert_file and a key_file"))
	}
	switch {
	case c.VerifyServerHostname && !hasCA:
		errs = append(errs, errors.New("verify_server_hostname needs a ca_file or ca_path"))
	case c.VerifyOutgoing && !hasCA:
		errs = append(errs, errors.New("verify_outgoing needs a ca_file or ca_path"))
	}
	if c.MinVersion != tls.VersionTLS12 && c.MinVersion != tls.VersionTLS13 {
		errs = append(errs, fmt.Errorf("tls_min_version %s is neither 1.2 nor 1.3", tls.VersionName(uint16(c.MinVersion))))
	}
	if (c.VerifyServerHostname || c.VerifyOutgoing) && (c.Datacenter == "" || bareDomain(c.Domain) == "") {
		errs = append(errs, errors.New("the names of servers need a datacenter and a domain"))
	}
	return errors.Join(errs...)
}
