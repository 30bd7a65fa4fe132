package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// Store holds the certificates of one listener. It is safe for concurrent use. New certificates apply to new
// connections and leave open ones alone.
type Store struct {
	current atomic.Pointer[material]
}

// New loads and validates the files. The error lists every bad setting or file. Certificates outside their time are
// accepted; see Expired and Early. A configuration that is not On is refused.
func New(cfg Config) (*Store, error) {
	s := &Store{}
	change, err := s.Prepare(cfg)
	if err != nil {
		return nil, err
	}
	change.Commit()
	return s, nil
}

// Unloaded returns a store for files that cannot be used yet. Every handshake fails until a reload succeeds.
func Unloaded(cfg Config) *Store {
	s := &Store{}
	s.current.Store(&material{cfg: cfg, unloaded: true})
	return s
}

// Loaded reports whether there is a store, and it has read its files.
func (s *Store) Loaded() bool { return s != nil && !s.current.Load().unloaded }

// Change is a validated set of certificates that is not in use yet.
type Change struct {
	store *Store
	next  *material
}

// Prepare loads and validates a configuration, which may name different files. Nothing changes until Commit. Certificates
// that have expired or are not valid yet never replace valid ones.
func (s *Store) Prepare(cfg Config) (*Change, error) {
	if !cfg.On() {
		return nil, errors.New("tls: nothing is set")
	}
	now := time.Now()
	next, err := load(cfg, now)
	if err != nil {
		return nil, err
	}
	if err := next.untimely(now); err != nil && s.current.Load() != nil && !s.Expired() && !s.Early() {
		return nil, err
	}
	return &Change{store: s, next: next}, nil
}

// Any reports whether the settings or the files differ from those in use.
func (c *Change) Any() bool {
	old := c.store.current.Load()
	return old == nil || old.cfg != c.next.cfg || old.sum != c.next.sum
}

// Warnings returns messages about problems that do not prevent the change.
func (c *Change) Warnings() []string { return slices.Clone(c.next.warnings) }

// Commit applies the change atomically.
func (c *Change) Commit() { c.store.current.Store(c.next) }

// Reload reads the same files again. If any is invalid, nothing changes.
func (s *Store) Reload() error {
	change, err := s.Prepare(s.current.Load().cfg)
	if err != nil {
		return err
	}
	change.Commit()
	return nil
}

// Warnings returns messages about non-fatal problems with the certificates in use.
func (s *Store) Warnings() []string { return slices.Clone(s.current.Load().warnings) }

// Expiry returns when this agent's certificate or its chain expires. Without a certificate, it returns when the last CA
// expires.
func (s *Store) Expiry() time.Time { return s.current.Load().expiry }

// Expired reports whether Expiry has passed.
func (s *Store) Expired() bool { return time.Now().After(s.Expiry()) }

// Start returns when this agent's certificate becomes valid. It is zero without a certificate.
func (s *Store) Start() time.Time { return s.current.Load().start }

// Early reports whether Start is still to come. Usually the clock is wrong then.
func (s *Store) Early() bool { return time.Now().Before(s.Start()) }

// Dates names Start, Expiry and this machine's time, for an error.
func (s *Store) Dates() string {
	return fmt.Sprintf("it is valid from %s to %s, and it is %s here", formatTime(s.Start()), formatTime(s.Expiry()), formatTime(time.Now()))
}

// VerifyIncoming reports whether incoming connections without TLS must be refused.
func (s *Store) VerifyIncoming() bool { return s.current.Load().cfg.VerifyIncoming }

// VerifyOutgoing reports whether connections must be dialed with TLS.
func (s *Store) VerifyOutgoing() bool { return s.current.Load().cfg.VerifyOutgoing }

// ServerConfig returns the configuration for one inbound connection to the server port. It uses TLS 1.3 and requires a
// client certificate if VerifyIncoming is set. It is nil if this agent has no certificate.
//
// A peer can resume its session until the next reload. That saves the signatures, and no other check: the ticket holds
// the peer's chain, crypto/tls compares that with the time and the CAs again, and the connection reports it as its own.
func (s *Store) ServerConfig() *tls.Config {
	m := s.current.Load()
	if m.own == nil {
		return nil
	}
	c := m.serverConfig()
	c.MinVersion = tls.VersionTLS13
	c.WrapSession = m.tickets.EncryptTicket
	c.UnwrapSession = m.tickets.DecryptTicket
	return c
}

// HTTPSConfig returns a listener configuration for HTTP/2 and HTTP/1.1. It looks up the current certificates for every
// connection.
func (s *Store) HTTPSConfig() (*tls.Config, error) { return s.listenerConfig(false, "h2", "http/1.1") }

// DNSConfig is like HTTPSConfig for a DNS listener with the given ALPN protocols. DNS clients reconnect often, so
// sessions can be resumed unless client certificates are required.
func (s *Store) DNSConfig(protocols ...string) (*tls.Config, error) {
	return s.listenerConfig(true, protocols...)
}

func (s *Store) listenerConfig(resume bool, protocols ...string) (*tls.Config, error) {
	if s.Loaded() && s.Own() == nil {
		return nil, errors.New("a cert_file and a key_file are needed")
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		NextProtos: protocols,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			m := s.current.Load()
			if m.own == nil {
				return nil, errors.New("there is no valid certificate any more")
			}
			c := m.serverConfig()
			c.MinVersion = uint16(m.cfg.MinVersion)
			c.NextProtos = protocols
			// The tickets of a listener outlive a reload, which may distrust the peer's certificate.
			c.SessionTicketsDisabled = !resume || m.cfg.VerifyIncoming
			return c, nil
		},
	}, nil
}

func (m *material) serverConfig() *tls.Config {
	c := &tls.Config{Certificates: []tls.Certificate{*m.own}}
	if m.cfg.VerifyIncoming {
		c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, m.pool
	}
	return c
}

// ClientConfig returns the configuration for one connection to a server in datacenter, where "" is the local one. It
// uses TLS 1.3 and presents this agent's certificate on request. The server's certificate must be signed by the CA.
// With VerifyServerHostname, it must also have that datacenter's server name.
func (s *Store) ClientConfig(datacenter string) *tls.Config {
	m := s.current.Load()
	if datacenter == "" {
		datacenter = m.cfg.Datacenter
	}
	name := ServerName(datacenter, m.cfg.Domain)
	c := &tls.Config{
		MinVersion: tls.VersionTLS13,
		ServerName: name,
		// VerifyConnection does all the verification. crypto/tls cannot check the chain without the name, and would
		// accept a wildcard as a server name.
		InsecureSkipVerify: true,
		VerifyConnection:   func(state tls.ConnectionState) error { return m.verifyServer(state, name) },
		ClientSessionCache: m.sessions, // VerifyConnection also runs for a resumed session
	}
	if m.own != nil {
		// Present it even if the server lists other CAs, so that the server can log what is wrong.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return m.own, nil }
	}
	return c
}

func (m *material) verifyServer(state tls.ConnectionState, name string) error {
	if m.pool == nil {
		return errors.New("there is no ca_file or ca_path to verify the server by")
	}
	chain := x509.NewCertPool()
	for _, c := range state.PeerCertificates[1:] { // a server always sends its leaf
		chain.AddCert(c)
	}
	leaf := state.PeerCertificates[0]
	if _, err := leaf.Verify(m.verifyOptions(chain, x509.ExtKeyUsageServerAuth, time.Now())); err != nil {
		return err
	}
	if m.cfg.VerifyServerHostname && !hasName(leaf, name) {
		return fmt.Errorf("the certificate %w %s, but of %s", ErrOtherName, name, orNone(leaf.DNSNames))
	}
	return nil
}

// CheckIssuer returns an error unless a certificate, followed by its intermediates, is valid under the CAs that are
// trusted now.
func (s *Store) CheckIssuer(chain []*x509.Certificate) error {
	m := s.current.Load()
	if m.pool == nil {
		return errors.New("there is no ca_file or ca_path")
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	_, err := chain[0].Verify(m.verifyOptions(between, x509.ExtKeyUsageAny, time.Now()))
	return err
}

// CheckIssuerOf is CheckIssuer for the peer of a connection. It does not verify the signatures of a chain again that the
// handshake has verified, because a server checks thousands of connections after each revocation.
func (s *Store) CheckIssuerOf(peer tls.ConnectionState) error {
	trusted, now := s.current.Load().cas, time.Now()
	untimely := func(c *x509.Certificate) bool { return now.Before(c.NotBefore) || now.After(c.NotAfter) }
	for _, chain := range peer.VerifiedChains {
		if root := chain[len(chain)-1]; slices.ContainsFunc(trusted, root.Equal) && !slices.ContainsFunc(chain, untimely) {
			return nil
		}
	}
	return s.CheckIssuer(peer.PeerCertificates)
}

// Own returns this agent's certificate and key, or nil. The caller must not modify them.
func (s *Store) Own() *tls.Certificate { return s.current.Load().own }

// AuthorizeRaft returns why the peer of an inbound TLS connection may not use raft, or nil. If VerifyIncoming and
// VerifyServerHostname are both set, only servers of this datacenter may. Otherwise every peer that completed the
// handshake may.
func (s *Store) AuthorizeRaft(state tls.ConnectionState) error {
	m := s.current.Load()
	if !m.cfg.VerifyIncoming || !m.cfg.VerifyServerHostname {
		return nil
	}
	name := m.ownServerName()
	if len(state.VerifiedChains) == 0 {
		return errors.New("it has no verified certificate")
	}
	if leaf := state.PeerCertificates[0]; !hasName(leaf, name) {
		return fmt.Errorf("its certificate %w %s, but of %s", ErrOtherName, name, orNone(leaf.DNSNames))
	}
	return nil
}

// IsServer reports whether the peer of an incoming connection has a verified certificate of a server of this datacenter.
func (s *Store) IsServer(state tls.ConnectionState) bool {
	return len(state.VerifiedChains) > 0 && hasName(state.PeerCertificates[0], s.current.Load().ownServerName())
}

func (m *material) ownServerName() string { return ServerName(m.cfg.Datacenter, m.cfg.Domain) }

// hasName reports whether a certificate has exactly this DNS name. Wildcards do not match, because they would let every
// client in the datacenter pose as a server.
func hasName(c *x509.Certificate, name string) bool {
	return slices.ContainsFunc(c.DNSNames, func(n string) bool { return strings.EqualFold(n, name) })
}

// ErrOtherName is part of the error about a trusted certificate that lacks the expected name.
var ErrOtherName = errors.New("is not that of")

// IsDistrust reports whether a connection failed because one side did not accept the other's certificate.
func IsDistrust(err error) bool {
	if op, is := errors.AsType[*net.OpError](err); is && op.Op == "remote error" { // how crypto/tls reports the peer's alert
		return true
	}
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.CertificateInvalidError))
}
