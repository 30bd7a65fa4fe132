//go:build linux

package main

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	callsPerSecond = 10
	callTimeout    = 2 * time.Second
)

// startCaller requests a URL with Go's HTTP client and resolver, each time over a new connection. That client tries the
// next address if one refuses. stop waits for the open requests, and returns how many got no 200 in time.
func startCaller(nameServer, url string) (stop func() (lost int)) {
	dialer := &net.Dialer{Resolver: &net.Resolver{
		PreferGo: true,
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, nameServer)
		},
	}}
	client := &http.Client{Timeout: callTimeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp4", address)
		},
	}}

	var lost atomic.Int64
	call := func() {
		resp, err := client.Get(url)
		if err == nil {
			resp.Body.Close()
		}
		if err != nil || resp.StatusCode != http.StatusOK {
			lost.Add(1)
		}
	}

	var calls sync.WaitGroup
	done := make(chan struct{})
	calls.Go(func() {
		tick := time.Tick(time.Second / callsPerSecond)
		for {
			select {
			case <-done:
				return
			case <-tick:
				calls.Go(call)
			}
		}
	})

	return func() int {
		close(done)
		calls.Wait()
		return int(lost.Load())
	}
}
