package client

import (
	"context"
	"net/url"

	"muster/catalog/api"
)

// Members returns the members that the agent knows, or those of the WAN pool if wan is set. filter is a go-bexpr
// expression, and may be empty.
func (c *Client) Members(ctx context.Context, wan bool, filter string) ([]api.AgentMember, error) {
	query := Query{Filter: filter}.values()
	setFlag(query, "wan", wan)
	return get[[]api.AgentMember](ctx, c, "/v1/agent/members", "", query)
}

// Join makes the agent join the cluster of the member at address, or with wan another datacenter.
func (c *Client) Join(ctx context.Context, address string, wan bool) error {
	query := url.Values{}
	setFlag(query, "wan", wan)
	_, err := c.put(ctx, "/v1/agent/join/", address, query, nil)
	return err
}

// ForceLeave marks a failed member as left, or with prune removes it at once.
func (c *Client) ForceLeave(ctx context.Context, node string, prune, wan bool) error {
	query := url.Values{}
	setFlag(query, "prune", prune)
	setFlag(query, "wan", wan)
	_, err := c.put(ctx, "/v1/agent/force-leave/", node, query, nil)
	return err
}

// setFlag adds the parameter if on is true.
func setFlag(query url.Values, name string, on bool) {
	if on {
		query.Set(name, "1")
	}
}
