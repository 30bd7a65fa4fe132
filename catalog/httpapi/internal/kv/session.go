package kv

import (
	"net/http"
	"slices"
	"strconv"
	"time"
	"uuid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// Sessions tracks session TTLs on the leader.
type Sessions interface {
	// Renew restarts a session's TTL. It does not block. The error is NotFound if the session is unknown or has
	// expired, and Unavailable if this server is not the leader.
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

// createSession creates a session. Its node defaults to that of the agent that was asked.
func (h *handlers) createSession(r *endpoint.Request) (endpoint.Response, error) {
	var body sessionBody
	if r.HasJSON() {
		if err := r.DecodeWith(&body, endpoint.RejectScopeKeys); err != nil {
			return endpoint.Response{}, err
		}
	}
	if res, forwarded, err := r.ForwardByBody(endpoint.ServerData, body.Datacenter); forwarded || err != nil {
		return res, err
	}
	if body.Node == "" && r.Forwarded() {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "Node: is missing; a request from another datacenter must set it")
	}
	session, err := body.session(h.Node, r.UnfilteredSnapshot())
	if err != nil {
		return endpoint.Response{}, err
	}
	if _, err := r.Apply(&command.CreateSession{Session: *session}); err != nil {
		return endpoint.Response{}, endpoint.AsServerError(err)
	}
	return endpoint.JSON(struct{ ID string }{session.ID}), nil
}

// destroySession ends a session. It succeeds even if the session does not exist.
func (h *handlers) destroySession(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	return r.ApplyAndReply(&command.DestroySession{ID: id})
}

// renewSession runs on the leader, which expires sessions. It confirms leadership again afterwards, because another
// leader would not know of the renewal.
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
		return endpoint.Response{}, catalog.Errorf(catalog.Unavailable, "this agent does not track session TTLs")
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
	return endpoint.JSON([]*api.Session{convertSession(session)}), nil
}

// renew retries until this leader tracks sessions, which starts shortly after its election. It gives up at the hold
// timeout, or if another server becomes leader.
func (h *handlers) renew(r *endpoint.Request, id string) error {
	ctx, cancel := r.WithHoldTimeout()
	defer cancel()
	for backoff := (wait.Backoff{Min: 20 * time.Millisecond, Max: 250 * time.Millisecond}); ; {
		err := h.Sessions.Renew(id)
		if err == nil || catalog.CodeOf(err) != catalog.Unavailable {
			return err
		}
		if !r.IsLeader(ctx) {
			return err
		}
		select {
		case <-time.After(backoff.Next()):
		case <-h.Closing:
			return err
		case <-ctx.Done():
			return err
		}
	}
}

// getSession responds with a list of one session, or an empty list.
func (h *handlers) getSession(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		session, index := snap.Session(id)
		out := []*api.Session{}
		if session != nil {
			out = append(out, convertSession(session))
		}
		return endpoint.Result{Value: out, Index: index}, nil
	})
}

func (h *handlers) getSessionsOn(r *endpoint.Request) (endpoint.Response, error) {
	node, err := r.PathName("node")
	if err != nil {
		return endpoint.Response{}, err
	}
	return r.ReadList(func(snap *state.Snapshot) (endpoint.Result, error) {
		sessions, index := snap.SessionsOn(node)
		return endpoint.Result{Value: convert.Each(sessions, convertSession), Index: index}, nil
	})
}

func (h *handlers) getSessions(r *endpoint.Request) (endpoint.Response, error) {
	return r.ReadList(func(snap *state.Snapshot) (endpoint.Result, error) {
		sessions, index := snap.Sessions()
		return endpoint.Result{Value: convert.Each(sessions, convertSession), Index: index}, nil
	})
}

func convertSession(s *catalog.Session) *api.Session {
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
	Node          string // empty: the agent's node
	Datacenter    string
	LockDelay     *time.Duration // nil: defaultLockDelay
	Behavior      string         // empty: release
	TTL           string         // empty: no TTL
	NodeChecks    *[]string      // nil: serfHealth; see needsAgent
	ServiceChecks []api.ServiceCheck
	Checks        *[]string // checks of any kind; the older field
}

const (
	defaultLockDelay = 15 * time.Second
	// A lock delay below minLockDelayNanos is in seconds, not nanoseconds, as in Consul.
	minLockDelayNanos = 1000
	// maxSessionChecks limits the checks that a session depends on.
	maxSessionChecks = 64
)

// session validates the body and returns a session with a new ID. node is this agent's.
func (b *sessionBody) session(node string, snap *state.Snapshot) (*catalog.Session, error) {
	s := &catalog.Session{ID: uuid.New().String(), Name: b.Name, Node: b.Node, Behavior: catalog.Behavior(b.Behavior), LockDelay: defaultLockDelay}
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
		if s.LockDelay < minLockDelayNanos {
			s.LockDelay *= time.Second
		}
		if s.LockDelay < 0 {
			return nil, catalog.Errorf(catalog.Invalid, "LockDelay: %v is negative", s.LockDelay)
		}
		s.LockDelay = min(s.LockDelay, catalog.MaxLockDelay)
	}
	var err error
	if s.TTL, err = b.ttl(); err != nil {
		return nil, err
	}
	if b.needsAgent(catalog.EqualFold(s.Node, node) || snap.Check(s.Node, catalog.SerfHealth) != nil) {
		s.NodeChecks = []string{catalog.SerfHealth}
	}
	return s, b.checks(s)
}

// needsAgent reports whether the session depends on serfHealth without naming it. The checks of a dead host keep their
// last status, so a session that depends only on them would hold its locks forever. NodeChecks, or an empty list of
// Checks, opts out.
func (b *sessionBody) needsAgent(nodeHasAgent bool) bool {
	return b.NodeChecks == nil && (b.Checks == nil || len(*b.Checks) > 0 && nodeHasAgent)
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
		// Clients match the status and the start of this text.
		return 0, endpoint.Errorf(http.StatusInternalServerError, "Invalid Session TTL '%d', must be between [%v=%v]", ttl, catalog.MinSessionTTL, catalog.MaxSessionTTL)
	}
	return ttl, nil
}

// checks adds the checks that the body names.
func (b *sessionBody) checks(s *catalog.Session) error {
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
