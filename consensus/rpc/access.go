package rpc

import (
	"context"
	"crypto/x509"
	"net"
	"net/http"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
)

// Access checks tokens on the server port. Each context carries the caller's token; see [acl.SecretIn].
type Access interface {
	// Mode returns how this server enforces ACLs.
	Mode() acl.Mode
	// Authorize resolves the token and returns the error of may. It logs and counts refusals under the name of the
	// request.
	Authorize(ctx context.Context, request string, may func(*state.Snapshot, acl.Caller) error) error
	// Permit authorizes a command.
	Permit(ctx context.Context, c command.Command) error
	// Accessor returns the accessor of the token, or "" if the token is unknown. It logs nothing.
	Accessor(ctx context.Context) string
	// NodeName returns the name of the member with a node ID, or "".
	NodeName(id string) string
}

const (
	// tokenHeader carries the token, as in the HTTP API.
	tokenHeader = "X-Consul-Token"
	// modeHeader carries the server's [acl.Mode] in the response to a feed request, even a refusal.
	modeHeader = "Muster-Acl"
	// nodeParam names the node that a feed is for.
	nodeParam = "node"
	// aclParam asks for tokens and policies in the feed. Its value is the highest catalog level that the follower
	// supports. In a request for the index, it asks for that of ACLs too.
	aclParam = "acl"
)

// callers says who may use a route. The zero value admits nobody.
type callers struct {
	// serversOnly refuses peers that may not use raft. Only certificates tell servers from other peers.
	serversOnly bool
	// open needs no token.
	open bool
	// certificate is accepted instead of a token.
	certificate certificate
	// token checks the permission while ACLs are on.
	token func(Access, *http.Request, acl.Caller) error
}

// certificate is a kind of certificate issued by the cluster's CA.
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

// admit returns an error unless the request comes from one of the route's callers.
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
	return a.Authorize(withCallerToken(r), r.URL.Path, func(_ *state.Snapshot, who acl.Caller) error { return c.token(a, r, who) })
}

// admitStream is admit for a long-lived request. It calls end as soon as the caller loses the permission, and stops
// watching when ctx ends.
func (s *Server) admitStream(ctx context.Context, end context.CancelFunc, r *http.Request, c callers) error {
	changed := s.cfg.State.Snapshot().ACLChanged() // first, so that no change is missed
	if err := s.admit(r, c); err != nil || s.cfg.Access == nil || c.certificate.shownBy(peerOf(ctx)) {
		return err
	}
	go func() {
		defer end()
		for err := error(nil); err == nil; err = s.admit(r, c) {
			select {
			case <-changed:
				changed = s.cfg.State.Snapshot().ACLChanged()
			case <-ctx.Done():
				return
			}
		}
	}()
	return nil
}

// fromAgent reports whether a request has the credentials of an agent. It does not log or count a refusal.
func (s *Server) fromAgent(r *http.Request) bool {
	if s.cfg.Access == nil || agents.certificate.shownBy(peerOf(r.Context())) {
		return true
	}
	who, err := s.caller(withCallerToken(r), r.URL.Path)
	return err == nil && agents.token(s.cfg.Access, r, who) == nil
}

func (s *Server) aclMode() acl.Mode {
	if s.cfg.Access == nil {
		return acl.Mode{}
	}
	return s.cfg.Access.Mode()
}

func (s *Server) accessor(ctx context.Context) string {
	if s.cfg.Access == nil {
		return ""
	}
	return s.cfg.Access.Accessor(ctx)
}

// caller resolves the token of a context.
func (s *Server) caller(ctx context.Context, request string) (who acl.Caller, err error) {
	err = s.cfg.Access.Authorize(ctx, request, func(_ *state.Snapshot, c acl.Caller) error {
		who = c
		return nil
	})
	return who, err
}

// visible returns the state filtered for the caller. An invalid token sees nothing.
func (s *Server) visible(ctx context.Context) *state.Snapshot {
	a := s.cfg.Access
	if a == nil || a.Mode().ReportOnly {
		return s.cfg.State.Snapshot()
	}
	who, err := s.caller(ctx, pathApply)
	if err != nil {
		who = acl.Caller{Authorizer: acl.Compile(acl.Deny)}
	}
	return s.cfg.State.Snapshot().As(who)
}

// withCallerToken returns the request's context with its token, so that a relayed request carries the token too.
func withCallerToken(r *http.Request) context.Context {
	return acl.WithSecret(r.Context(), r.Header.Get(tokenHeader))
}

// connKey is the context key of a request's connection.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// credentials are what the TLS handshake proved about a peer. Connections of the server port implement them.
type credentials interface {
	// Certified reports whether the peer showed a certificate of the CA.
	Certified() bool
	// Certificate returns that certificate, or nil.
	Certificate() *x509.Certificate
	// CertifiedServer reports whether that certificate names a server of this datacenter.
	CertifiedServer() bool
	// MaySpeakRaft reports whether the port would accept the peer as a server.
	MaySpeakRaft() bool
}

// plaintextPeer is a peer of a port without TLS.
type plaintextPeer struct{}

func (plaintextPeer) Certified() bool                { return false }
func (plaintextPeer) Certificate() *x509.Certificate { return nil }
func (plaintextPeer) CertifiedServer() bool          { return false }
func (plaintextPeer) MaySpeakRaft() bool             { return true }

func peerOf(ctx context.Context) credentials {
	if c, has := ctx.Value(connKey{}).(credentials); has {
		return c
	}
	return plaintextPeer{}
}

func (c certificate) shownBy(p credentials) bool {
	return c == anyCertificate && p.Certified() || c == serverCertificate && p.CertifiedServer()
}

// endpoint is a route of the server port, and who may call it.
type endpoint struct {
	method  string
	callers callers
	// Exactly one handler is set: answer returns a JSON reply, and stream writes the response itself.
	answer func(*Server, *request) reply
	stream func(*Server, http.ResponseWriter, *http.Request, callers)
}

// routes is the permission table of the server port. All other paths go to the HTTP API, which has its own table.
var routes = map[string]endpoint{
	// These reveal no more than /v1/status/ does.
	pathIndex: {method: http.MethodGet, callers: everyone, answer: (*Server).index},
	pathPeers: {method: http.MethodGet, callers: everyone, answer: (*Server).peers},

	// Each request on this connection passes this table.
	pathCalls: {method: http.MethodGet, callers: everyone, stream: (*Server).shortCalls},

	// Servers need these to form a cluster, before any token exists.
	pathPromise: {method: http.MethodGet, callers: servers, answer: (*Server).promise},
	pathStatus:  {method: http.MethodGet, callers: servers, answer: (*Server).status},
	pathLeases:  {method: http.MethodGet, callers: servers, answer: (*Server).reportLeases}, // hashes, not names

	pathLeave:     {method: http.MethodGet, callers: leavingServer, answer: (*Server).leave},
	pathTimeline:  {method: http.MethodGet, callers: trustedServers, stream: (*Server).timeline},
	pathFeed:      {method: http.MethodGet, callers: followers, stream: (*Server).feed},
	pathGlobalACL: {method: http.MethodGet, callers: secondaries, stream: (*Server).globalACL},
	pathDNS:       {method: http.MethodPost, callers: agents, answer: (*Server).dnsQuery},
	pathSign:      {method: http.MethodPost, callers: agents, answer: (*Server).sign}, // it confirms only what is in the feed

	// The body is checked instead: an update needs its TSIG signature, and a command needs its own permission.
	routeUpdate: {method: http.MethodPost, callers: everyone, answer: (*Server).dnsUpdate},
	pathApply:   {method: http.MethodPost, callers: everyone, answer: (*Server).apply},
}

var (
	everyone       = callers{open: true}
	servers        = callers{serversOnly: true, open: true}
	leavingServer  = callers{serversOnly: true, certificate: serverCertificate, token: writesLeavingNode}
	trustedServers = callers{serversOnly: true, certificate: serverCertificate, token: readsEverything}
	followers      = callers{certificate: anyCertificate, token: mayFollow}
	agents         = callers{certificate: anyCertificate, token: writesSomeNode}
)

// routeUpdate is the key for requests to pathDNS that carry a dynamic update.
const routeUpdate = pathDNS + "?" + updateParam

// routeName returns the key of a request in routes.
func routeName(r *http.Request) string {
	if r.URL.Path == pathDNS && r.URL.Query().Has(updateParam) {
		return routeUpdate
	}
	return r.URL.Path
}

// writesLeavingNode requires write permission on the node of the leaving server.
func writesLeavingNode(a Access, r *http.Request, who acl.Caller) error {
	return who.Require(acl.Node, acl.Write, a.NodeName(r.URL.Query().Get("id")))
}

// readsEverything requires the permission that a snapshot needs.
func readsEverything(_ Access, _ *http.Request, who acl.Caller) error {
	return who.Require(acl.ACL, acl.Write, "")
}

// writesSomeNode requires write permission on any node, because agents do not name theirs in these requests.
func writesSomeNode(_ Access, _ *http.Request, who acl.Caller) error {
	return who.RequireAny(acl.Node, acl.Write)
}

// mayFollow requires write permission on the follower's own node. A server of another datacenter has no node here, so
// it needs read permission on everything in the feed.
func mayFollow(a Access, r *http.Request, who acl.Caller) error {
	query := r.URL.Query()
	switch node := query.Get(nodeParam); {
	case node != "":
		return who.Require(acl.Node, acl.Write, node)
	case query.Has(aclParam):
		return who.RequireBelow(acl.Node, acl.Write, "")
	case readsEverything(a, r, who) == nil: // the replication token of Consul's manual
		return nil
	}
	for _, of := range []acl.Resource{acl.Node, acl.Service, acl.Query, acl.Event} {
		if err := who.RequireBelow(of, acl.Read, ""); err != nil {
			return err
		}
	}
	return nil
}
