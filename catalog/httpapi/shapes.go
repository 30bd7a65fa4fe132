package httpapi

import (
	"time"

	"muster/catalog"
	"muster/catalog/api"
)

func shapeNode(n *catalog.Node) *api.Node {
	return &api.Node{
		ID: n.ID, Node: n.Name, Address: n.Address, Datacenter: n.Datacenter,
		TaggedAddresses: nonNilMap(n.TaggedAddresses), Meta: nonNilMap(n.Meta), Locality: n.Locality,
		CreateIndex: n.CreateIndex, ModifyIndex: n.ModifyIndex,
	}
}

func shapeCatalogService(n *catalog.Node, i *catalog.Instance) *api.CatalogService {
	kind, socket, proxy, connect := shapeMesh(i.Mesh)
	return &api.CatalogService{
		ID: n.ID, Node: n.Name, Address: n.Address, Datacenter: n.Datacenter,
		TaggedAddresses: nonNilMap(n.TaggedAddresses), NodeMeta: nonNilMap(n.Meta),
		ServiceID: i.ID, ServiceName: i.Name, ServiceTags: nonNil(i.Tags),
		ServiceAddress: i.Address, ServiceTaggedAddresses: shapeAddresses(i.TaggedAddresses),
		ServiceWeights: api.Weights(i.Weights), ServiceMeta: nonNilMap(i.Meta), ServicePort: i.Port, ServicePorts: i.Ports,
		ServiceKind: kind, ServiceSocketPath: socket, ServiceProxy: proxy, ServiceConnect: connect,
		ServiceEnableTagOverride: i.EnableTagOverride, ServiceDNS: shapeDNS(i.DNS), ServiceLocality: i.Locality, ServiceGuard: shapeGuard(i.Guard),
		CreateIndex: i.CreateIndex, ModifyIndex: i.ModifyIndex,
	}
}

func shapeService(i *catalog.Instance) *api.NodeService {
	kind, socket, proxy, connect := shapeMesh(i.Mesh)
	return &api.NodeService{
		ID: i.ID, Service: i.Name, Tags: nonNil(i.Tags), Address: i.Address,
		TaggedAddresses: shapeAddresses(i.TaggedAddresses), Meta: nonNilMap(i.Meta), Port: i.Port, Ports: i.Ports,
		Kind: kind, SocketPath: socket, Proxy: proxy, Connect: connect,
		Weights: api.Weights(i.Weights), EnableTagOverride: i.EnableTagOverride, DNS: shapeDNS(i.DNS), Locality: i.Locality, Guard: shapeGuard(i.Guard),
		CreateIndex: i.CreateIndex, ModifyIndex: i.ModifyIndex,
	}
}

func shapeCheck(c *catalog.Check) *api.HealthCheck {
	return &api.HealthCheck{
		Node: c.Node, CheckID: c.ID, Name: c.Name, Status: string(c.Status), Notes: c.Notes, Output: c.Output,
		ServiceID: c.ServiceID, ServiceName: c.ServiceName, ServiceTags: nonNil(c.ServiceTags),
		Type: c.Type, Interval: c.Interval, Timeout: c.Timeout, Definition: shapeDefinition(c.Definition),
		CreateIndex: c.CreateIndex, ModifyIndex: c.ModifyIndex,
	}
}

func shapeEntry(e catalog.Entry) *api.ServiceEntry {
	return &api.ServiceEntry{Node: shapeNode(e.Node), Service: shapeService(e.Instance), Checks: each(e.Checks, shapeCheck)}
}

func shapeAddresses(m map[string]catalog.ServiceAddress) map[string]api.ServiceAddress {
	out := make(map[string]api.ServiceAddress, len(m))
	for name, a := range m {
		out[name] = api.ServiceAddress(a)
	}
	return out
}

func shapeDNS(d *catalog.InstanceDNS) *api.ServiceDNS {
	if d == nil {
		return nil
	}
	out := &api.ServiceDNS{Priority: d.Priority, ALPN: d.ALPN}
	if d.TTL != nil {
		out.TTL = d.TTL.String()
	}
	return out
}

func shapeGuard(g *catalog.Guard) *api.ServiceGuard {
	if g == nil {
		return nil
	}
	return &api.ServiceGuard{
		WhenAllCritical: string(g.WhenAllCritical), BrakePercent: g.BrakePercent,
		BrakeWindow: durationText(g.BrakeWindow), SlowStart: durationText(g.SlowStart),
	}
}

// durationText writes a duration that may be left out.
func durationText(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

// each converts a list; the result is empty rather than nil.
func each[A, B any](rows []A, shape func(A) B) []B {
	out := make([]B, len(rows))
	for i, row := range rows {
		out[i] = shape(row)
	}
	return out
}

func nonNil[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

func nonNilMap[V any](m map[string]V) map[string]V {
	if m == nil {
		return map[string]V{}
	}
	return m
}
