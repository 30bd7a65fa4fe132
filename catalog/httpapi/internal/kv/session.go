package kv

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// Sessions is the leader's clock of sessions.
type Sessions interface {
	// Renew has a session live for its TTL from now on. The error is NotFound when there is
	// no such session, or its time was up, and Unavailable when this server does not lead.
	// It does not block.
	Renew(id string) error
}

func (h *handlers) sessionRoutes() []endpoint.Route {
	return []endpoint.Route{
		endpoint.NewRoute("/v1/session/create", endpoint.ServerData, endpoint.Put(endpoint.PerObject, h.createSession)),
		endpoint.NewRoute("/v1/session/destroy/{id}", endpoint.ServerData, endpoint.Put(endpoint.PerObject, h.destroySession)),
		endpoint.NewRoute("/v1/session/renew/{id}", endpoint.OnLeader, endpoint.Put(endpoint.PerObject, h.renewSession)),
		endpoint.NewRoute("/v1/session/info/{id}", endpoint.ServerData, endpoint.Get(endpoint.PerObject, h.getSession)),
		endpoint.NewRoute("/v1/session/node/{node}", endpoint.ServerData, endpoint.Get(endpoint.PerObject, h.getSessionsOn)),
		endpoint.NewRoute("/v1/session/list", endpoint.ServerData, endpoint.Get(endpoint.PerObject, h.getSessions)),
	}
}

// createSession makes a session, on the node of the agent that was asked unless the body says otherwise.
func (h *handlers) createSession(r *endpoint.Request) (endpoint.Response, error) {
	var body sessionBody
	if len(r.Body) > 0 {
		if err := r.DecodeWith(&body, endpoint.RejectScopeKeys); err != nil {
			return endpoint.Response{}, err
		}
	}
	if a, passed, err := r.ForwardByBody(endpoint.ServerData, body.Datacenter); passed || err != nil {
		return a, err
	}
	if body.Node == "" && r.Forwarded() {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "Node: is missing, and the agent that was asked is of another datacenter")
	}
	session, err := body.session(h.Node)
	if err != nil {
		return endpoint.Response{}, err
	}
	if _, err := r.Apply(&command.CreateSession{Session: *session}); err != nil {
		return endpoint.Response{}, endpoint.AsServerError(err)
	}
	return endpoint.JSON(struct{ ID string }{session.ID}), nil
}

// destroySession ends a session; there need not be one.
func (h *handlers) destroySession(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	return r.ApplyAndReply(&command.DestroySession{ID: id})
}

// renewSession is served by the leader, whose clock ends sessions. It makes sure
// that it led when the session was renewed: another leader's clock would know nothing of it.
func (h *handlers) renewSession(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	if _, err := r.WaitFresh(catalog.Default); err != nil {
		return endpoint.Response{}, err
	}
	session, _ := r.UnfilteredSnapshot().Session(id)
	if session != nil {
		if err := r.Authorize(acl.Session, acl.Write, session.Node); err != nil {
			return endpoint.Response{}, err
		}
	}
	if h.Sessions == nil {
		return endpoint.Response{}, catalog.Errorf(catalog.Unavailable, "this agent does not track the time of sessions")
	}
	err = h.renew(r, id)
	if err == nil {
		_, err = r.WaitFresh(catalog.Default)
	}
	if err != nil && catalog.CodeOf(err) != catalog.NotFound {
		return endpoint.Response{}, err
	}
	session, _ = r.UnfilteredSnapshot().Session(id)
	if err != nil || session == nil {
		return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "Session id '%.80s' not found", id)
	}
	return endpoint.JSON([]*api.Session{shapeSession(session)}), nil
}

// renewRecheck is between two tries to renew a session with a leader that was just elected.
const renewRecheck = 20 * time.Millisecond

// renew waits for as long as for a leader until this one keeps the time of sessions, which it
// does a moment after it was elected, or another server leads.
func (h *handlers) renew(r *endpoint.Request, id string) error {
	ctx, cancel := r.WithHoldTimeout()
	defer cancel()
	for {
		err := h.Sessions.Renew(id)
		if err == nil || catalog.CodeOf(err) != catalog.Unavailable {
			return err
		}
		if !r.IsLeader(ctx) {
			return err
		}
		select {
		case <-time.After(renewRecheck):
		case <-h.Closing:
			return err
		case <-ctx.Done():
			return err
		}
	}
}

// getSession answers with a list of one session, or of none.
func (h *handlers) getSession(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		session, mark := snap.Session(id)
		out := []*api.Session{}
		if session != nil {
			out = append(out, shapeSession(session))
		}
		return endpoint.Result{Value: out, Mark: mark}, nil
	})
}

func (h *handlers) getSessionsOn(r *endpoint.Request) (endpoint.Response, error) {
	node, err := r.PathName("node")
	if err != nil {
		return endpoint.Response{}, err
	}
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		sessions, mark := snap.SessionsOn(node)
		return endpoint.Result{Value: convert.Each(sessions, shapeSession), Mark: mark}, nil
	})
}

func (h *handlers) getSessions(r *endpoint.Request) (endpoint.Response, error) {
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		sessions, mark := snap.Sessions()
		return endpoint.Result{Value: convert.Each(sessions, shapeSession), Mark: mark}, nil
	})
}

func shapeSession(s *catalog.Session) *api.Session {
	out := &api.Session{
		ID: s.ID, Name: s.Name, Node: s.Node, LockDelay: s.LockDelay, Behavior: string(s.Behavior),
		NodeChecks: convert.NonNil(s.NodeChecks), CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex,
	}
	for _, id := range s.ServiceChecks {
		out.ServiceChecks = append(out.ServiceChecks, api.ServiceCheck{ID: id})
	}
	switch {
	case s.TTL%time.Second != 0:
		out.TTL = s.TTL.String()
	case s.TTL != 0:
		out.TTL = strconv.FormatInt(int64(s.TTL/time.Second), 10) + "s"
	}
	return out
}

// sessionBody is the body of session/create, which may be empty.
type sessionBody struct {
	Name          string
	Node          string // empty: that of the agent
	Datacenter    string
	LockDelay     *time.Duration // nil: DefaultLockDelay
	Behavior      string         // empty: release
	TTL           string         // empty: 0
	NodeChecks    *[]string      // nil, without Checks: serfHealth
	ServiceChecks []api.ServiceCheck
	Checks        *[]string // what NodeChecks was called once
}

const (
	// DefaultLockDelay is the lock delay of sessions that ask for none in particular.
	DefaultLockDelay = 15 * time.Second
	// leastLockDelay: a number below it means seconds, as with Consul, not nanoseconds.
	leastLockDelay = 1000
	// maxSessionChecks bounds how many checks a session needs.
	maxSessionChecks = 64
)

// session checks the body and makes a session of it, with a fresh id.
func (b *sessionBody) session(node string) (*catalog.Session, error) {
	s := &catalog.Session{ID: uuid.NewString(), Name: b.Name, Node: b.Node, Behavior: catalog.Behavior(b.Behavior), LockDelay: DefaultLockDelay}
	if s.Node == "" {
		s.Node = node
	}
	if err := endpoint.ValidName("Node", s.Node); err != nil {
		return nil, err
	}
	switch s.Behavior {
	case "":
		s.Behavior = catalog.ReleaseKeys
	case catalog.ReleaseKeys, catalog.DeleteKeys:
	default:
		return nil, catalog.Errorf(catalog.Invalid, "Behavior: %.40q is neither release nor delete", b.Behavior)
	}
	if b.LockDelay != nil {
		s.LockDelay = *b.LockDelay
		if s.LockDelay < leastLockDelay {
			s.LockDelay *= time.Second
		}
		if s.LockDelay < 0 || s.LockDelay > catalog.MaxLockDelay {
			return nil, catalog.Errorf(catalog.Invalid, "LockDelay: %v is outside 0s..%v", s.LockDelay, catalog.MaxLockDelay)
		}
	}
	var err error
	if s.TTL, err = b.ttl(); err != nil {
		return nil, err
	}
	return s, b.checks(s)
}

func (b *sessionBody) ttl() (time.Duration, error) {
	if b.TTL == "" {
		return 0, nil
	}
	ttl, err := time.ParseDuration(b.TTL)
	if err != nil {
		return 0, catalog.Errorf(catalog.Invalid, "TTL: invalid duration %.40q, write it as \"30s\"", b.TTL)
	}
	if ttl != 0 && (ttl < catalog.MinSessionTTL || ttl > catalog.MaxSessionTTL) {
		// Clients tell this one by its status and how it begins.
		return 0, endpoint.Errorf(http.StatusInternalServerError, "Invalid Session TTL '%d', must be between [%v=%v]", ttl, catalog.MinSessionTTL, catalog.MaxSessionTTL)
	}
	return ttl, nil
}

// checks fills in which checks the session needs.
func (b *sessionBody) checks(s *catalog.Session) error {
	if b.NodeChecks == nil && b.Checks == nil {
		s.NodeChecks = []string{catalog.SerfHealth}
	}
	for _, list := range []*[]string{b.NodeChecks, b.Checks} {
		if list == nil {
			continue
		}
		for _, id := range *list {
			if id != "" && !slices.Contains(s.NodeChecks, id) {
				s.NodeChecks = append(s.NodeChecks, id)
			}
		}
	}
	for i := range b.ServiceChecks {
		if id := b.ServiceChecks[i].ID; id != "" && !slices.Contains(s.ServiceChecks, id) {
			s.ServiceChecks = append(s.ServiceChecks, id)
		}
	}
	if n := len(s.NodeChecks) + len(s.ServiceChecks); n > maxSessionChecks {
		return catalog.Errorf(catalog.Invalid, "Checks: %d of them, the limit is %d", n, maxSessionChecks)
	}
	return nil
}
