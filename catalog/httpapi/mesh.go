package httpapi

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/filter"
	"muster/catalog/state"
)

// meshRoutes are Consul's lists of who takes part in its service mesh. There is none, so
// they are empty, as those of a Consul that nothing of a mesh is registered with: programs that look there beside the
// plain lists go on. What would configure a mesh is no path of ours.
func (s *Server) meshRoutes() []route {
	return []route{
		{template: "/v1/health/connect/{service}", place: ofView, methods: get(needs(acl.Service, acl.Read, "service"), emptyList(s, "service", sampleEntry))},
		{template: "/v1/health/ingress/{service}", place: ofView, methods: get(needs(acl.Service, acl.Read, "service"), emptyList(s, "service", sampleEntry))},
		{template: "/v1/catalog/connect/{service}", place: ofView, methods: get(needs(acl.Service, acl.Read, "service"), emptyList(s, "service", sampleCatalogService))},
		{template: "/v1/catalog/gateway-services/{gateway}", place: ofView, methods: get(needs(acl.Service, acl.Read, "gateway"), emptyList[any](s, "gateway", nil))},
		{template: "/v1/agent/connect/ca/roots", place: ofAgent, methods: get(open, caRoots)},
	}
}

// caRoots names an active root without a certificate. Consul's test kits wait for one before they begin.
func caRoots(*request) (answer, error) {
	const id = "none"
	return reply(api.CARoots{ActiveRootID: id, TrustDomain: "none.consul", Roots: []api.CARoot{{
		ID: id, Name: "muster has no service mesh", Active: true, CreateIndex: 1, ModifyIndex: 1,
	}}}), nil
}

// emptyList is a list that nothing ever gets into, with the parameters of the list that it stands beside: ?filter, too,
// where there is a sample of its rows. One who waits for a change waits the whole time.
func emptyList[T any](s *Server, param string, sample func() T) handler {
	return func(r *request) (answer, error) {
		if _, err := r.name(param); err != nil {
			return answer{}, err
		}
		if sample != nil {
			if _, err := filter.New(r.query.Get("filter"), sample); err != nil {
				return answer{}, err
			}
		}
		return s.read(r, func(*state.Snapshot) (found, error) {
			return found{value: []struct{}{}, mark: state.QueryIndex{Index: 1}}, nil
		})
	}
}

// meshBody is what a registration says for Consul's mesh. It is kept and given back, and has no effect.
type meshBody struct {
	Kind       string
	SocketPath string
	Proxy      any
	Connect    any
}

// mesh returns nil if the body asks for nothing.
func (b *meshBody) mesh() *catalog.Mesh {
	m := &catalog.Mesh{Kind: b.Kind, SocketPath: b.SocketPath, Proxy: asked(b.Proxy), Connect: asked(b.Connect)}
	if m.Equal(&catalog.Mesh{}) {
		return nil
	}
	return m
}

// asked returns a value as JSON, nil if it asks for nothing.
func asked(v any) json.RawMessage {
	if idle(v) {
		return nil
	}
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // it was read from JSON
	}
	return text
}

func idle(v any) bool {
	switch x := v.(type) {
	case map[string]any:
		return !slices.ContainsFunc(slices.Collect(maps.Values(x)), func(v any) bool { return !idle(v) })
	case []any:
		return !slices.ContainsFunc(x, func(v any) bool { return !idle(v) })
	}
	return v == nil || reflect.ValueOf(v).IsZero()
}

// shapeMesh returns what an instance says for a mesh; the zero values if that is nothing.
func shapeMesh(m *catalog.Mesh) (kind, socket string, p api.Proxy, c api.Connect) {
	if m == nil {
		return
	}
	return m.Kind, m.SocketPath, api.NewProxy(m.Proxy), api.NewConnect(m.Connect)
}
