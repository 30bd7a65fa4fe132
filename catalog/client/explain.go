package client

import (
	"context"
	"net/url"

	"muster/catalog/api"
)

// Explain returns what the agent's DNS server answers to a question, and why. An empty type means A.
func (c *Client) Explain(ctx context.Context, name, qtype string, tcp bool) (*api.Explanation, error) {
	query := url.Values{"name": {name}}
	if qtype != "" {
		query.Set("type", qtype)
	}
	if tcp {
		query.Set("tcp", "")
	}
	return get[*api.Explanation](ctx, c, "/v1/dns/explain", "", query)
}
