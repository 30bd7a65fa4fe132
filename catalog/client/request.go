package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"muster/catalog/api"
)

// Query holds the parameters that reads share. The zero value reads everything from the agent's datacenter, with
// default consistency.
type Query struct {
	Datacenter string   // empty: the agent's own
	Stale      bool     // any server may answer from its own state
	Filter     string   // a go-bexpr expression; empty: everything
	Near       string   // node to sort by distance from; "_agent" is the agent's own
	NodeMeta   []string // "key:value" pairs that a node must have
	Global     bool     // for Usage: include all known datacenters
}

func (q Query) values() url.Values {
	v := url.Values{}
	if q.Datacenter != "" {
		v.Set("dc", q.Datacenter)
	}
	if q.Stale {
		v.Set("stale", "")
	}
	if q.Filter != "" {
		v.Set("filter", q.Filter)
	}
	if q.Near != "" {
		v.Set("near", q.Near)
	}
	if len(q.NodeMeta) > 0 {
		v["node-meta"] = q.NodeMeta
	}
	if q.Global {
		v.Set("global", "")
	}
	return v
}

// escapeName escapes a name so that it stays one path segment.
func escapeName(name string) string {
	if strings.Trim(name, ".") == "" {
		return strings.ReplaceAll(name, ".", "%2E") // a path cleaner would resolve "." and ".."
	}
	return url.PathEscape(name)
}

// escapeKey escapes a key for the end of a path. Slashes stay unescaped unless a path cleaner would change the key:
// "a//b" and "a/../b" are distinct keys.
func escapeKey(key string) string {
	segments := strings.Split(key, "/")
	unclean := func(s string) bool { return s == "." || s == ".." }
	if slices.ContainsFunc(segments, unclean) || slices.Contains(segments[:len(segments)-1], "") {
		return strings.ReplaceAll(url.PathEscape(key), ".", "%2E")
	}
	for i, s := range segments {
		segments[i] = url.PathEscape(s)
	}
	return strings.Join(segments, "/")
}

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

// Submit sends body as JSON with PUT. The path must need no escaping.
func (c *Client) Submit(ctx context.Context, path string, body any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return fmt.Errorf("encode the body of %s: %w", path, err)
	}
	_, err = c.call(ctx, apiCall{method: http.MethodPut, path: path, body: text})
	return err
}

// Read describes a blocking read. Path starts with /v1/. Name or Key, if set, is escaped and appended to it.
type Read struct {
	Path, Name, Key string
	Query           url.Values // without index and wait
	Whole           bool       // fail if ACLs have filtered the result

	// MissingRules, if set, is called with the rules that the token lacks if it can read nothing of what is asked for.
	MissingRules func(rules string)
}

// ErrFiltered means that ACLs have filtered a result that was wanted whole.
var ErrFiltered = errors.New("leaves out what the token may not read")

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
		return nil, 0, fmt.Errorf("%s %s: %s %w", call.method, call.fullPath(), c.addr, ErrFiltered)
	}
	if rules := resp.Header.Get(api.MissingRulesHeader); rules != "" && read.MissingRules != nil {
		read.MissingRules(rules)
	}
	if resp.StatusCode == http.StatusNotFound {
		body = nil
	}
	return body, at, nil
}

// inProcess serves a client's requests with a handler of this process, on the calling goroutine. It buffers each
// response in memory.
type inProcess struct{ http.Handler }

// RoundTrip implements http.RoundTripper.
func (v inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	served := r.Clone(r.Context())
	if served.Body == nil {
		served.Body = http.NoBody
	}
	served.RequestURI, served.RemoteAddr = r.URL.RequestURI(), "in-process"
	w := &responseBuffer{header: http.Header{}}
	v.ServeHTTP(w, served)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	w.WriteHeader(http.StatusOK) // unless the handler has set a status
	return &http.Response{
		StatusCode: w.status, Header: w.sent, Body: io.NopCloser(&w.body), ContentLength: int64(w.body.Len()), Request: r,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
	}, nil
}

// responseBuffer is an http.ResponseWriter that stores the response.
type responseBuffer struct {
	header, sent http.Header
	status       int // 0: none yet
	body         bytes.Buffer
}

func (a *responseBuffer) Header() http.Header { return a.header }

func (a *responseBuffer) WriteHeader(status int) {
	if a.status == 0 && status >= 200 {
		a.status, a.sent = status, a.header.Clone()
	}
}

func (a *responseBuffer) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	return a.body.Write(p)
}
