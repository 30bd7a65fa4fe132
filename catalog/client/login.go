package client

import (
	"context"
	"net/http"

	"muster/catalog/acl"
)

// AuthMethods gives access to auth methods. Their ID is their name, and lists omit their Config.
func AuthMethods(c *Client) ACLRows[acl.AuthMethod] {
	unchanged := func(m acl.AuthMethod) (string, string) { return ifIndex(m.ModifyIndex) }
	return ACLRows[acl.AuthMethod]{c, "auth-method", "auth-methods", unchanged}
}

// BindingRules gives access to binding rules.
func BindingRules(c *Client) ACLRows[acl.BindingRule] {
	unchanged := func(r acl.BindingRule) (string, string) { return ifIndex(r.ModifyIndex) }
	return ACLRows[acl.BindingRule]{c, "binding-rule", "binding-rules", unchanged}
}

// ListOfMethod returns the tokens or binding rules of an auth method, or all rows for "".
func (r ACLRows[T]) ListOfMethod(ctx context.Context, method string, q Query) ([]T, error) {
	query := q.values()
	if method != "" {
		query.Set("authmethod", method)
	}
	return get[[]T](ctx, r.client, aclPath+r.many, "", query)
}

// Login exchanges a JWT for a new token.
func (c *Client) Login(ctx context.Context, login acl.LoginRequest, q Query) (acl.Token, error) {
	return sendJSON[acl.Token](ctx, c, apiCall{method: http.MethodPost, path: aclPath + "login", query: q.values()}, login)
}

// Logout deletes the client's own token, which must come from a login.
func (c *Client) Logout(ctx context.Context, q Query) error {
	_, err := c.call(ctx, apiCall{method: http.MethodPost, path: aclPath + "logout", query: q.values()})
	return err
}

// ImportLoginToken creates a token that a login has made in another cluster. Its auth method must exist.
func (c *Client) ImportLoginToken(ctx context.Context, token acl.Token, q Query) (acl.Token, error) {
	return sendJSON[acl.Token](ctx, c, apiCall{method: http.MethodPut, path: aclPath + "login/import", query: q.values()}, token)
}
