package enroll

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/pkg/wait"
	"muster/consensus/certs"
	"muster/consensus/transport"
)

// Dial opens a TCP connection.
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

// client talks to the servers of one cluster.
type client struct {
	dial Dial
	name string   // in the certificates of servers
	cas  []string // fingerprints of the trusted CAs
	own  *tls.Certificate

	sawClock func(addr string, theirs time.Time) // optional: gets the time that a server has proved
	anyClock bool                                // go on although the clocks differ
	anyName  bool                                // go on with any certificate of a trusted CA; only for requests without a secret
}

const (
	connectTimeout = 3 * time.Second
	// leaderTimeout is how long an enrolment waits for the cluster to have a leader.
	leaderTimeout = 20 * time.Second
)

// Host is a machine that wants to enroll.
type Host struct {
	Node string
	// ID is the node ID of an agent that has run without certificates. With HasData, it has the state of some cluster, so the
	// servers check that they know it.
	ID      string
	HasData bool
	Key     crypto.Signer
	// Former is the key of a host that returns. Set it only after [Lapsed].
	Former string
	// HeldToken is the hash of a token that the host has from earlier, or zero. See [Grant.KnowsHeldToken].
	HeldToken acl.SecretHash
	// CAs are those that the host trusts already, as a member of a cluster. If it is set, the servers must prove that
	// they hold one of these, instead of the ticket's.
	CAs  []*x509.Certificate
	Dial Dial
}

// Enroll presents a ticket to its servers, and to the others that they know. It may be repeated with the same key.
func (h Host) Enroll(ctx context.Context, t Ticket) (Grant, error) {
	own, err := selfSigned(h.Key)
	if err != nil {
		return Grant{}, err
	}
	c := client{dial: h.Dial, name: t.Name, cas: []string{t.CA}, own: own}
	if len(h.CAs) > 0 {
		c.cas = fingerprints(h.CAs)
	}
	r, err := c.askLeader(ctx, t.Servers, request{
		Secret: t.Secret, Node: h.Node, Role: t.Role, ID: h.ID, HasData: h.HasData, Former: h.Former, HeldToken: h.HeldToken,
	})
	if err != nil {
		return Grant{}, err
	}
	return r.Grant, r.Certificates.check(KeyOf(own.Leaf))
}

// askLeader repeats askAll while the servers have no leader.
func (c client) askLeader(ctx context.Context, servers []string, q request) (r reply, err error) {
	backoff := wait.Backoff{Min: 500 * time.Millisecond, Max: 2 * time.Second}
	for began := time.Now(); ; {
		r, servers, err = c.askAll(ctx, servers, q)
		if err == nil || r.Code != catalog.Unavailable || time.Since(began) > leaderTimeout || wait.Sleep(ctx, backoff.Next()) != nil {
			return r, err
		}
	}
}

// askAll asks one server after the other, until the leader grants or refuses the request. It returns the servers with
// those that the replies have named. The reply's code is Unavailable if a server has answered, but none has decided.
func (c client) askAll(ctx context.Context, servers []string, q request) (_ reply, known []string, _ error) {
	var undecided reply
	var errs []error
	for queue := servers; len(queue) > 0; {
		addr := queue[0]
		if queue = queue[1:]; addr == "" || slices.Contains(known, addr) {
			continue
		}
		known = append(known, addr)
		r, err := c.ask(ctx, addr, q)
		switch {
		case r.Code == catalog.Unavailable:
			undecided = r
			err = Temporary(fmt.Errorf("%s: %w", addr, err))
			queue = slices.Concat([]string{r.Leader}, queue, r.Servers)
		case r.Code == catalog.Busy:
			return r, known, Temporary(err)
		case err == nil || r.Error != "":
			return r, known, err
		}
		errs = append(errs, err)
	}
	return undecided, known, errors.Join(errs...)
}

// ask sends one request. If the server refuses it, the reply has the error too.
func (c client) ask(ctx context.Context, addr string, q request) (r reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	connectCtx, connected := context.WithTimeout(ctx, connectTimeout)
	raw, err := c.dial(connectCtx, "tcp", addr)
	connected()
	if err != nil {
		return r, Temporary(fmt.Errorf("cannot reach %s: check that the server runs, and that firewalls let TCP through to this port (%w)", addr, err))
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	var untrusted error
	conn := tls.Client(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: c.cas,
		InsecureSkipVerify: true, // VerifyConnection does all the verification
		VerifyConnection: func(s tls.ConnectionState) error {
			untrusted = c.verify(addr, s.PeerCertificates, time.Now())
			return untrusted
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.own, nil },
	})
	if _, err = raw.Write([]byte{transport.ProtoEnroll}); err == nil {
		err = json.NewEncoder(conn).Encode(q) // after the handshake
	}
	if err == nil {
		err = json.NewDecoder(io.LimitReader(conn, maxReplyBytes)).Decode(&r)
	}
	switch {
	case untrusted != nil:
		return r, fmt.Errorf("%s: %w", addr, untrusted)
	case errors.Is(ctx.Err(), context.DeadlineExceeded) && !conn.ConnectionState().HandshakeComplete:
		err = fmt.Errorf("TCP connects to %s, but the TLS handshake hangs: %s (%w)", addr, transport.HangAdvice, err)
		return reply{}, Temporary(err) // a server that is frozen or still starts looks the same
	case isAlert(err):
		return reply{Code: catalog.Unavailable}, fmt.Errorf("%s refuses the handshake, so it may have no CA yet, or a wrong clock: see its log. After `muster init -in-place`, restart that server (%w)", addr, err)
	case err != nil:
		return reply{}, Temporary(fmt.Errorf("%s does not answer as a server that enrolls hosts: see its log (%w)", addr, err))
	case r.Misdirected:
		return reply{}, Temporary(fmt.Errorf("a server of another cluster has the address %s", addr))
	case r.Error != "":
		return r, refusalIn(r, q)
	}
	return r, nil
}

// isAlert reports whether the server has ended the handshake. It does so when it cannot prove who it is.
func isAlert(err error) bool {
	op, is := errors.AsType[*net.OpError](err)
	return is && op.Op == "remote error"
}

// verify checks what [Issuer.proof] returns.
func (c client) verify(addr string, chain []*x509.Certificate, now time.Time) error {
	leaf, ca := chain[0], chain[len(chain)-1]
	if !slices.Contains(c.cas, Fingerprint(ca)) {
		return &otherClusterError{ca: Fingerprint(ca)}
	}
	if err := leaf.CheckSignatureFrom(ca); err != nil {
		return fmt.Errorf("the server's certificate is signed by an unknown authority: %w", err)
	}
	if !slices.Contains(leaf.DNSNames, c.name) && !c.anyName {
		return fmt.Errorf("the certificate is not that of %s", c.name)
	}

	// The clocks come before the dates of the CA, because a wrong clock is the likely cause if those do not fit.
	serverTime := certs.IssuedAt(leaf)
	if c.sawClock != nil {
		c.sawClock(addr, serverTime)
	}
	if now.Sub(serverTime).Abs() > certs.Skew && !c.anyClock {
		return Temporary(errClocksDiffer(now, serverTime))
	}
	if serverTime.Before(ca.NotBefore) {
		return fmt.Errorf("the cluster's CA is not valid before %s, and it is %s here: the clocks are behind, or the CA was made under one that was ahead",
			ca.NotBefore.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}

	roots := x509.NewCertPool()
	roots.AddCert(ca)
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: serverTime}); err != nil {
		return fmt.Errorf("the server's certificate: %w", err)
	}
	return nil
}

func fingerprints(cas []*x509.Certificate) []string {
	out := make([]string, len(cas))
	for i, ca := range cas {
		out[i] = Fingerprint(ca)
	}
	return out
}

// selfSigned returns a certificate whose only use is to prove a key in a handshake.
func selfSigned(key crypto.Signer) (*tls.Certificate, error) {
	t := &x509.Certificate{NotBefore: time.Now(), NotAfter: time.Now()}
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("sign with the host's key: %w", err)
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}
