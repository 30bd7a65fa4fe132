package client

import (
	"context"
	"net/http"
	"net/url"

	"muster/catalog/api"
)

// NodeServices is a node with its instances by ID.
type NodeServices struct {
	Node     *api.Node
	Services map[string]api.NodeService
}

// get reads path with name appended, and decodes the response.
func get[T any](ctx context.Context, c *Client, path, name string, query url.Values) (T, error) {
	var out T
	err := c.decode(ctx, apiCall{method: http.MethodGet, path: path, name: name, query: query}, &out)
	return out, err
}

// Datacenters returns the names of the known datacenters, nearest first.
func (c *Client) Datacenters(ctx context.Context, q Query) ([]string, error) {
	return get[[]string](ctx, c, "/v1/catalog/datacenters", "", q.values())
}

// Nodes returns the nodes of the catalog.
func (c *Client) Nodes(ctx context.Context, q Query) ([]api.Node, error) {
	return get[[]api.Node](ctx, c, "/v1/catalog/nodes", "", q.values())
}

// NodesOf returns the nodes that have an instance of the service. Each appears once, without its indexes.
func (c *Client) NodesOf(ctx context.Context, service string, q Query) ([]api.Node, error) {
	rows, err := get[[]api.CatalogService](ctx, c, "/v1/catalog/service/", service, q.values())
	if err != nil {
		return nil, err
	}
	out := []api.Node{}
	seen := map[string]bool{}
	for _, r := range rows {
		if !seen[r.Node] {
			seen[r.Node] = true
			out = append(out, api.Node{
				ID: r.ID, Node: r.Node, Address: r.Address, Datacenter: r.Datacenter,
				TaggedAddresses: r.TaggedAddresses, Meta: r.NodeMeta,
			})
		}
	}
	return out, nil
}

// Services returns the names of all services, each with the tags of all its instances.
func (c *Client) Services(ctx context.Context, q Query) (map[string][]string, error) {
	return get[map[string][]string](ctx, c, "/v1/catalog/services", "", q.values())
}

// NodeServices returns a node with its instances, or nil if the node does not exist.
func (c *Client) NodeServices(ctx context.Context, node string, q Query) (*NodeServices, error) {
	// Consul answers null for a node that does not exist.
	out, err := get[*NodeServices](ctx, c, "/v1/catalog/node/", node, q.values())
	if IsNotFound(err) {
		return nil, nil
	}
	return out, err
}

// Health returns the instances of a service. With passing it returns only those whose checks all pass.
func (c *Client) Health(ctx context.Context, service string, passing bool, q Query) ([]api.ServiceEntry, error) {
	query := q.values()
	if passing {
		query.Set("passing", "")
	}
	return get[[]api.ServiceEntry](ctx, c, "/v1/health/service/", service, query)
}

// NodeChecks returns the checks of a node and of its instances.
func (c *Client) NodeChecks(ctx context.Context, node string, q Query) ([]api.HealthCheck, error) {
	return get[[]api.HealthCheck](ctx, c, "/v1/health/node/", node, q.values())
}

// ChecksIn returns the checks of all nodes that have a status, which may be "any".
func (c *Client) ChecksIn(ctx context.Context, status string, q Query) ([]api.HealthCheck, error) {
	return get[[]api.HealthCheck](ctx, c, "/v1/health/state/", status, q.values())
}

// Leader returns the raft leader as host:port, or "" if none is known.
func (c *Client) Leader(ctx context.Context) (string, error) {
	return get[string](ctx, c, "/v1/status/leader", "", nil)
}

// Peers returns the raft members as host:port.
func (c *Client) Peers(ctx context.Context) ([]string, error) {
	return get[[]string](ctx, c, "/v1/status/peers", "", nil)
}

// Coordinates returns the network coordinates of a datacenter's nodes.
func (c *Client) Coordinates(ctx context.Context, q Query) ([]api.CoordinateEntry, error) {
	return get[[]api.CoordinateEntry](ctx, c, "/v1/coordinate/nodes", "", q.values())
}

// CoordinateDatacenters returns the WAN coordinates of the servers of all datacenters.
func (c *Client) CoordinateDatacenters(ctx context.Context) ([]api.CoordinateDatacenter, error) {
	return get[[]api.CoordinateDatacenter](ctx, c, "/v1/coordinate/datacenters", "", url.Values{})
}
