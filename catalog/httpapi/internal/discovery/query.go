package discovery

import (
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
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

func (h *handlers) preparedRoutes() []endpoint.Route {
	return []endpoint.Route{
		// Client agents have no tokens to show, so reads go to a server even with ?stale.
		endpoint.NewRoute("/v1/query", endpoint.ServerData,
			endpoint.Get(endpoint.PerObject, h.getPreparedQueries), endpoint.Post(endpoint.PerObject, h.createPreparedQuery),
		),
		endpoint.NewRoute("/v1/query/{id}", endpoint.ServerData,
			endpoint.Get(endpoint.PerObject, h.getPreparedQuery), endpoint.Put(endpoint.PerObject, h.updatePreparedQuery), endpoint.Delete(endpoint.PerObject, h.deletePreparedQuery),
		),
		endpoint.NewRoute("/v1/query/{id}/execute", endpoint.Local, endpoint.Get(endpoint.PerObject, h.executePreparedQuery)),
		endpoint.NewRoute("/v1/query/{id}/explain", endpoint.Local, endpoint.Get(endpoint.PerObject, h.explainPreparedQuery)),
	}
}

// errNoPreparedQuery is what Consul says of a query that is not there.
var errNoPreparedQuery = endpoint.Errorf(http.StatusNotFound, "Query not found")

func (h *handlers) getPreparedQueries(r *endpoint.Request) (endpoint.Response, error) {
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		all, mark := snap.PreparedQueries()
		return endpoint.Result{Value: convert.Each(all, func(q *catalog.PreparedQuery) *api.PreparedQuery { return shapePrepared(r, q) }), Mark: mark}, nil
	})
}

// getPreparedQuery answers with a list of one query.
func (h *handlers) getPreparedQuery(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		q, mark := snap.PreparedQuery(id)
		if q == nil {
			return endpoint.Result{}, h.whyNoQuery(r, id)
		}
		return endpoint.Result{Value: []*api.PreparedQuery{shapePrepared(r, q)}, Mark: mark}, nil
	})
}

// whyNoQuery says why the caller does not find a query by its ID: it may not read it, or there is none.
func (h *handlers) whyNoQuery(r *endpoint.Request, id string) error {
	if q, _ := r.UnfilteredSnapshot().PreparedQuery(id); q != nil {
		if err := r.Check(acl.Query, acl.Read, q.Name); err != nil {
			return err
		}
	}
	return errNoPreparedQuery
}

func (h *handlers) createPreparedQuery(r *endpoint.Request) (endpoint.Response, error) {
	id := state.QueryID(uuid.NewString(), r.Caller().AccessorID)
	if err := h.setPreparedQuery(r, id, false); err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.JSON(struct{ ID string }{id}), nil
}

// updatePreparedQuery answers with an empty body, as Consul does.
func (h *handlers) updatePreparedQuery(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{}, h.setPreparedQuery(r, id, true)
}

// setPreparedQuery makes a query of the body, or puts it in the place of another.
func (h *handlers) setPreparedQuery(r *endpoint.Request, id string, update bool) error {
	if len(r.Body) == 0 {
		return catalog.Errorf(catalog.Invalid, "body: is missing; a query is an object with a Service")
	}
	var body preparedBody
	if err := r.Decode(&body); err != nil {
		return err
	}
	switch {
	case !update && body.ID != "":
		return catalog.Errorf(catalog.Invalid, "ID: must be empty; a new query is given one")
	case update && body.ID != "" && !catalog.EqualFold(body.ID, id):
		return catalog.Errorf(catalog.Invalid, "ID: %.40q is not the %.40q of the path", body.ID, id)
	}
	q, err := body.query(id)
	if err != nil {
		return err
	}
	if r.Enforced() {
		ctx, cancel := r.WithHoldTimeout() // includes the wait for the lock
		defer cancel()
		r.Request = r.WithContext(ctx)
		h.queryQuota.Lock()
		defer h.queryQuota.Unlock()
	}
	_, err = r.Apply(&command.SetPreparedQuery{Query: *q, Update: update})
	return endpoint.AsServerError(err)
}

func (h *handlers) deletePreparedQuery(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	_, err = r.Apply(&command.DeletePreparedQuery{ID: id})
	return endpoint.Response{}, endpoint.AsServerError(err)
}

const templateType = "name_prefix_match"

// shapePrepared gives a query back as it was sent: clients compare the two. So lists and maps that were left out are null.
func shapePrepared(r *endpoint.Request, q *catalog.PreparedQuery) *api.PreparedQuery {
	s := &q.Service
	out := &api.PreparedQuery{
		ID: q.ID, Name: q.Name, Session: q.Session, Token: q.Token, DNS: api.QueryDNS{TTL: q.TTL}, CreateIndex: q.CreateIndex, ModifyIndex: q.ModifyIndex,
		Service: api.ServiceQuery{
			Service: s.Service, Near: s.Near, IgnoreCheckIDs: s.IgnoreCheckIDs, OnlyPassing: s.OnlyPassing,
			Tags: s.Tags, NodeMeta: s.NodeMeta, ServiceMeta: s.ServiceMeta,
			Failover: api.QueryFailover{NearestN: s.Failover.NearestN, Datacenters: s.Failover.Datacenters},
		},
	}
	if q.TokenHash != nil || q.Token != "" && !managesTokens(r) {
		out.Token = acl.Hidden
	}
	for _, t := range s.Failover.Targets {
		out.Service.Failover.Targets = append(out.Service.Failover.Targets, api.QueryTarget(t))
	}
	if t := q.Template; t != nil {
		out.Template = api.QueryTemplate{Type: templateType, Regexp: t.Regexp, RemoveEmptyTags: t.RemoveEmptyTags}
	}
	return out
}

// managesTokens reports whether the caller may see the tokens of queries. Report-only mode takes the authorizer away to show all rows,
// and must not show these.
func managesTokens(r *endpoint.Request) bool {
	return !r.Enforced() || r.Caller().Authorizer != nil && r.Check(acl.ACL, acl.Write, "") == nil
}

// preparedBody is the body that makes a query: with what clients of a mesh may ask for, so that it can be refused.
type preparedBody struct {
	ID       string
	Name     string
	Session  string
	Token    string
	Template *api.QueryTemplate
	Service  struct {
		Service, Near, SamenessGroup, Peer string
		Namespace, Partition               string
		IgnoreCheckIDs, Tags               []string
		NodeMeta, ServiceMeta              map[string]string
		OnlyPassing, Connect               bool
		Failover                           struct {
			NearestN    int
			Datacenters []string
			Targets     []targetBody
		}
	}
	DNS api.QueryDNS
}

type targetBody struct{ Peer, Datacenter, Service, Namespace, Partition string }

// query checks the body and makes a query of it, but for its id.
func (b *preparedBody) query(id string) (*catalog.PreparedQuery, error) {
	s, f := &b.Service, &b.Service.Failover
	elsewhere := s.SamenessGroup + s.Peer
	for _, t := range f.Targets {
		elsewhere += t.Peer
	}
	switch {
	case s.Connect:
		return nil, catalog.Errorf(catalog.Invalid, "Service.Connect: there is no service mesh")
	case elsewhere != "":
		return nil, catalog.Errorf(catalog.Invalid, "Service: there are no peers and sameness groups, only datacenters")
	}
	q := &catalog.PreparedQuery{ID: id, Name: b.Name, Session: b.Session, Token: b.Token, TTL: b.DNS.TTL, Service: catalog.ServiceQuery{
		Service: s.Service, Near: s.Near, OnlyPassing: s.OnlyPassing, IgnoreCheckIDs: s.IgnoreCheckIDs,
		Tags: s.Tags, NodeMeta: s.NodeMeta, ServiceMeta: s.ServiceMeta,
		Failover: catalog.QueryFailover{NearestN: f.NearestN, Datacenters: f.Datacenters},
	}}
	q.Service.Failover.Targets = slices.Grow(q.Service.Failover.Targets, len(f.Targets))
	for _, t := range f.Targets {
		q.Service.Failover.Targets = append(q.Service.Failover.Targets, catalog.QueryTarget{Datacenter: t.Datacenter, Service: t.Service})
	}
	if t := b.Template; t != nil && t.Type+t.Regexp != "" {
		if t.Type != templateType {
			return nil, catalog.Errorf(catalog.Invalid, "Template.Type: %.40q is not %s", t.Type, templateType)
		}
		q.Template = &catalog.QueryTemplate{Regexp: t.Regexp, RemoveEmptyTags: t.RemoveEmptyTags}
	}
	return q, q.Validate()
}

// queryPlaces is where queries look: at home, and in what is held of other datacenters.
type queryPlaces struct {
	*handlers
	r    *endpoint.Request
	who  acl.Caller      // who looks; without an authorizer everything is seen
	home *state.Snapshot // as they may see it
}

// places returns where a query looks, with the permissions of its own token if it has one. Who is not asked for permissions,
// and so sees everything, does so here too.
func (h *handlers) places(r *endpoint.Request, q *catalog.PreparedQuery, snap *state.Snapshot) (queryPlaces, error) {
	p := queryPlaces{h, r, r.Caller(), snap}
	own := q.Captured()
	if own == nil || p.who.Authorizer == nil {
		return p, nil
	}
	who, err := h.ACL.Resolver.ResolveHash(snap.ACL(), *own, time.Now())
	if err != nil {
		return p, r.Enforce(err)
	}
	p.who, p.home = who, snap.As(who)
	return p, nil
}

// Entries implements catalog.QueryPlaces.
func (p queryPlaces) Entries(dc, service string) ([]catalog.Entry, error) {
	snap := p.home
	if dc != "" {
		if p.RemoteCatalog == nil {
			return nil, catalog.Errorf(catalog.NotFound, "no datacenter %q", dc)
		}
		var err error
		if snap, err = p.RemoteCatalog(dc); err != nil {
			return nil, err
		}
		if p.who.Authorizer != nil {
			snap = snap.As(p.who)
		}
	}
	entries := snap.Entries(service)
	p.r.Filtered = p.r.Filtered || snap.Omitted()
	return entries, nil
}

// Datacenters implements catalog.QueryPlaces.
func (p queryPlaces) Datacenters() []string {
	if p.Deps.Datacenters == nil {
		return nil
	}
	return p.Deps.Datacenters()
}

// Fitness implements catalog.QueryPlaces.
func (p queryPlaces) Fitness(dc string) catalog.FailoverStatus {
	if p.ReplicaStatus == nil {
		return catalog.FailoverOK
	}
	return p.ReplicaStatus(dc).Fitness
}

// elsewhereThanHome passes a request for another datacenter on. The agent that is asked serves all
// others itself, so that "_agent" and "_ip" mean what they say.
func (h *handlers) elsewhereThanHome(r *endpoint.Request) (a endpoint.Response, passed bool, err error) {
	dc := r.Query.Get("dc")
	if r.IsLocalDatacenter(dc) {
		return endpoint.Response{}, false, nil
	}
	return r.Forward(endpoint.ViewData, dc)
}

// readPrepared finds the query of the path, fills it in, and answers with what show makes of it.
func (h *handlers) readPrepared(r *endpoint.Request, show func(*state.Snapshot, *catalog.PreparedQuery) (any, error)) (endpoint.Response, error) {
	if a, passed, err := h.elsewhereThanHome(r); passed || err != nil {
		return a, err
	}
	name, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	delete(r.Query, "index") // neither waits, as with Consul
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		q, _ := snap.FindPreparedQuery(name)
		if q == nil {
			return endpoint.Result{}, errNoPreparedQuery
		}
		value, err := show(snap, q.Render(name))
		return endpoint.Result{Value: value, Mark: state.QueryIndex{Index: snap.Index}}, err
	})
}

// executePreparedQuery takes ?near, for queries that name no node themselves, and ?limit.
func (h *handlers) executePreparedQuery(r *endpoint.Request) (endpoint.Response, error) {
	limit, err := r.Uint("limit")
	if err != nil {
		return endpoint.Response{}, err
	}
	if connect, err := r.Flag("connect"); err != nil {
		return endpoint.Response{}, err
	} else if connect {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "connect: there is no service mesh")
	}
	from := "" // the datacenter that answers
	a, err := h.readPrepared(r, func(snap *state.Snapshot, q *catalog.PreparedQuery) (any, error) {
		places, err := h.places(r, q, snap)
		if err != nil {
			return nil, err
		}
		got := q.Run(h.Datacenter, places)
		if got.Unknown != nil {
			return nil, got.Unknown
		}
		near := q.Service.Near
		if near == "" {
			near = r.Query.Get("near")
		}
		first := snap.OrderFrom(near, catalog.QueryOrigin{Agent: h.Node, Client: client(r)})
		snap.Arrange(got.Found, first, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
		if limit > 0 && limit < uint64(len(got.Found)) {
			got.Found = got.Found[:limit]
		}
		out := &api.QueryResult{
			Service: got.Service, Nodes: convert.Each(got.Found, convert.Entry), DNS: api.QueryDNS{TTL: q.TTL},
			Datacenter: got.Datacenter, Failovers: got.Failovers,
		}
		if from = got.Datacenter; from == "" {
			out.Datacenter = h.Datacenter
		}
		if h.TranslateWAN && !r.IsLocalDatacenter(out.Datacenter) {
			convert.UseWANAddresses(out.Nodes)
		}
		return out, nil
	})
	if from != "" && a.Meta != nil && h.ReplicaStatus != nil {
		held := h.ReplicaStatus(from)
		a.Meta.Freshness = catalog.Freshness{KnownLeader: held.KnownLeader, LastContact: max(held.Age, a.Meta.Freshness.LastContact)}
	}
	return a, err
}

func (h *handlers) explainPreparedQuery(r *endpoint.Request) (endpoint.Response, error) {
	return h.readPrepared(r, func(snap *state.Snapshot, q *catalog.PreparedQuery) (any, error) {
		if seen, _ := snap.PreparedQuery(q.ID); seen == nil {
			return nil, h.whyNoQuery(r, q.ID)
		}
		return api.ExplainedQuery{Query: shapePrepared(r, q)}, nil
	})
}

// client is the address of who asks: the first of X-Forwarded-For, or else the connection's. It
// is invalid when neither tells. Only orders may depend on it: anybody can send such a header.
func client(r *endpoint.Request) netip.Addr {
	first, _, _ := strings.Cut(r.Header.Get("X-Forwarded-For"), ",")
	if a, err := netip.ParseAddr(strings.TrimSpace(first)); err == nil {
		return a.Unmap()
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr) // a unix socket has none
	a, _ := netip.ParseAddr(host)
	return a.Unmap()
}
