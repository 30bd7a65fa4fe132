package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
)

// tokenTry bounds the question about a token to one server.
const tokenTry = time.Second

// Token asks the servers for the token with a secret, and for its policies. The error is [acl.ErrNotFound] if a server
// does not know the secret, and Unavailable if none answers.
func (f *Forwarder) Token(ctx context.Context, secret string) (token acl.ExpandedToken, err error) {
	err = errNoServer
	for _, addr := range f.spread.order(f.cfg.Servers()) {
		if token, err = f.tokenAt(acl.WithSecret(ctx, secret), addr); err == nil || err == acl.ErrNotFound {
			return token, err
		}
	}
	return token, catalog.Errorf(catalog.Unavailable, "%w", err)
}

// tokenAt uses a route of the HTTP API, which every release with ACLs serves.
func (f *Forwarder) tokenAt(ctx context.Context, addr string) (token acl.ExpandedToken, err error) {
	ctx, cancel := context.WithTimeout(ctx, tokenTry)
	defer cancel()
	resp, err := f.request(ctx, "", addr, query{path: "/v1/acl/token/self", params: url.Values{"expanded": {"true"}}})
	if err != nil {
		return token, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		err = json.NewDecoder(io.LimitReader(resp.Body, maxReplyBytes)).Decode(&token)
	case http.StatusForbidden:
		return token, acl.ErrNotFound
	default:
		err = refusalOf(resp)
	}
	if err != nil {
		return token, fmt.Errorf("ask %s: %w", addr, err)
	}
	return token, nil
}
