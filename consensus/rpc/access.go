package rpc

import (
	"context"
	"net"
	"net/http"
	"sync"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
)

// Access checks tokens on the server port. Each context carries the caller's token; see [acl.SecretIn].
type Access struct {
	// Mode is how this server enforces ACLs.
	Mode acl.Mode
	// Judge resolves the token, and returns the refusal of may. It logs and counts refusals under the name of the request.
	Judge func(ctx context.Context, request string, may func(*state.Snapshot, acl.Caller) error) error
	// Permit is Judge for a command.
	Permit func(ctx context.Context, c command.Command) error
	// NodeName returns the name of the member with a node ID, "" if there is none.
	NodeName func(id string) string

	queryQuota sync.Mutex // held from the check of a prepared query's quota to its commit
}

const (
	// tokenHeader carries a token, as it does to the HTTP API.
	tokenHeader = "X-Consul-Token"
	// modeHeader announces the server's [acl.Mode] with a feed, and with the refusal of one. Older servers do not send it.
	modeHeader = "Muster-Acl"
	// nodeParam names the node that a feed is for.
	nodeParam = "node"
	// aclParam asks for tokens and policies in it, and says up to which level the asker knows its rows.
	aclParam = "acl"
)

// callers says who may use a route. The zero value admits nobody.
type callers struct {
	// serversOnly refuses peers that may not speak raft. Only certificates tell servers from other peers.
	serversOnly bool
	// open needs no token.
	open bool
	// certificate is accepted instead of a token.
	certificate certificate
	// token checks the permission while ACLs are on.
	token func(*Access, *http.Request, acl.Caller) error
}

// certificate is a kind of certificate of the CA.
type certificate int

const (
	noCertificate certificate = iota
	anyCertificate
	serverCertificate
)

var (
	errServersOnly = catalog.Errorf(catalog.Denied, "Permission denied: this request needs the certificate of a server")
	errUndeclared  = catalog.Errorf(catalog.Denied, "Permission denied: this route declares no callers")
)

// admit returns why a request is not from one of a route's callers, or nil.
func (s *Server) admit(r *http.Request, c callers) error {
	p, a := peerOf(r.Context()), s.cfg.Access
	switch {
	case c.serversOnly && !p.MaySpeakRaft():
		s.cfg.Logger.Info("request refused: it needs the certificate of a server", "request", r.URL.Path, "remote", r.RemoteAddr)
		return errServersOnly
	case c.open, c.certificate.shownBy(p):
		return nil
	case c.token == nil:
		return errUndeclared
	case a == nil:
		return nil
	}
	return a.Judge(onBehalf(r), r.URL.Path, func(_ *state.Snapshot, who acl.Caller) error { return c.token(a, r, who) })
}

// admitStream is admit for a request that stays open. It calls end as soon as the caller loses the permission. It stops watching when ctx ends.
func (s *Server) admitStream(ctx context.Context, end context.CancelFunc, r *http.Request, c callers) error {
	changed := s.cfg.State().Snapshot().ACLChanged() // first, so that no change is missed
	if err := s.admit(r, c); err != nil || s.cfg.Access == nil || c.certificate.shownBy(peerOf(ctx)) {
		return err
	}
	go func() {
		defer end()
		for err := error(nil); err == nil; err = s.admit(r, c) {
			select {
			case <-changed:
				changed = s.cfg.State().Snapshot().ACLChanged()
			case <-ctx.Done():
				return
			}
		}
	}()
	return nil
}

// fromAgent reports whether a request has the credentials of an agent. A lack of them is no refusal.
func (s *Server) fromAgent(r *http.Request) bool {
	if s.cfg.Access == nil || agents.certificate.shownBy(peerOf(r.Context())) {
		return true
	}
	who, err := s.cfg.Access.caller(onBehalf(r), r.URL.Path)
	return err == nil && agents.token(s.cfg.Access, r, who) == nil
}

func (a *Access) mode() acl.Mode {
	if a == nil {
		return acl.Mode{}
	}
	return a.Mode
}

// caller resolves the token of a context.
func (a *Access) caller(ctx context.Context, request string) (who acl.Caller, err error) {
	err = a.Judge(ctx, request, func(_ *state.Snapshot, c acl.Caller) error {
		who = c
		return nil
	})
	return who, err
}

// visible returns the state as the caller may read it. A token that is not valid reads nothing.
func (s *Server) visible(ctx context.Context) *state.Snapshot {
	a := s.cfg.Access
	if a == nil || a.Mode.ReportOnly {
		return s.cfg.State().Snapshot()
	}
	who, err := a.caller(ctx, pathApply)
	if err != nil {
		who = acl.Caller{Authorizer: acl.Compile(acl.Deny)}
	}
	return s.cfg.State().Snapshot().As(who)
}

// onBehalf returns the context of a request with the token that it brings, so that a question which is passed on has it, too.
func onBehalf(r *http.Request) context.Context {
	return acl.WithSecret(r.Context(), r.Header.Get(tokenHeader))
}

// peer is the key of a connection in the contexts of its requests.
type peer struct{}

func withPeer(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, peer{}, c)
}

// credentials are what the TLS handshake proved about a peer. Connections of the server port have these methods.
type credentials interface {
	// Certified reports whether the peer showed a certificate of the CA.
	Certified() bool
	// CertifiedServer reports whether that certificate names a server of this datacenter.
	CertifiedServer() bool
	// MaySpeakRaft reports whether the port would take the peer for a server.
	MaySpeakRaft() bool
}

// plainText is a peer of a port without TLS.
type plainText struct{}

func (plainText) Certified() bool       { return false }
func (plainText) CertifiedServer() bool { return false }
func (plainText) MaySpeakRaft() bool    { return true }

func peerOf(ctx context.Context) credentials {
	if c, has := ctx.Value(peer{}).(credentials); has {
		return c
	}
	return plainText{}
}

func (c certificate) shownBy(p credentials) bool {
	return c == anyCertificate && p.Certified() || c == serverCertificate && p.CertifiedServer()
}
