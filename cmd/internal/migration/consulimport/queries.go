package consulimport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/migration/consuldata"
)

func (p *Plan) planQueries(ctx context.Context, snap *consuldata.Snapshot) error {
	if len(snap.Queries) == 0 {
		return nil
	}
	have, err := p.muster.PreparedQueries(ctx, client.Query{})
	if err != nil {
		return fmt.Errorf("read muster's prepared queries: %w", err)
	}
	byID, byName := index(have, func(q *api.PreparedQuery) string { return catalog.Fold(q.ID) }), index(have, uniqueName)
	for i := range snap.Queries {
		row := &snap.Queries[i]
		want, supported := convertQuery(row)
		name, is, other := cmp.Or(want.Name, want.ID), byID[catalog.Fold(want.ID)], byName[uniqueName(&want)]
		switch {
		case row.Session != "":
			p.skip(queryKind, name, LeftOut, "it ends with its session")
		case !supported:
			p.skip(queryKind, name, Refused, "it needs the mesh or a peered cluster")
		case other != nil && other != is:
			p.skip(queryKind, name, Refused, fmt.Sprintf("query %s of muster has this name; rename or delete that one", other.ID))
		case is == nil:
			p.add(queryKind, name, func(ctx context.Context) error {
				_, err := p.muster.CreatePreparedQuery(ctx, want)
				return err
			})
		default:
			p.replace(queryKind, name, sameQuery(&want, is), func(ctx context.Context) error { return p.muster.UpdatePreparedQuery(ctx, want) })
		}
	}
	return nil
}

// uniqueName returns what no two queries may share. Only one template may have no name, but any number of queries.
func uniqueName(q *api.PreparedQuery) string {
	if q.Name == "" && q.Template.Type == "" {
		return catalog.Fold(q.ID)
	}
	return catalog.Fold(q.Name)
}

func convertQuery(row *consuldata.Query) (q api.PreparedQuery, supported bool) {
	s := &row.Service
	q = api.PreparedQuery{ID: row.ID, Name: row.Name, Token: row.Token, Template: row.Template, DNS: row.DNS, Service: api.ServiceQuery{
		Service: s.Service, Near: s.Near, IgnoreCheckIDs: s.IgnoreCheckIDs, OnlyPassing: s.OnlyPassing, Tags: s.Tags,
		NodeMeta: s.NodeMeta, ServiceMeta: s.ServiceMeta, Failover: api.QueryFailover{NearestN: s.Failover.NearestN, Datacenters: s.Failover.Datacenters},
	}}
	peers := s.Peer + s.SamenessGroup
	for _, t := range s.Failover.Targets {
		peers += t.Peer
		q.Service.Failover.Targets = append(q.Service.Failover.Targets, api.QueryTarget{Datacenter: t.Datacenter})
	}
	return q, !s.Connect && peers == ""
}

func sameQuery(a, b *api.PreparedQuery) bool {
	s, t := &a.Service, &b.Service
	return a.Name == b.Name && a.Session == b.Session && a.Token == b.Token && a.Template == b.Template && a.DNS == b.DNS &&
		s.Service == t.Service && s.Near == t.Near && s.OnlyPassing == t.OnlyPassing && slices.Equal(s.IgnoreCheckIDs, t.IgnoreCheckIDs) &&
		slices.Equal(s.Tags, t.Tags) && maps.Equal(s.NodeMeta, t.NodeMeta) && maps.Equal(s.ServiceMeta, t.ServiceMeta) &&
		s.Failover.NearestN == t.Failover.NearestN && slices.Equal(s.Failover.Datacenters, t.Failover.Datacenters) &&
		slices.Equal(s.Failover.Targets, t.Failover.Targets)
}
