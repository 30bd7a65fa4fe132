package rpc

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"muster/catalog/view"
)

// peekTimeout limits one Peek.
const peekTimeout = 2 * time.Second

// Greeting is a server's description of its catalog.
type Greeting = view.Greeting

// Peek asks a server of another datacenter which catalog it holds. It reads the start of an empty feed, so servers of
// 46c727c answer too.
func (f *Forwarder) Peek(ctx context.Context, dc, addr string) (Greeting, error) {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	params := url.Values{"dc": {dc}, "since": {strconv.FormatUint(math.MaxInt64, 10)}} // beyond all changes, so that no rows are sent
	resp, err := f.roundTrip(ctx, dc, addr, query{path: pathFeed, params: params})
	if err != nil {
		return Greeting{}, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return Greeting{}, fmt.Errorf("ask %s: %w", addr, responseError(resp))
	}
	g, err := view.Greet(resp.Body)
	if err != nil {
		return g, fmt.Errorf("ask %s: %w", addr, err)
	}
	return g, nil
}

// reachable reports whether a server of a datacenter answers.
func (f *Forwarder) reachable(ctx context.Context, dc, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	resp, err := f.roundTrip(ctx, dc, addr, query{path: pathPeers})
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func (f *Forwarder) roundTrip(ctx context.Context, dc, addr string, q query) (*http.Response, error) {
	req, err := f.newRequest(ctx, dc, addr, q)
	if err != nil {
		return nil, err
	}
	resp, err := f.conns.forRequests(dc).RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("ask %s: %w", addr, err)
	}
	return resp, nil
}
