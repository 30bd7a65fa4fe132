package client

import (
	"context"
	"net/http"

	"muster/catalog/api"
)

// ACLReplication returns the state of the datacenter's copies of tokens, policies and roles.
func (c *Client) ACLReplication(ctx context.Context, q Query) (api.ACLReplication, error) {
	return get[api.ACLReplication](ctx, c, aclPath+"replication", "", q.values())
}

// SetACLPrimary names the datacenter from which tokens, policies and roles are copied.
func (c *Client) SetACLPrimary(ctx context.Context, r api.ACLPrimaryRequest, q Query) (api.ACLPrimaryResult, error) {
	return sendJSON[api.ACLPrimaryResult](ctx, c, apiCall{method: http.MethodPut, path: aclPath + "replication", query: q.values()}, r)
}
