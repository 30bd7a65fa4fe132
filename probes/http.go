package probes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"golang.org/x/net/http/httpproxy"

	"muster/catalog"
)

const (
	// maxHeaderBytes bounds the header of an answer.
	maxHeaderBytes = 64 << 10
	// A probe reads a body to its end, because services log an error when a client hangs up early.
	// maxBodyBytes and bodyWait bound that for bodies that do not end.
	maxBodyBytes = 8 << 20
	bodyWait     = time.Second
)

// openHTTP prepares a check that sends one request over a new connection.
func openHTTP(def *catalog.CheckDefinition, g guard) (probe, func()) {
	wanted, follow, note := expectations(def), follows(def), proxyNote(def)
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		t := newTransport(def, g)
		defer t.CloseIdleConnections() // also ends a dial that outlives the probe
		client := &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
		if follow {
			h := &hops{def: def, guard: g, first: t, at: hopOf}
			defer h.close()
			client.Transport, client.CheckRedirect = h, checkRedirect
		}
		res := probeHTTP(ctx, client, def, wanted)
		if res.Status == catalog.Critical && note != "" {
			res.Output = head(res.Output, max(0, outputLimit(def)-len(note))) + note
		}
		return res
	}, func() {}
}

// proxyNote says that a check ignores the proxy which the environment sets for its URL. It is empty if
// there is none. It names the variable and not the proxy, whose URL may contain a password.
func proxyNote(def *catalog.CheckDefinition) string {
	u, err := url.Parse(def.HTTP)
	if err != nil {
		return "" // the probe reports it
	}
	if proxy, err := httpproxy.FromEnvironment().ProxyFunc()(u); proxy == nil && err == nil {
		return ""
	}
	return fmt.Sprintf("\n(%s_PROXY is set, but checks connect directly)", strings.ToUpper(u.Scheme))
}

// newTransport returns the transport of one probe. It uses no proxy. It asks for no compression, so
// the body arrives as it is shown.
func newTransport(def *catalog.CheckDefinition, g guard) *http.Transport {
	t := &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return dial(ctx, def, g, address, false)
		},
		DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return dial(ctx, def, g, address, true, protocols(def)...)
		},
		DisableCompression:     true,
		DisableKeepAlives:      true,
		MaxResponseHeaderBytes: maxHeaderBytes,
		Protocols:              &http.Protocols{},
		HTTP2:                  &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10, MaxReceiveBufferPerConnection: 64 << 10},
	}
	t.Protocols.SetHTTP1(!def.HTTP2)
	t.Protocols.SetHTTP2(true)
	t.Protocols.SetUnencryptedHTTP2(def.HTTP2) // by prior knowledge, because HTTP/1 is off
	return t
}

// protocols returns the protocols that a check offers in a TLS handshake.
func protocols(def *catalog.CheckDefinition) []string {
	if def.HTTP2 {
		return []string{"h2"}
	}
	for name := range def.Header {
		if strings.EqualFold(name, "Upgrade") { // HTTP/2 forbids this header
			return nil
		}
	}
	return []string{"h2", "http/1.1"}
}

func methodOf(def *catalog.CheckDefinition) string {
	return strings.ToUpper(cmp.Or(def.Method, http.MethodGet))
}

// answer is what makes an HTTP answer a good one.
type answer struct {
	codes catalog.Codes  // empty: those of httpStatus
	body  *regexp.Regexp // nil: any
}

func expectations(def *catalog.CheckDefinition) answer {
	codes, err := catalog.ParseCodes(def.ExpectStatus)
	if err != nil {
		panic(err) // the definition is valid
	}
	return answer{codes, pattern(def.ExpectBody)}
}

// probeHTTP sends one request and judges the answer.
func probeHTTP(ctx context.Context, client *http.Client, def *catalog.CheckDefinition, wanted answer) Result {
	request, hangUp := context.WithCancel(ctx)
	defer hangUp()
	req, err := newRequest(request, def)
	if err != nil {
		return Result{catalog.Critical, fmt.Sprintf("HTTP %s: %v", methodOf(def), err)}
	}
	what := "HTTP " + req.Method + " " + catalog.HideURLTokens(req.URL.Redacted())
	resp, err := client.Do(req)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err // what already names method and URL
		}
		return failure(ctx, what, err)
	}
	defer resp.Body.Close()
	// The transport does not end the body of a "101 Switching Protocols" with the request.
	defer context.AfterFunc(request, func() { resp.Body.Close() })()
	body, err := wanted.read(resp.Body, hangUp)
	if err != nil {
		return failure(ctx, what+": "+resp.Status+", then the body broke off", err)
	}
	status, reason := wanted.judge(resp, body, def.HTTP2)
	return Result{status, what + ": " + resp.Status + reason + " Output: " + explain(resp, body)}
}

// read returns the start of a body, and discards the rest. It fails only if the start is
// incomplete and must match a pattern: otherwise the status code decides. hangUp ends a read.
func (a answer) read(body io.Reader, hangUp func()) ([]byte, error) {
	limit := time.AfterFunc(bodyWait, hangUp)
	defer limit.Stop()
	if a.body != nil {
		limit.Stop() // the start of the body has all of the probe's time
	}
	start, err := io.ReadAll(io.LimitReader(body, catalog.MaxCheckOutput))
	if a.body != nil {
		if err != nil {
			return nil, err
		}
		limit.Reset(bodyWait)
	}
	_, _ = io.CopyN(io.Discard, body, maxBodyBytes) // the result does not depend on the rest
	return start, nil
}

func newRequest(ctx context.Context, def *catalog.CheckDefinition) (*http.Request, error) {
	req, err := http.NewRequestWithContext(context.WithValue(ctx, trailKey{}, &trail{}), methodOf(def), def.HTTP, strings.NewReader(def.Body))
	if err != nil {
		return nil, err
	}
	if s := req.URL.Scheme; s != "http" && s != "https" {
		return nil, fmt.Errorf("scheme %q is neither http nor https", s)
	}
	req.Header.Set("User-Agent", "muster-probe")
	req.Header.Set("Accept", "text/plain, text/*, */*")
	for name, values := range def.Header {
		req.Header[http.CanonicalHeaderKey(name)] = values
	}
	if host := req.Header.Get("Host"); host != "" {
		req.Host = host // the transport reads it here and nowhere else
	}
	return req, nil
}

// judge returns the status an answer makes, and what is wrong with one whose code alone would do.
func (a answer) judge(resp *http.Response, body []byte, http2 bool) (status catalog.Status, reason string) {
	if a.codes == nil {
		status = httpStatus(resp.StatusCode)
	} else if status = catalog.Passing; !a.codes.Has(resp.StatusCode) {
		return catalog.Critical, " is not expected."
	}
	switch {
	case status == catalog.Critical:
	case http2 && resp.ProtoMajor != 2:
		return catalog.Critical, " but in " + resp.Proto + "."
	case a.body != nil && !a.body.Match(body):
		return catalog.Critical, fmt.Sprintf(" but the body does not match %q.", a.body)
	}
	return status, ""
}

// httpStatus is what an answer means where its owner does not say: 2xx is passing,
// 429 (too many requests) a warning, anything else critical.
func httpStatus(code int) catalog.Status {
	switch {
	case code >= 200 && code <= 299:
		return catalog.Passing
	case code == http.StatusTooManyRequests:
		return catalog.Warning
	default:
		return catalog.Critical
	}
}

// explain is the body, or for a redirect why it was not followed.
func explain(resp *http.Response, body []byte) string {
	if to := resp.Header.Get("Location"); to != "" && resp.StatusCode/100 == 3 {
		return fmt.Sprintf("redirect to %q not followed, as the definition asks", catalog.HideURLTokens(to))
	}
	return string(body)
}
