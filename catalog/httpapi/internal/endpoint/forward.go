package endpoint

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
)

// Headers between agents. Released versions send and read them, so their names and values are fixed.
const (
	// hopHeader carries the last hop of a forwarded request.
	hopHeader = "X-Muster-Passed"
	// successorHeader marks a request that a former leader has forwarded.
	successorHeader = "X-Muster-To-Successor"
	// behindHeader tells the agent that forwarded a read to try the next server.
	behindHeader = "X-Muster-Behind"
	// translateHeader asks a remote datacenter for WAN addresses.
	translateHeader = "X-Muster-From-Afar"
	// shortHeader marks a request from a connection that carries only short responses. The server port sets it.
	shortHeader = "X-Muster-Short"
)

// Placement says which agents can serve a route.
type Placement int

const (
	// Local is about the agent that was asked. It ignores ?dc, as in Consul.
	Local Placement = iota
	// ViewData is data that every agent holds: nodes, services and checks. A client agent serves reads while its copy follows a
	// server, and otherwise only ?stale and ?cached ones. Any agent submits writes as commands.
	ViewData
	// ServerData is data that only servers hold. Any agent submits writes as commands.
	ServerData
	// OnServer is served by a server, for both reads and writes.
	OnServer
	// OnLeader is served by the leader.
	OnLeader
	// OnLeaderUnlessStale is served by the leader, but any server serves a ?stale read.
	OnLeaderUnlessStale
)

// Cluster provides access to the other agents. Each handler serves a whole request at another agent. The zero value
// describes a single server that is the leader.
type Cluster struct {
	// ToServer forwards to a server of this datacenter. It is set on client agents and nil on servers.
	ToServer http.Handler
	// Following reports whether a client agent's copy follows a server, and gives that server's answers. If it is nil, it never does.
	Following func() bool
	// LacksOwnWrite reports whether a client agent's copy has failed to catch up with what its programs have written, while
	// ToServer reaches a server that has it. It may ask that server. If it is nil, the copy never lacks a write.
	LacksOwnWrite func(ctx context.Context) bool
	// ToCurrentServer forwards to another server of this datacenter whose state is current. A server uses it while its own
	// state is behind. It may be nil.
	ToCurrentServer http.Handler
	// Leader reports whether this server is the leader, and otherwise returns a handler that forwards to the leader. It
	// may wait for an election until ctx ends, and then returns a nil handler. If Leader is nil, this server is the leader.
	Leader func(ctx context.Context) (leader http.Handler, isLeader bool)
	// Datacenters reaches the other datacenters. If it is nil, there are none.
	Datacenters Datacenters
}

// Datacenters is what an agent knows about all datacenters. Names are case-insensitive.
type Datacenters interface {
	// Nearest returns their names: this one, then the others by distance.
	Nearest() []string
	// Snapshot returns this agent's replica of another one's catalog. The error is NotFound for an unknown datacenter, and
	// Unavailable while the replica is missing.
	Snapshot(dc string) (*state.Snapshot, error)
	// Freshness describes that replica.
	Freshness(dc string) catalog.ReplicaStatus

	// The other methods are called only on servers.

	// Proxy returns a handler that forwards to a server of another datacenter.
	Proxy(dc string) (server http.Handler, known bool)
	// Remove forgets another datacenter. The error is Conflict if one of its servers is alive.
	Remove(ctx context.Context, dc string) error
	// Coordinates returns the WAN coordinates of all servers, sorted by datacenter and node.
	Coordinates() []api.CoordinateDatacenter
}

// OnlyDatacenter is the [Datacenters] of a datacenter that knows no other. Its value is the name.
type OnlyDatacenter string

// Nearest implements [Datacenters].
func (o OnlyDatacenter) Nearest() []string { return []string{string(o)} }

// Snapshot implements [Datacenters].
func (OnlyDatacenter) Snapshot(dc string) (*state.Snapshot, error) {
	return nil, catalog.Errorf(catalog.NotFound, "no datacenter %q", dc)
}

// Freshness implements [Datacenters].
func (OnlyDatacenter) Freshness(string) catalog.ReplicaStatus {
	return catalog.ReplicaStatus{KnownLeader: true}
}

// Proxy implements [Datacenters].
func (OnlyDatacenter) Proxy(string) (http.Handler, bool) { return nil, false }

// Remove implements [Datacenters].
func (o OnlyDatacenter) Remove(_ context.Context, dc string) error {
	_, err := o.Snapshot(dc)
	return err
}

// Coordinates implements [Datacenters].
func (OnlyDatacenter) Coordinates() []api.CoordinateDatacenter { return nil }

// hop is where a request is served. A request is only ever forwarded to a greater hop, so it cannot loop even if agents
// disagree about each other's roles. Only the last hop may be repeated, and only once; see [Request.missedLeader].
type hop int

const (
	thisAgent hop = iota
	anyServer
	remoteDatacenter
	theLeader
)

// fromAgentKey marks the context of requests that other agents forward.
type fromAgentKey struct{}

// MarkFromAgent marks a request as received on the server port.
func MarkFromAgent(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), fromAgentKey{}, true))
}

// FromAgent reports whether a request was received on the server port. HTTP clients cannot forge this.
func FromAgent(r *http.Request) bool { return r.Context().Value(fromAgentKey{}) != nil }

// Forwarded reports whether the request's headers say that another agent forwarded it. Any client can send that header,
// so use the result only to restrict a request.
func (r *Request) Forwarded() bool { return r.Header.Get(hopHeader) != "" }

// FromRemoteDatacenter is like Forwarded, for a request whose last hop crossed datacenters.
func (r *Request) FromRemoteDatacenter() bool {
	return r.Header.Get(hopHeader) == strconv.Itoa(int(remoteDatacenter))
}

// CheckSize returns ErrNotShort if a value is too large for the way that the request has come. The agent that forwarded
// it then asks its preferred server, so large values do not all come from the leader.
func (r *Request) CheckSize(bytes int) error {
	if bytes > smallBytes && FromAgent(r.Request) && r.Header.Get(shortHeader) != "" {
		return ErrNotShort
	}
	return nil
}

// IsLocalDatacenter reports whether dc is empty or names this datacenter.
func (r *Request) IsLocalDatacenter(dc string) bool {
	return dc == "" || catalog.EqualFold(dc, r.d.Datacenter)
}

// wantsCached reports whether the request reads ViewData with ?cached. Other requests ignore that parameter.
func (r *Request) wantsCached(p Placement) bool {
	return p == ViewData && r.isRead() && r.Has("cached")
}

// Forward returns a response that forwards the request, unless this agent can serve it. An empty dc means this datacenter.
func (r *Request) Forward(p Placement, dc string) (res Response, forwarded bool, err error) {
	to, next := r.d.nextHop(r, p, dc)
	if to == thisAgent {
		return Response{}, false, nil
	}

	if to == theLeader && next != nil && r.missedLeader() {
		return r.d.forward(r, to, toSuccessor(next)), true, nil
	}

	if err := checkHop(r, to, next); err != nil {
		return Response{}, false, err
	}
	return r.d.forward(r, to, next), true, nil
}

// missedLeader reports whether the request was meant for the leader, and no former leader has forwarded it yet.
//
// Followers learn of an election after the former leader does. Until then they send it their requests. It passes them
// on to its successor, or every planned change of the leader would fail some.
func (r *Request) missedLeader() bool {
	return r.Header.Get(hopHeader) == strconv.Itoa(int(theLeader)) && r.Header.Get(successorHeader) == ""
}

// toSuccessor marks the requests that a former leader forwards.
func toSuccessor(leader http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set(successorHeader, "1") // r is a copy
		leader.ServeHTTP(w, r)
	})
}

// ForwardByBody is like Forward, for writes whose body can name the datacenter.
func (r *Request) ForwardByBody(p Placement, dc string) (res Response, forwarded bool, err error) {
	if param := r.Query.Get("dc"); dc != "" && param != "" && !catalog.EqualFold(param, dc) {
		return Response{}, false, catalog.Errorf(catalog.Invalid, "Datacenter: %.40q is not the %.40q of ?dc", dc, param)
	}
	return r.Forward(p, dc)
}

// nextHop decides where a request is served. It is the only place that does.
func (d *Dispatcher) nextHop(r *Request, p Placement, dc string) (hop, http.Handler) {
	read := r.isRead()
	stale := read && r.Has("stale") || r.wantsCached(p)
	client := d.Cluster.ToServer != nil
	switch {
	case p == Local:
		return thisAgent, nil
	case client && !r.IsLocalDatacenter(dc):
		return anyServer, d.Cluster.ToServer
	case !r.IsLocalDatacenter(dc):
		return remoteDatacenter, d.remote(dc)
	case client && p == ViewData && stale && d.wouldMissOwnWrite(r):
		return anyServer, d.Cluster.ToServer
	case client && (p == ViewData && stale || !read && p <= ServerData):
		return thisAgent, nil
	case client && p == ViewData && r.placement == ViewData && d.Cluster.Following != nil && d.Cluster.Following():
		r.needsFeed = true
		return thisAgent, nil
	case client:
		return anyServer, d.Cluster.ToServer
	case p == OnLeader || p == OnLeaderUnlessStale && !stale:
		return d.leader(r.Context())
	}
	return thisAgent, nil
}

// wouldMissOwnWrite reports whether a server must answer a stale read of a client's copy, so that the program finds its
// own write.
//
// ?cached asks for the copy itself. A blocking query also stays, because it returns when the copy catches up. Otherwise
// the watchers of all clients would move to the leader just when it is too busy to feed them.
func (d *Dispatcher) wouldMissOwnWrite(r *Request) bool {
	blocks := r.Query.Get("index") != "" && r.Query.Get("index") != "0"
	if d.Cluster.LacksOwnWrite == nil || r.placement != ViewData || r.cached || blocks {
		return false
	}
	return d.Cluster.LacksOwnWrite(r.Context())
}

// IsLeader reports whether this server is the leader. It waits for an election until ctx ends.
func (r *Request) IsLeader(ctx context.Context) bool {
	to, _ := r.d.leader(ctx)
	return to == thisAgent
}

func (d *Dispatcher) leader(ctx context.Context) (hop, http.Handler) {
	if d.Cluster.Leader == nil {
		return thisAgent, nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.holdTimeout())
	defer cancel()
	ctx, release := d.untilClosing(ctx)
	defer release()
	leader, isLeader := d.Cluster.Leader(ctx)
	if isLeader {
		return thisAgent, nil
	}
	return theLeader, leader
}

// remote returns the handler for another datacenter, or nil if that is unknown.
func (d *Dispatcher) remote(dc string) http.Handler {
	server, known := d.Cluster.Datacenters.Proxy(dc)
	if !known {
		return nil
	}
	return server
}

// checkHop returns an error if the request cannot be forwarded to the hop.
func checkHop(r *Request, to hop, next http.Handler) error {
	if next == nil && to == remoteDatacenter {
		return ErrNoDatacenter
	}
	if next == nil {
		return catalog.Errorf(catalog.Unavailable, "no leader is known; try again when one is elected")
	}
	text := r.Header.Get(hopHeader)
	if text == "" {
		return nil
	}
	last, err := strconv.Atoi(text)
	if err != nil || last < int(anyServer) || last > int(theLeader) {
		return catalog.Errorf(catalog.Invalid, "%s: %.20q is not one of 1, 2, 3", hopHeader, text)
	}
	if to <= hop(last) {
		return catalog.Errorf(catalog.Unavailable, "the request was forwarded to an agent that cannot serve it; try again")
	}
	return nil
}

// forward returns a response that proxies the whole request. It lasts as long as data flows or a blocking query waits,
// and ends when the server closes.
func (d *Dispatcher) forward(req *Request, to hop, next http.Handler) Response {
	return Response{Blocked: req.Has("index"), forwarded: true, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, release := d.untilClosing(r.Context())
		defer release()
		r = r.Clone(ctx)
		forwardNear(req, to, r.URL)
		r.Header.Set(hopHeader, strconv.Itoa(int(to)))
		d.setTranslateHeader(req, r.Header)
		d.forwardToken(req, r)
		r.Header.Set(command.AuthorHeader, string(req.Author().Encode()))
		switch {
		case req.Body != nil && req.isRead(): // read and dropped
			r.Body = http.NoBody
			r.ContentLength = 0
			r.TransferEncoding = nil
		case req.Body != nil: // already read for a handler
			r.Body = io.NopCloser(bytes.NewReader(req.Body))
		case r.ContentLength != 0:
			r.Body = StreamBody(w, r.Body)
		}
		req.ClearWriteDeadline()
		next.ServeHTTP(StreamWriter(w), r)
	})}
}

// forwardToken puts the token that applies here into the header of the outgoing request. It removes ?token, because
// URLs end up in logs.
func (d *Dispatcher) forwardToken(req *Request, out *http.Request) {
	if d.ACL == nil {
		return
	}
	out.Header.Del("Authorization")
	out.Header.Del("X-Consul-Token")
	if req.auth.secret != "" {
		out.Header.Set("X-Consul-Token", req.auth.secret)
	}
	if query := out.URL.Query(); query.Has("token") {
		query.Del("token")
		u := *out.URL
		u.RawQuery = query.Encode()
		out.URL = &u
	}
}

// setTranslateHeader asks a remote datacenter for WAN addresses, if configured. The agent that the client asked decides.
func (d *Dispatcher) setTranslateHeader(req *Request, h http.Header) {
	if FromAgent(req.Request) {
		return
	}
	h.Del(translateHeader)
	if d.TranslateWAN && !req.IsLocalDatacenter(req.Query.Get("dc")) {
		h.Set(translateHeader, "1")
	}
}

func wantsWANAddresses(r *Request) bool {
	return FromAgent(r.Request) && r.Header.Get(translateHeader) != ""
}

// forwardIfBehind forwards a request that failed because this agent's state is behind. A server with a current state
// then serves all of it. That is safe because a handler that fails this way has changed nothing. A server that stops
// leaves the forwarding to the agent that asked it.
func (d *Dispatcher) forwardIfBehind(r *Request, res Response, err error) (Response, error) {
	if err != nil && r.isRead() && FromAgent(r.Request) && catalog.CodeOf(err) == catalog.Unavailable && d.Closing.Err() != nil {
		return askAnother(err), nil
	}
	if !errors.Is(err, catalog.ErrBehind) {
		return res, err
	}
	to, next := theLeader, d.Cluster.ToCurrentServer
	if d.Cluster.ToServer != nil {
		to, next = anyServer, d.Cluster.ToServer
	}
	if next == nil || checkHop(r, to, next) != nil {
		return askAnother(err), nil
	}
	shortenWait(r)
	return d.forward(r, to, next), nil
}

// askAnother returns the response that makes a forwarding agent try its next server, if the request may be repeated.
func askAnother(err error) Response {
	res := Text(err.Error() + "; try again")
	res.Status, res.Header = http.StatusInternalServerError, http.Header{behindHeader: {"1"}}
	return res
}

// shortenWait sets ?wait to the time that a blocking query has left.
func shortenWait(r *Request) {
	if r.waitEnd.IsZero() {
		return
	}
	query := r.URL.Query()
	query.Set("wait", max(time.Until(r.waitEnd), time.Millisecond).Round(time.Millisecond).String())
	u := *r.URL
	u.RawQuery = query.Encode()
	r.URL = &u
}

// Special values of ?near.
const (
	nearAgent = "_agent" // the agent that was asked
	nearIP    = "_ip"    // the node at the client's address
)

// Near returns the node that ?near names, or "" if there is none.
func (r *Request) Near() string {
	switch near := r.Query.Get("near"); near {
	case nearAgent:
		return r.d.Node
	case nearIP:
		from, _ := netip.ParseAddrPort(r.RemoteAddr) // unix sockets have no address
		if nodes := r.d.State.Snapshot().NodesAt(from.Addr()); len(nodes) > 0 {
			return nodes[0].Name
		}
		return ""
	default:
		return near
	}
}

// forwardNear replaces a special ?near value by the node's name, because the next agent would resolve it differently.
// It removes the value for a remote datacenter, which has no coordinates of local nodes.
func forwardNear(r *Request, to hop, u *url.URL) {
	if near := r.Query.Get("near"); near != nearAgent && near != nearIP {
		return
	}
	query := u.Query()
	if near := r.Near(); near == "" || to == remoteDatacenter || !r.IsLocalDatacenter(query.Get("dc")) {
		query.Del("near")
	} else {
		query.Set("near", near)
	}
	u.RawQuery = query.Encode()
}
