package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"muster/catalog/api"
)

const snapshotPath = "/v1/snapshot"

// continueTimeout is how long a large body waits for "100 Continue" (RFC 9110 section 10.1.1). That lets the agent
// refuse or forward the request before the body is sent.
const continueTimeout = 5 * time.Second

// warningBytes limits the warnings of a restore. It leaves room for two lines about each hold.
const warningBytes = 4 << 20

// SaveSnapshot returns the cluster's state as an archive. The caller reads, verifies and closes it. It comes from the
// leader, or with q.Stale from any server. A read fails if no data arrives within the client's timeout.
func (c *Client) SaveSnapshot(ctx context.Context, q Query) (io.ReadCloser, error) {
	ctx, stall := c.withStallTimeout(ctx)
	call := apiCall{method: http.MethodGet, path: snapshotPath, query: q.values()}
	resp, err := c.send(ctx, call)
	if err != nil {
		stall.end()
		return nil, err
	}
	failed := func(err error) error { return c.transportError(ctx, call, err) }
	return &progressReader{r: resp.Body, stall: stall, wrapErr: failed, close: resp.Body.Close}, nil
}

// RestoreSnapshot replaces the cluster's state by an archive of the given size. It fails if the upload stalls for the
// client's timeout, or if the restore takes more than 15 minutes after the upload. Only in the second case is the
// outcome unknown. Each line of warning is one warning.
func (c *Client) RestoreSnapshot(ctx context.Context, archive io.Reader, size int64, datacenter string) (warning string, err error) {
	ctx, stall := c.withStallTimeout(ctx)
	defer stall.end()
	call := apiCall{method: http.MethodPut, path: snapshotPath, query: Query{Datacenter: datacenter}.values()}
	req, err := c.request(ctx, call, &progressReader{r: archive, stall: stall})
	if err != nil {
		return "", err
	}
	req.ContentLength = size
	req.Header.Set("Content-Type", "application/octet-stream")
	req.Header.Set("Expect", "100-continue")
	httpClient, done := c.restoreClient()
	defer done()
	resp, err := c.do(httpClient, call, req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, warningBytes))
	return strings.TrimSpace(string(text)), err
}

// restoreClient returns an HTTP client that waits for a response as long as a restore may take.
func (c *Client) restoreClient() (httpClient *http.Client, done func()) {
	httpClient = &http.Client{Transport: c.http.Transport, CheckRedirect: c.http.CheckRedirect}
	t, ok := c.http.Transport.(*http.Transport)
	if !ok {
		return httpClient, func() {}
	}
	t = t.Clone()
	t.ResponseHeaderTimeout = api.RestoreTimeout + api.RestoreTimeout/2 // the server also needs time to verify the archive
	t.ExpectContinueTimeout = continueTimeout
	httpClient.Transport = t
	return httpClient, t.CloseIdleConnections
}

// stallTimer cancels a context when a stream makes no progress.
type stallTimer struct {
	timer  *time.Timer
	limit  time.Duration
	cancel context.CancelCauseFunc
}

// withStallTimeout returns a context that ends if a stream makes no progress for the client's timeout.
func (c *Client) withStallTimeout(ctx context.Context) (context.Context, *stallTimer) {
	ctx, cancel := context.WithCancelCause(ctx)
	s := &stallTimer{limit: c.timeout, cancel: cancel}
	s.timer = time.AfterFunc(s.limit, func() { cancel(fmt.Errorf("no progress for %v", s.limit)) })
	return ctx, s
}

func (s *stallTimer) end() {
	s.timer.Stop()
	s.cancel(nil)
}

// progressReader resets a stallTimer on every read.
type progressReader struct {
	r       io.Reader
	stall   *stallTimer
	wrapErr func(error) error // wraps read errors; may be nil
	close   func() error      // nil: the caller closes r
}

// Read implements io.Reader.
func (s *progressReader) Read(b []byte) (int, error) {
	s.stall.timer.Reset(s.stall.limit)
	n, err := s.r.Read(b)
	if err != nil {
		s.stall.timer.Stop()
	}
	if err != nil && err != io.EOF && s.wrapErr != nil {
		err = s.wrapErr(err)
	}
	return n, err
}

// Close implements io.Closer.
func (s *progressReader) Close() error {
	if s.close == nil {
		return nil
	}
	s.stall.end()
	return s.close()
}
