package certs

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"hash"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/catalog/pkg/wait"
)

// material is the immutable result of loading one configuration.
type material struct {
	cfg      Config              // with defaults
	pool     *x509.CertPool      // the trusted CAs; nil if none are configured
	cas      []*x509.Certificate // the contents of pool
	own      *tls.Certificate    // nil if no certificate is configured
	expiry   time.Time
	start    time.Time // when own becomes valid
	expired  error     // names the files that had expired when loaded; nil if none
	warnings []string
	sum      [sha256.Size]byte // hash of all files, to detect changes
	unloaded bool              // only cfg is set; see [Unloaded]

	// The TLS sessions of the server port end with the material. A session stands for the certificates that both sides
	// showed at its start. If it outlived a reload, a renewed host would go on under its former certificate.
	tickets  *tls.Config            // only creates and rotates the keys of the tickets that this agent hands out
	sessions tls.ClientSessionCache // those that this agent has with servers
}

// maxSessions is with how many servers an agent can resume a session.
const maxSessions = 64

// load reads and validates the files as of now. A certificate that has expired or is not valid yet is no error. The agent
// must still start and answer DNS, which its time service may need.
func load(cfg Config, now time.Time) (*material, error) {
	m := &material{cfg: cfg.withDefaults(), tickets: new(tls.Config), sessions: tls.NewLRUClientSessionCache(maxSessions)}
	if err := m.cfg.check(); err != nil {
		return nil, err
	}
	sum := sha256.New()
	if err := errors.Join(m.loadCAs(now, sum), m.loadOwn(now, sum)); err != nil {
		return nil, err
	}
	sum.Sum(m.sum[:0])
	if m.expired != nil {
		return m, nil
	}
	now = wait.Later(now, m.start)
	if m.own != nil && m.pool != nil {
		m.checkChain(now)
	}
	m.expiry = m.chainExpiry(now)
	return m, nil
}

func (m *material) warn(format string, args ...any) {
	m.warnings = append(m.warnings, fmt.Sprintf(format, args...))
}

// expire records that a required certificate expired at the given time.
func (m *material) expire(at time.Time, format string, args ...any) {
	if m.expired == nil || at.Before(m.expiry) {
		m.expiry = at
	}
	m.expired = errors.Join(m.expired, fmt.Errorf(format, args...))
}

// untimely names the files that had expired at the time of loading, or were not valid yet.
func (m *material) untimely(loaded time.Time) error {
	if loaded.Before(m.start) {
		return errors.Join(m.expired, fmt.Errorf("cert_file %s: not valid before %s, and it is %s here", m.cfg.CertFile, formatTime(m.start), formatTime(loaded)))
	}
	return m.expired
}

// loadCAs reads ca_file and ca_path.
func (m *material) loadCAs(now time.Time, sum hash.Hash) error {
	files, err := m.caFiles()
	if err != nil || len(files) == 0 {
		return err
	}
	m.pool = x509.NewCertPool()
	var last time.Time // when the last CA expires
	for _, f := range files {
		data, err := os.ReadFile(f.path)
		if err != nil {
			return fmt.Errorf("%s: %w", f.key, err)
		}
		_, _ = sum.Write(data) // a hash never fails
		found, err := Parse(data)
		if err != nil {
			return fmt.Errorf("%s %s: %w", f.key, f.path, err)
		}
		for _, c := range found {
			last = wait.Later(last, c.NotAfter)
			switch {
			case now.After(c.NotAfter):
				m.warn("%s %s: the certificate %q expired at %s and is not used", f.key, f.path, c.Subject, formatTime(c.NotAfter))
				m.pool.AddCert(c) // each handshake checks its dates again, and the clock may be set back
				continue
			case c.BasicConstraintsValid && !c.IsCA:
				m.warn("%s %s: the certificate %q is not that of a CA", f.key, f.path, c.Subject)
			}
			m.pool.AddCert(c)
			m.cas = append(m.cas, c)
		}
	}
	if len(m.cas) == 0 {
		m.expire(last, "%s %s: every certificate has expired", files[0].key, files[0].path)
	}
	return nil
}

// caFile is a CA file and the config key that named it.
type caFile struct{ key, path string }

func (m *material) caFiles() ([]caFile, error) {
	var files []caFile
	if m.cfg.CAFile != "" {
		files = append(files, caFile{"ca_file", m.cfg.CAFile})
	}
	if m.cfg.CAPath == "" {
		return files, nil
	}
	entries, err := os.ReadDir(m.cfg.CAPath)
	if err != nil {
		return nil, fmt.Errorf("ca_path: %w", err)
	}
	before := len(files)
	for _, e := range entries {
		path := filepath.Join(m.cfg.CAPath, e.Name())
		if strings.HasPrefix(e.Name(), ".") {
			continue // such as Kubernetes' ..data
		}
		info, err := os.Stat(path) // entries may be symbolic links
		if err != nil {
			return nil, fmt.Errorf("ca_path: %w", err)
		}
		if info.Mode().IsRegular() {
			files = append(files, caFile{"ca_path", path})
		}
	}
	if len(files) == before {
		return nil, fmt.Errorf("ca_path %s holds no files", m.cfg.CAPath)
	}
	return files, nil
}

// loadOwn reads cert_file and key_file.
func (m *material) loadOwn(now time.Time, sum hash.Hash) error {
	if m.cfg.CertFile == "" {
		return nil
	}
	certPEM, err := os.ReadFile(m.cfg.CertFile)
	if err != nil {
		return fmt.Errorf("cert_file: %w", err)
	}
	keyPEM, err := os.ReadFile(m.cfg.KeyFile)
	if err != nil {
		return fmt.Errorf("key_file: %w", err)
	}
	_, _ = sum.Write(certPEM) // a hash never fails
	_, _ = sum.Write(keyPEM)
	if _, err := Parse(certPEM); err != nil {
		return fmt.Errorf("cert_file %s: %w", m.cfg.CertFile, err)
	}
	own, err := keyPair(certPEM, keyPEM)
	if err != nil {
		return fmt.Errorf("key_file %s, for cert_file %s: %w", m.cfg.KeyFile, m.cfg.CertFile, err)
	}
	leaf := own.Leaf
	if now.After(leaf.NotAfter) {
		m.expire(leaf.NotAfter, "cert_file %s: expired at %s, and it is %s here", m.cfg.CertFile, formatTime(leaf.NotAfter), formatTime(now))
	}
	if name := m.ownServerName(); m.cfg.Server && m.cfg.VerifyServerHostname && !hasName(leaf, name) {
		return fmt.Errorf("cert_file %s: a server needs the DNS name %s with verify_server_hostname; the certificate has %s",
			m.cfg.CertFile, name, orNone(leaf.DNSNames))
	}
	if info, err := os.Stat(m.cfg.KeyFile); err == nil && info.Mode().Perm()&0o007 != 0 {
		m.warn("key_file %s: everyone on this machine may read it (mode %#o)", m.cfg.KeyFile, info.Mode().Perm())
	}
	m.own, m.start = &own, leaf.NotBefore
	return nil
}

// Parse parses all PEM certificates in data. It fails if there are none.
func Parse(data []byte) ([]*x509.Certificate, error) {
	var found []*x509.Certificate
	for rest := bytes.TrimSpace(data); len(rest) > 0; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(found)+1, err)
		}
		found = append(found, c)
	}
	if len(found) == 0 {
		return nil, errors.New("holds no PEM certificate")
	}
	return found, nil
}

// keyPair parses a certificate and its key.
func keyPair(certPEM, keyPEM []byte) (tls.Certificate, error) {
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return pair, errors.New(strings.TrimPrefix(err.Error(), "tls: "))
	}
	return pair, nil
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func orNone(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}

// checkChain warns if peers with the same CA would reject this agent's certificate. It is not an error, because the
// peers may use another CA.
func (m *material) checkChain(now time.Time) {
	for _, use := range []struct {
		usage x509.ExtKeyUsage
		text  string
	}{{x509.ExtKeyUsageServerAuth, "servers"}, {x509.ExtKeyUsageClientAuth, "clients"}} {
		if _, err := m.own.Leaf.Verify(m.verifyOptions(intermediates(m.own), use.usage, now)); err != nil {
			m.warn("cert_file %s: is not valid for %s under the CA of this agent: %s",
				m.cfg.CertFile, use.text, strings.TrimPrefix(err.Error(), "x509: "))
		}
	}
}

func (m *material) verifyOptions(chain *x509.CertPool, usage x509.ExtKeyUsage, now time.Time) x509.VerifyOptions {
	return x509.VerifyOptions{Roots: m.pool, Intermediates: chain, KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: now}
}

// chainExpiry returns when this agent's certificate, or the last chain that validates it, expires. Without a
// certificate, it returns when the last CA expires.
func (m *material) chainExpiry(now time.Time) time.Time {
	if m.own == nil {
		var latest time.Time
		for _, c := range m.cas {
			latest = wait.Later(latest, c.NotAfter)
		}
		return latest
	}
	end := m.own.Leaf.NotAfter
	if m.pool == nil {
		return end
	}
	chains, err := m.own.Leaf.Verify(m.verifyOptions(intermediates(m.own), x509.ExtKeyUsageAny, now))
	if err != nil {
		return end // checkChain has warned about it
	}
	var longest time.Time
	for _, chain := range chains {
		longest = wait.Later(longest, slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter)
	}
	return longest
}

// intermediates returns the certificates after the leaf.
func intermediates(own *tls.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, der := range own.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil { // load has already parsed them all
			pool.AddCert(c)
		}
	}
	return pool
}
