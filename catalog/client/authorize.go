package client

import (
	"context"
	"net/http"
)

// Access is a kind of request, in the terms of a policy.
type Access struct {
	Resource string // such as "key"
	Segment  string // the name of the key, service or other object
	Access   string // "read", "list" or "write"
	Allow    bool   `json:",omitempty"` // set in the result of [Client.Authorize]; Consul refuses it in a request
}

// Authorize asks the agent which kinds of request it would allow this client. It fails with status 401 if ACLs are off.
func (c *Client) Authorize(ctx context.Context, kinds []Access) ([]Access, error) {
	return sendJSON[[]Access](ctx, c, apiCall{method: http.MethodPost, path: "/v1/internal/acl/authorize"}, kinds)
}
