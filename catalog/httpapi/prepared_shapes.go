package httpapi

import (
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
)

const templateType = "name_prefix_match"

// shapePrepared gives a query back as it was sent: clients compare the two. So lists and maps that were left out are null.
func (r *request) shapePrepared(q *catalog.PreparedQuery) *api.PreparedQuery {
	s := &q.Service
	out := &api.PreparedQuery{
		ID: q.ID, Name: q.Name, Session: q.Session, Token: q.Token, DNS: api.QueryDNS{TTL: q.TTL}, CreateIndex: q.CreateIndex, ModifyIndex: q.ModifyIndex,
		Service: api.ServiceQuery{
			Service: s.Service, Near: s.Near, IgnoreCheckIDs: s.IgnoreCheckIDs, OnlyPassing: s.OnlyPassing,
			Tags: s.Tags, NodeMeta: s.NodeMeta, ServiceMeta: s.ServiceMeta,
			Failover: api.QueryFailover{NearestN: s.Failover.NearestN, Datacenters: s.Failover.Datacenters},
		},
	}
	if q.TokenHash != nil || q.Token != "" && !r.managesTokens() {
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
func (r *request) managesTokens() bool {
	return !r.who.asked || r.who.Authorizer != nil && r.may(acl.ACL, acl.Write, "") == nil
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
