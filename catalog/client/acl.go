package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"muster/catalog/acl"
)

const aclPath = "/v1/acl/"

// ACLRows gives access to one kind of ACL objects, such as tokens.
//
// No method of Client returns one. Otherwise every package that can reach a Client would compile all its methods again
// for each kind.
type ACLRows[T any] struct {
	client    *Client
	one, many string // singular and plural, as used in paths
	// unchanged returns the query parameter with which an update requires that a row is still as it was read.
	unchanged func(T) (name, value string)
}

// Tokens gives access to tokens. Their ID is the accessor ID.
func Tokens(c *Client) ACLRows[acl.Token] {
	return ACLRows[acl.Token]{c, "token", "tokens", func(t acl.Token) (string, string) { return ifHash(t.Hash) }}
}

// Policies gives access to policies.
func Policies(c *Client) ACLRows[acl.Policy] {
	return ACLRows[acl.Policy]{c, "policy", "policies", func(p acl.Policy) (string, string) { return ifHash(p.Hash) }}
}

// Roles gives access to roles.
func Roles(c *Client) ACLRows[acl.Role] {
	return ACLRows[acl.Role]{c, "role", "roles", func(r acl.Role) (string, string) { return ifHash(r.Hash) }}
}

// List returns all rows. Policies are listed without their rules.
func (r ACLRows[T]) List(ctx context.Context, q Query) ([]T, error) {
	return get[[]T](ctx, r.client, aclPath+r.many, "", q.values())
}

// Read returns the row with the ID.
func (r ACLRows[T]) Read(ctx context.Context, id string, q Query) (T, error) {
	return get[T](ctx, r.client, aclPath+r.one+"/", id, q.values())
}

// Named returns the policy or role with the name.
func (r ACLRows[T]) Named(ctx context.Context, name string, q Query) (T, error) {
	return get[T](ctx, r.client, aclPath+r.one+"/name/", name, q.values())
}

// Create creates a row and returns it as stored.
func (r ACLRows[T]) Create(ctx context.Context, row T, q Query) (T, error) {
	return sendJSON[T](ctx, r.client, apiCall{method: http.MethodPut, path: aclPath + r.one, query: q.values()}, row)
}

// Update replaces the row with the ID.
func (r ACLRows[T]) Update(ctx context.Context, id string, row T, q Query) (T, error) {
	return r.put(ctx, id, row, q.values())
}

func (r ACLRows[T]) put(ctx context.Context, id string, row T, query url.Values) (T, error) {
	return sendJSON[T](ctx, r.client, apiCall{method: http.MethodPut, path: aclPath + r.one + "/", name: id, query: query}, row)
}

// Delete deletes the row with the ID.
func (r ACLRows[T]) Delete(ctx context.Context, id string, q Query) error {
	_, err := r.client.call(ctx, apiCall{method: http.MethodDelete, path: aclPath + r.one + "/", name: id, query: q.values()})
	return err
}

// Bootstrap creates the first management token. An empty secret generates a random one.
func (c *Client) Bootstrap(ctx context.Context, secret string) (acl.Token, error) {
	body := struct {
		BootstrapSecret string `json:",omitempty"`
	}{secret}
	return sendJSON[acl.Token](ctx, c, apiCall{method: http.MethodPut, path: aclPath + "bootstrap"}, body)
}

// OwnToken returns the token that the client uses.
func (c *Client) OwnToken(ctx context.Context, q Query) (acl.Token, error) {
	return get[acl.Token](ctx, c, aclPath+"token/", "self", q.values())
}

// ExpandedToken returns a token with its policies and roles. The accessor "self" means the client's own token.
func (c *Client) ExpandedToken(ctx context.Context, accessor string, q Query) (acl.ExpandedToken, error) {
	query := q.values()
	query.Set("expanded", "true")
	return get[acl.ExpandedToken](ctx, c, aclPath+"token/", accessor, query)
}

// CloneToken creates a token with the permissions of another. An empty description copies the original's.
func (c *Client) CloneToken(ctx context.Context, accessor, description string, q Query) (acl.Token, error) {
	path := aclPath + "token/" + accessor + "/clone"
	call := apiCall{method: http.MethodPut, path: path, query: q.values(), otherToken: true}
	return sendJSON[acl.Token](ctx, c, call, struct{ Description string }{description})
}

// Templates returns the templated policies by name.
func (c *Client) Templates(ctx context.Context, q Query) (map[string]acl.Template, error) {
	return get[map[string]acl.Template](ctx, c, aclPath+"templated-policies", "", q.values())
}

// Template returns a templated policy.
func (c *Client) Template(ctx context.Context, name string, q Query) (acl.Template, error) {
	return get[acl.Template](ctx, c, aclPath+"templated-policy/name/", name, q.values())
}

// PreviewTemplate returns the policy that a template renders for the variables.
func (c *Client) PreviewTemplate(ctx context.Context, name string, variables acl.TemplateVariables, q Query) (acl.Policy, error) {
	call := apiCall{method: http.MethodPost, path: aclPath + "templated-policy/preview/", name: name, query: q.values()}
	return sendJSON[acl.Policy](ctx, c, call, variables)
}

// SetAgentToken replaces one of the agent's own tokens, such as "agent" or "dns".
func (c *Client) SetAgentToken(ctx context.Context, kind, secret string) error {
	body, err := json.Marshal(struct{ Token string }{secret})
	if err != nil {
		return fmt.Errorf("encode the token: %w", err)
	}
	_, err = c.call(ctx, apiCall{method: http.MethodPut, path: "/v1/agent/token/", name: kind, body: body})
	return err
}

// sendJSON performs a call with a JSON body and decodes the response.
func sendJSON[T any](ctx context.Context, c *Client, call apiCall, body any) (out T, err error) {
	if call.body, err = json.Marshal(body); err != nil {
		return out, fmt.Errorf("encode the request: %w", err)
	}
	return out, c.decode(ctx, call, &out)
}
