package client

import (
	"context"
	"net/url"

	"muster/catalog/api"
)

// Coordinates returns where the nodes of a datacenter are.
func (c *Client) Coordinates(ctx context.Context, q Query) ([]api.CoordinateEntry, error) {
	return get[[]api.CoordinateEntry](ctx, c, "/v1/coordinate/nodes", "", q.values())
}

// CoordinateDatacenters returns where the servers of all datacenters are.
func (c *Client) CoordinateDatacenters(ctx context.Context) ([]api.CoordinateDatacenter, error) {
	return get[[]api.CoordinateDatacenter](ctx, c, "/v1/coordinate/datacenters", "", url.Values{})
}
