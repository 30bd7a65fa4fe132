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

// tokenTimeout limits a token lookup at one server.
const tokenTimeout = time.Second

// Token looks up the token with a secret, and its policies, at a server. The error is [acl.ErrNotFound] if a server
// does not know the secret, and Unavailable if none answers.
func (f *Forwarder) Token(ctx context.Context, secret string) (token acl.ExpandedToken, err error) {
	err = errNoServer
	for _, addr := range f.balancer.order(f.cfg.Servers()) {
		if token, err = f.tokenAt(acl.WithSecret(ctx, secret), addr); err == nil || err == acl.ErrNotFound {
			return token, err
		}
	}
	return token, catalog.Errorf(catalog.Unavailable, "%w", err)
}

// tokenAt uses a route of the HTTP API, which every release with ACLs serves.
func (f *Forwarder) tokenAt(ctx context.Context, addr string) (token acl.ExpandedToken, err error) {
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	resp, err := f.roundTrip(ctx, "", addr, query{path: "/v1/acl/token/self", params: url.Values{"expanded": {"true"}}})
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
		err = responseError(resp)
	}
	if err != nil {
		return token, fmt.Errorf("ask %s: %w", addr, err)
	}
	return token, nil
}
