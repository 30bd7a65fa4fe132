package httpapi

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/state"
)

// Abroad returns what this agent holds of another datacenter's catalog. The error is
// NotFound for one it has never heard of, Unavailable while it holds nothing that is fresh enough.
type Abroad func(dc string) (*state.Snapshot, error)

// queryPlaces is where queries look: at home, and in what is held of other datacenters.
type queryPlaces struct {
	*Server
	r    *request
	who  acl.Caller      // who looks; without an authorizer everything is seen
	home *state.Snapshot // as they may see it
}

// places returns where a query looks, with the permissions of its own token if it has one. Who is not asked for permissions,
// and so sees everything, does so here too.
func (s *Server) places(r *request, q *catalog.PreparedQuery, snap *state.Snapshot) (queryPlaces, error) {
	p := queryPlaces{s, r, r.who.Caller, snap}
	own := q.Captured()
	if own == nil || p.who.Authorizer == nil {
		return p, nil
	}
	who, err := s.deps.ACL.Resolver.ResolveHash(snap.ACL(), *own, time.Now())
	if err != nil {
		return p, s.refused(r, err)
	}
	p.who, p.home = who, snap.As(who)
	return p, nil
}

// Entries implements catalog.QueryPlaces.
func (p queryPlaces) Entries(dc, service string) ([]catalog.Entry, error) {
	snap := p.home
	if dc != "" {
		if p.deps.Abroad == nil {
			return nil, catalog.Errorf(catalog.NotFound, "no datacenter %q", dc)
		}
		var err error
		if snap, err = p.deps.Abroad(dc); err != nil {
			return nil, err
		}
		if p.who.Authorizer != nil {
			snap = snap.As(p.who)
		}
	}
	entries := snap.Entries(service)
	p.r.omitted = p.r.omitted || snap.Omitted()
	return entries, nil
}

// Datacenters implements catalog.QueryPlaces.
func (p queryPlaces) Datacenters() []string {
	if p.deps.Datacenters == nil {
		return nil
	}
	return p.deps.Datacenters()
}

// Fitness implements catalog.QueryPlaces.
func (p queryPlaces) Fitness(dc string) catalog.FailoverStatus {
	if p.deps.Copy == nil {
		return catalog.FailoverOK
	}
	return p.deps.Copy(dc).Fitness
}

// elsewhereThanHome passes a request for another datacenter on. The agent that is asked serves all
// others itself, so that "_agent" and "_ip" mean what they say.
func (s *Server) elsewhereThanHome(r *request) (a answer, passed bool, err error) {
	dc := r.query.Get("dc")
	if s.ownDatacenter(dc) {
		return answer{}, false, nil
	}
	return s.elsewhere(ofView, r, dc)
}

// readPrepared finds the query of the path, fills it in, and answers with what show makes of it.
func (s *Server) readPrepared(r *request, show func(*state.Snapshot, *catalog.PreparedQuery) (any, error)) (answer, error) {
	if a, passed, err := s.elsewhereThanHome(r); passed || err != nil {
		return a, err
	}
	name, err := r.name("id")
	if err != nil {
		return answer{}, err
	}
	delete(r.query, "index") // neither waits, as with Consul
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		q, _ := snap.FindPreparedQuery(name)
		if q == nil {
			return found{}, errNoPreparedQuery
		}
		value, err := show(snap, q.Render(name))
		return found{value: value, mark: state.QueryIndex{Index: snap.Index}}, err
	})
}

// executePreparedQuery takes ?near, for queries that name no node themselves, and ?limit.
func (s *Server) executePreparedQuery(r *request) (answer, error) {
	limit, err := r.uint("limit")
	if err != nil {
		return answer{}, err
	}
	if connect, err := r.flag("connect"); err != nil {
		return answer{}, err
	} else if connect {
		return answer{}, catalog.Errorf(catalog.Invalid, "connect: there is no service mesh")
	}
	from := "" // the datacenter that answers
	a, err := s.readPrepared(r, func(snap *state.Snapshot, q *catalog.PreparedQuery) (any, error) {
		places, err := s.places(r, q, snap)
		if err != nil {
			return nil, err
		}
		got := q.Run(s.cfg.Datacenter, places)
		if got.Unknown != nil {
			return nil, got.Unknown
		}
		near := q.Service.Near
		if near == "" {
			near = r.query.Get("near")
		}
		first := snap.OrderFrom(near, catalog.QueryOrigin{Agent: s.cfg.Node, Client: r.client()})
		snap.Arrange(got.Found, first, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
		if limit > 0 && limit < uint64(len(got.Found)) {
			got.Found = got.Found[:limit]
		}
		out := &api.QueryResult{
			Service: got.Service, Nodes: each(got.Found, shapeEntry), DNS: api.QueryDNS{TTL: q.TTL},
			Datacenter: got.Datacenter, Failovers: got.Failovers,
		}
		if from = got.Datacenter; from == "" {
			out.Datacenter = s.cfg.Datacenter
		}
		if s.cfg.TranslateWAN && !s.ownDatacenter(out.Datacenter) {
			fromAfar(out.Nodes)
		}
		return out, nil
	})
	if from != "" && a.read != nil && s.deps.Copy != nil {
		held := s.deps.Copy(from)
		a.read.fresh = catalog.Freshness{KnownLeader: held.KnownLeader, LastContact: max(held.Age, a.read.fresh.LastContact)}
	}
	return a, err
}

func (s *Server) explainPreparedQuery(r *request) (answer, error) {
	return s.readPrepared(r, func(snap *state.Snapshot, q *catalog.PreparedQuery) (any, error) {
		if seen, _ := snap.PreparedQuery(q.ID); seen == nil {
			return nil, s.whyNoQuery(r, q.ID)
		}
		return api.ExplainedQuery{Query: r.shapePrepared(q)}, nil
	})
}

// client is the address of who asks: the first of X-Forwarded-For, or else the connection's. It
// is invalid when neither tells. Only orders may depend on it: anybody can send such a header.
func (r *request) client() netip.Addr {
	first, _, _ := strings.Cut(r.Header.Get("X-Forwarded-For"), ",")
	if a, err := netip.ParseAddr(strings.TrimSpace(first)); err == nil {
		return a.Unmap()
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr) // a unix socket has none
	a, _ := netip.ParseAddr(host)
	return a.Unmap()
}
