package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
)

// Read describes a blocking read. Path starts with /v1/. Name or Key, if set, is escaped and appended to it.
type Read struct {
	Path, Name, Key string
	Query           url.Values // without index and wait
	Whole           bool       // fail if ACLs have filtered the result
}

// Blocking waits until the result is newer than index, or for about three quarters of the client's timeout. Index 0
// does not wait. It returns the raw body, which is nil for a 404, and the result's index.
func (c *Client) Blocking(ctx context.Context, read Read, index uint64) (body []byte, at uint64, err error) {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	query := url.Values{}
	for name, values := range read.Query {
		query[name] = values
	}
	if index > 0 {
		query.Set("index", strconv.FormatUint(index, 10))
		query.Set("wait", (c.timeout * 3 / 4).String())
	}
	call := apiCall{method: http.MethodGet, path: read.Path, name: read.Name, key: read.Key, query: query, okStatus: http.StatusNotFound}
	resp, err := c.send(ctx, call)
	if err != nil {
		return nil, 0, err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		return nil, 0, c.transportError(ctx, call, err)
	}
	at, err = strconv.ParseUint(resp.Header.Get("X-Consul-Index"), 10, 64)
	if err != nil || at == 0 {
		return nil, 0, fmt.Errorf("%s %s: the answer %d of %s has no index", call.method, call.fullPath(), resp.StatusCode, c.addr)
	}
	if read.Whole && resp.Header.Get("X-Consul-Results-Filtered-By-Acls") == "true" {
		return nil, 0, fmt.Errorf("%s %s: %s leaves out what the token may not read", call.method, call.fullPath(), c.addr)
	}
	if resp.StatusCode == http.StatusNotFound {
		body = nil
	}
	return body, at, nil
}
