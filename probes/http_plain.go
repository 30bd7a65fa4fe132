package probes

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"

	"golang.org/x/net/http/httpguts"

	"muster/catalog"
)

// plainTransport sends one HTTP/1 request over a new connection, in the caller's goroutine. http.Transport starts three
// goroutines for each connection, which pays off only if that is used again.
type plainTransport struct {
	def    *catalog.CheckDefinition
	policy *egress
}

// isPlain reports whether a plainTransport can send a check's request. It lacks what http.Transport does for TLS, HTTP/2,
// upgrades, international host names, invalid headers, and a response that arrives while a body is still being sent.
func isPlain(def *catalog.CheckDefinition) bool {
	if def.HTTP2 || def.Body != "" {
		return false
	}

	for name, values := range def.Header {
		valid := httpguts.ValidHeaderFieldName(name) && httpguts.ValidHeaderFieldValue(strings.Join(values, ""))
		if !valid || strings.EqualFold(name, "Upgrade") {
			return false
		}
	}

	u, err := url.Parse(def.HTTP)
	return err == nil && u.Scheme == "http" && u.Host != "" && httpguts.ValidHostHeader(u.Host)
}

// RoundTrip implements http.RoundTripper. The connection ends with the response's body, or with the request's context.
func (t plainTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	address := net.JoinHostPort(req.URL.Hostname(), cmp.Or(req.URL.Port(), "80"))
	conn, err := dial(ctx, t.def, t.policy, address, false)
	if err != nil {
		return nil, err
	}
	if trace := httptrace.ContextClientTrace(ctx); trace != nil && trace.GotConn != nil {
		trace.GotConn(httptrace.GotConnInfo{Conn: conn})
	}

	body := &plainBody{conn: conn, release: context.AfterFunc(ctx, func() { conn.Close() })}
	resp, err := exchangeHTTP(conn, req)
	if err != nil {
		body.Close()
		return nil, err
	}

	body.Reader = resp.Body
	resp.Body = body
	return resp, nil
}

// exchangeHTTP sends a request, and reads the header of the final response.
func exchangeHTTP(conn net.Conn, req *http.Request) (*http.Response, error) {
	last := *req
	last.Close = true

	var out bytes.Buffer // without it, Write allocates 4 KiB for a few lines
	if err := last.Write(&out); err != nil {
		return nil, err
	}
	if _, err := out.WriteTo(conn); err != nil {
		return nil, err
	}

	limit := &io.LimitedReader{R: conn, N: maxHeaderBytes}
	in := bufio.NewReader(limit)
	for {
		resp, err := http.ReadResponse(in, req)
		switch {
		case err != nil && limit.N == 0:
			return nil, fmt.Errorf("the header of the response exceeded %d bytes", maxHeaderBytes)
		case err != nil:
			return nil, err
		case resp.StatusCode/100 == 1 && resp.StatusCode != http.StatusSwitchingProtocols:
			continue // such as "103 Early Hints"
		}

		limit.N = math.MaxInt64 // the probe limits the body
		return resp, nil
	}
}

// plainBody is the body of a response. Close ends the connection, and does not wait for the rest of the body.
type plainBody struct {
	io.Reader
	conn    net.Conn
	release func() bool
}

func (b *plainBody) Close() error {
	b.release()
	return b.conn.Close()
}
