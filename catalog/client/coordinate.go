package client

import (
	"context"
	"net/url"

	"muster/catalog/api"
)

// Coordinates returns the network coordinates of a datacenter's nodes.
func (c *Client) Coordinates(ctx context.Context, q Query) ([]api.CoordinateEntry, error) {
	return get[[]api.CoordinateEntry](ctx, c, "/v1/coordinate/nodes", "", q.values())
}

// CoordinateDatacenters returns the WAN coordinates of the servers of all datacenters.
func (c *Client) CoordinateDatacenters(ctx context.Context) ([]api.CoordinateDatacenter, error) {
	return get[[]api.CoordinateDatacenter](ctx, c, "/v1/coordinate/datacenters", "", url.Values{})
}
