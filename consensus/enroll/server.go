package enroll

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/pkg/throttle"
	"muster/catalog/state"
	"muster/consensus/clock"
	"muster/consensus/gossip"
)

// request is what a host sends after the handshake.
type request struct {
	// To is the node ID of the server that gossip lists at the address, if any. A rehearsed recovery may have that address by
	// now. It has the cluster's CA, so the sender would believe it when it says that the real servers are revoked.
	To string `json:",omitempty"`

	Renew bool `json:",omitempty"`
	// Describe and Keyring come from the servers of other datacenters.
	Describe bool            `json:",omitempty"`
	Keyring  *KeyringRequest `json:",omitempty"`
	// The other fields are for the enrolment of a host, or of a new datacenter.
	Datacenter string         `json:",omitempty"`
	Secret     string         `json:",omitempty"`
	Node       string         `json:",omitempty"`
	Role       enrolment.Role `json:",omitempty"`
	ID         string         `json:",omitempty"` // as in [Host]
	HasData    bool           `json:",omitempty"`
	Former     string         `json:",omitempty"`
	HeldToken  acl.SecretHash `json:",omitzero"`
}

// reply is a server's answer. It has an Error or Certificates. Only an enrolment gets a Token and the Cluster.
type reply struct {
	Grant
	Error   string       `json:",omitempty"`
	Code    catalog.Code `json:",omitempty"`
	Cause   cause        `json:",omitempty"` // why a renewal is refused
	Leader  string       `json:",omitempty"` // where to ask instead
	Servers []string     `json:",omitempty"` // where else to ask, if that fails
	Lapsed  bool         `json:",omitempty"` // a renewal is refused, and the host may return
	// Misdirected says that the server does not know the one that the request is meant for. No other field is set then.
	Misdirected bool `json:",omitempty"`
	// The other fields are for other datacenters.
	Description *description     `json:",omitempty"`
	Links       []enrolment.Link `json:",omitempty"`
	Keyrings    []api.Keyring    `json:",omitempty"`
}

// Grant is what a host gets when it enrolls.
type Grant struct {
	Certificates Certificates `json:",omitzero"`
	Token        string       `json:",omitempty"`
	Cluster      Cluster      `json:",omitzero"`
	// KnowsHeldToken says whether the cluster has [Host.HeldToken]. It is nil without one.
	KnowsHeldToken *bool `json:",omitempty"`
}

// Cluster holds the settings that a new host needs.
type Cluster struct {
	Datacenter, Domain string
	ACL                string   // see [acl.Mode.String]
	GossipKeys         [][]byte // the first one encrypts
	Join               []string // gossip addresses of the servers
	Step               Step     `json:",omitempty"` // the leader's
	PlainGossip        bool     `json:",omitempty"` // the leader accepts gossip in plain text
	Primary            string   `json:",omitempty"` // for a new datacenter: whose tokens it copies
}

const (
	// exchangeTimeout limits a whole connection.
	exchangeTimeout = 10 * time.Second
	maxRequestBytes = 4 << 10
	maxReplyBytes   = 256 << 10
)

// Raft is this server's member of the cluster.
type Raft interface {
	IsLeader() bool
	// Leader returns the leader's host:port, or "".
	Leader() string
	// Apply commits a command if this server leads.
	Apply(context.Context, command.Command) (command.Result, error)
}

// Node is this agent as a member of its datacenter.
type Node interface {
	Snapshot() *state.Snapshot
	Issuer() Issuer
	// Members returns the LAN pool, and a channel that closes when it changes.
	Members() ([]gossip.Member, <-chan struct{})
	// ServerAddrs returns the host:port of the server ports.
	ServerAddrs() []string
	// ServerIDAt returns the node ID of the server at a host:port of a datacenter ("" is the local one), or "".
	ServerIDAt(dc, addr string) string
}

// Datacenter is what a [Server] tells about its datacenter, or does there.
type Datacenter interface {
	// Settings returns what a new host needs to join.
	Settings() Cluster
	// LiveServer returns the IP address of the live server with a name, or "".
	LiveServer(node string) string
	// Knows reports whether a node ID is that of a member, in any status.
	Knows(id string) bool
	// WANGossip returns the keys of the WAN pool, and the addresses of this datacenter's servers in it.
	WANGossip() (keys [][]byte, addrs []string)
}

// Server enrolls hosts and renews their certificates. All exported fields are required.
type Server struct {
	Raft       Raft
	Node       Node
	Datacenter Datacenter
	Clock      *clock.Common
	// Keyring lists or changes the gossip keys of this datacenter's agents.
	Keyring func(context.Context, KeyringRequest) ([]api.Keyring, error)
	Logger  *slog.Logger

	failures failures
	refusals throttle.Log // by address
}

// Serve answers the connections of a listener until ctx ends. It closes the listener, which must close them too.
func (s *Server) Serve(ctx context.Context, ln net.Listener) {
	var work sync.WaitGroup
	defer work.Wait()
	defer context.AfterFunc(ctx, func() { _ = ln.Close() })()
	for {
		conn, err := ln.Accept()
		if err != nil { // a layer of the server port fails only when it is closed
			return
		}
		work.Go(func() {
			defer conn.Close()
			source, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
			if err := s.serve(ctx, conn, source); err != nil && ctx.Err() == nil {
				s.logRefusal(source, err)
			}
		})
	}
}

func (s *Server) logRefusal(source string, err error) {
	if suppressed, ok := s.refusals.AllowKey(source); ok {
		s.Logger.Warn("enrolment or renewal refused", "remote", source, "reason", err, "unlogged_before", suppressed)
	}
}

// serve answers one request, and returns why it was refused.
func (s *Server) serve(ctx context.Context, raw net.Conn, source string) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	_ = raw.SetDeadline(time.Now().Add(exchangeTimeout)) // fails only on a closed connection
	conn := tls.Server(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		ClientAuth: tls.RequireAnyClientCert, // the handshake proves the key, and nothing more
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return s.Node.Issuer().proof(s.Node.Snapshot().Trust(), hello.SupportedProtos)
		},
	})
	var q request
	if err := json.NewDecoder(io.LimitReader(conn, maxRequestBytes)).Decode(&q); err != nil {
		return fmt.Errorf("no request: %w", err)
	}
	r, err := s.answer(ctx, q, conn.ConnectionState().PeerCertificates, source)
	if err != nil {
		r = reply{Error: err.Error(), Code: catalog.CodeOf(err), Cause: causeOf(err), Lapsed: r.Lapsed}
	}
	_ = json.NewEncoder(conn).Encode(r) // a host that gets no reply asks again
	return err
}

const errNoLeader = "this server has no leader: run `muster doctor` there"

func (s *Server) answer(ctx context.Context, q request, chain []*x509.Certificate, source string) (r reply, err error) {
	switch {
	case q.To != "" && !s.Datacenter.Knows(q.To):
		return reply{Misdirected: true}, nil
	case q.Describe:
		return s.describe(chain), nil
	case q.Keyring != nil:
		return s.changeKeys(ctx, *q.Keyring, chain)
	}

	peer := chain[0]
	if err := s.checkClock(ctx, q, peer); err != nil {
		return reply{Error: err.Error(), Code: catalog.Unavailable, Leader: s.Raft.Leader(), Servers: s.Node.ServerAddrs()}, nil
	}

	switch {
	case q.Renew:
		snap := s.Node.Snapshot()
		if h := snap.Host(KeyOf(peer)); h != nil {
			r.Lapsed = h.Lapsed
		}
		r.Certificates, err = s.Node.Issuer().Renew(snap, peer)
		return r, err
	case !s.Raft.IsLeader():
		r = reply{Error: errNoLeader, Code: catalog.Unavailable, Leader: s.Raft.Leader(), Servers: s.Node.ServerAddrs()}
		if r.Leader != "" {
			r.Error = "the leader is " + r.Leader
		}
		return r, nil
	case s.failures.exhausted(source):
		return r, catalog.Errorf(catalog.Denied, "too many attempts from %s have failed: wait a minute", source)
	case q.Datacenter != "":
		r, err = s.admitDatacenter(ctx, q, peer, source)
	default:
		r.Grant, err = s.enroll(ctx, q, peer, source)
	}
	if code := catalog.CodeOf(err); err != nil && code != catalog.Unavailable && code != catalog.Busy {
		s.failures.add(source)
	}
	return r, err
}

// enroll admits a host, unless the same request has admitted it before.
func (s *Server) enroll(ctx context.Context, q request, peer *x509.Certificate, source string) (Grant, error) {
	snap := s.Node.Snapshot()
	invitation, err := invitationWith(snap, q.Secret)
	if err != nil {
		return Grant{}, err
	}
	if key, is := peer.PublicKey.(*ecdsa.PublicKey); !is || key.Curve != elliptic.P256() {
		return Grant{}, catalog.Errorf(catalog.Invalid, "the host's key must be a P-256 key")
	}
	if err := catalog.ValidNodeName(q.Node); err != nil {
		return Grant{}, err
	}
	host := enrolment.Host{
		Key: KeyOf(peer), Former: q.Former, Node: q.Node, Role: q.Role, Invitation: invitation.ID,
		Enrolled: time.Now().UTC().Truncate(time.Second),
	}
	if !repeats(snap.Host(host.Key), &host, invitation) {
		if err := s.checkInPlace(snap, &host, q, invitation); err != nil {
			return Grant{}, err
		}
		if err := snap.MayEnroll(&host); err != nil {
			return Grant{}, s.busyIfHolderIsGone(snap, host.Node, err)
		}
		// The holder of the name is revoked at once. A running server would keep its vote, and the quorum may need that.
		holder, _ := snap.HostNamed(host.Node)
		if at := s.Datacenter.LiveServer(host.Node); holder != nil && at != "" && at != source {
			return Grant{}, catalog.Errorf(catalog.Conflict, "the server %[1]s runs at %[2]s, and this request comes from %[3]s: first run `muster host revoke %[1]s`, which also takes its vote",
				holder.Node, at, source)
		}
		services, err := invitation.ServicesAfter(snap.Host(host.Former))
		if err != nil {
			return Grant{}, err
		}
		admission := enrolment.NewAdmission(host, services, enrolment.RandomID)
		if _, err := s.Raft.Apply(ctx, &command.ChangeEnrolment{Admit: admission}); err != nil {
			return Grant{}, err
		}
		s.Logger.Info("host enrolled", "node", host.Node, "role", host.Role, "invitation", invitation.ID, "remote", source)
		// The former holder may still run, and answer the leader's pings. An agent that enrolls again keeps its node.
		if node := snap.Node(host.Node); holder != nil && node != nil && node.Address != source {
			if _, err := s.Raft.Apply(ctx, &command.Deregister{Node: node.Name}); err != nil {
				return Grant{}, err
			}
		}
		snap = s.Node.Snapshot()
	}

	grant, err := s.grant(snap, peer)
	if q.HeldToken != (acl.SecretHash{}) {
		grant.KnowsHeldToken = new(snap.ACL().HasHash(q.HeldToken))
	}
	return grant, err
}

func invitationWith(snap *state.Snapshot, secret string) (*enrolment.Invitation, error) {
	invitation := snap.Invitation(enrolment.InvitationID(secret))
	if invitation == nil || !invitation.Matches(secret) {
		return nil, catalog.Errorf(catalog.Denied, "the invitation is not known, or expired long ago: create a new one with `muster invite create`")
	}
	return invitation, nil
}

// repeats reports whether a request is the one that enrolled a stored host. Its invitation may be used up since.
func repeats(stored, asked *enrolment.Host, i *enrolment.Invitation) bool {
	state := i.State(asked.Enrolled)
	return stored != nil && !stored.Revoked && stored.Node == asked.Node && stored.Role == asked.Role && stored.Invitation == i.ID &&
		(state == enrolment.StateOpen || state == enrolment.StateUsed)
}

func (s *Server) grant(snap *state.Snapshot, peer *x509.Certificate) (Grant, error) {
	host := snap.Host(KeyOf(peer))
	if host == nil || host.Revoked {
		return Grant{}, catalog.Errorf(catalog.Denied, "the host has just been revoked")
	}
	token, known := snap.ACL().Token(host.Token)
	if !known {
		return Grant{}, catalog.Errorf(catalog.Denied, "the token of %s has been deleted", host.Node)
	}
	issued, err := s.Node.Issuer().Issue(snap.Trust(), host.Role, peer.PublicKey)
	return Grant{Certificates: issued, Token: token.SecretID, Cluster: s.Datacenter.Settings()}, err
}

// An address may fail maxFailures times at once, and then as often each minute.
const (
	maxFailures = 10
	maxSources  = 4096 // when it is reached, all addresses are forgotten
)

// failures limits the failed enrolments of each address. Successful ones are limited by their invitation.
type failures struct {
	mu sync.Mutex
	by map[string]*rate.Limiter
}

func (f *failures) exhausted(source string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.by[source] != nil && f.by[source].Tokens() < 1
}

func (f *failures) add(source string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.by[source] == nil {
		if f.by == nil || len(f.by) >= maxSources {
			f.by = map[string]*rate.Limiter{}
		}
		f.by[source] = rate.NewLimiter(rate.Every(time.Minute/maxFailures), maxFailures)
	}
	f.by[source].Allow()
}
