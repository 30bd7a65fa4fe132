package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
)

// Answer is a raw response.
type Answer struct {
	Header http.Header
	Body   []byte
	Cut    bool // the body was longer than the limit
}

// Raw reads a path and keeps up to limit bytes of the response. The path must start with a slash and need no escaping.
// The client's timeout applies.
func (c *Client) Raw(ctx context.Context, path string, query url.Values, limit int64) (Answer, error) {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	call := apiCall{method: http.MethodGet, path: path, query: query}
	resp, err := c.send(ctx, call)
	if err != nil {
		return Answer{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err != nil {
		return Answer{}, c.transportError(ctx, call, err)
	}
	a := Answer{Header: resp.Header, Body: body}
	if int64(len(body)) > limit {
		a.Body, a.Cut = body[:limit], true
	}
	return a, nil
}
