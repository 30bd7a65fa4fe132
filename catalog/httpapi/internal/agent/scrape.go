package agent

import (
	"sync"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
	"muster/catalog/tags"
	"muster/metrics"
)

// metrics serves Prometheus' formats. Services and checks have names only as far as the caller may read them.
func (h *handlers) metrics(r *endpoint.Request) (endpoint.Response, error) {
	s := scraper{r: r, waived: sync.OnceValue(r.WaiveFiltering)}
	var health metrics.Health
	if h.Registrations != nil {
		health.Checks = s.checks(h.Registrations.Checks())
	}
	if h.Answers != nil {
		snap := h.Answers()
		census := snap.Census()
		health.Server, health.Services, health.Maintenance = true, s.services(census.Services), s.maintenance(snap, census)
		health.Roles = s.roles(snap.RoleCensus())
	}
	return endpoint.Response{Handler: h.MetricsHandler(health)}, nil
}

// scraper converts rows for one caller, and marks those that it may not read.
type scraper struct {
	r      *endpoint.Request
	waived func() bool // report-only mode shows everything
}

func (s scraper) hides(denial error) bool { return denial != nil && !s.waived() }

func (s scraper) hidesName(of acl.Resource, name string) bool {
	return s.hides(s.r.Check(of, acl.Read, name))
}

func (s scraper) hidesHold(h *catalog.Hold) bool {
	return s.r.Check(acl.Operator, acl.Read, "") != nil && s.hides(h.Selection.Require(s.r.Caller(), acl.Read))
}

// checks leaves maintenance out: it is stored as a critical check, but is no failure.
func (s scraper) checks(all []*catalog.Check) (out []metrics.Check) {
	for _, c := range all {
		if !c.IsMaintenance() {
			out = append(out, metrics.Check{
				Service: catalog.Fold(c.ServiceName), ID: c.ID, Hidden: s.hides(checkCheckRead(s.r, c)), Status: statusValue(c.Status),
			})
		}
	}
	return out
}

func (s scraper) services(census []state.ServiceCensus) []metrics.Service {
	out := make([]metrics.Service, len(census))
	for n, c := range census {
		out[n] = metrics.Service{
			Name: c.Service, Hidden: s.hidesName(acl.Service, c.Service), Status: statusValue(c.Status()),
			Passing: c.Passing, Warning: c.Warning, Critical: c.Critical, Maintenance: c.Maintenance, InDNS: c.InDNS, Late: c.Late,
		}
	}
	return out
}

func (s scraper) roles(census []state.RoleCensus) []metrics.Role {
	statuses := [...]metrics.Status{
		tags.Held:      metrics.Passing,
		tags.Suspended: metrics.Warning,
		tags.Vacant:    metrics.Critical,
	}

	out := make([]metrics.Role, len(census))
	for n, c := range census {
		out[n] = metrics.Role{
			Service: c.Service, Tag: c.Tag, Hidden: s.hidesName(acl.Service, c.Service), Status: statuses[c.Occupancy],
		}
	}
	return out
}

func (s scraper) maintenance(snap *state.Snapshot, census state.Census) (out []metrics.Maintenance) {
	holds, _ := snap.Holds()
	for _, h := range holds {
		if h.Until.IsZero() {
			out = append(out, metrics.Maintenance{Kind: "hold", Name: h.ID, Hidden: s.hidesHold(h)})
		}
	}
	for _, node := range census.EndlessMaintenance {
		out = append(out, metrics.Maintenance{Kind: "node", Name: node, Hidden: s.hidesName(acl.Node, node)})
	}
	for _, c := range census.Services {
		if c.EndlessMaintenance > 0 {
			out = append(out, metrics.Maintenance{Kind: "service", Name: c.Service, Hidden: s.hidesName(acl.Service, c.Service)})
		}
	}
	return out
}

func statusValue(s catalog.Status) metrics.Status {
	switch s {
	case catalog.Passing:
		return metrics.Passing
	case catalog.Warning:
		return metrics.Warning
	}
	return metrics.Critical
}
