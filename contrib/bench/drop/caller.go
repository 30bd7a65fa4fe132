//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"muster/contrib/cluster/fleet"
)

// callTimeout limits a request together with its lookup.
const callTimeout = 2 * time.Second

// startDnsmasq starts the callers' resolver. It forwards the name of each episode to the last client of its program.
func startDnsmasq(o options, episodes []*episode) (*fleet.Process, error) {
	args := []string{
		"--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
		"--bind-interfaces", "--listen-address=" + o.resolver,
		"--dns-forward-max=1000", // it stands for the resolvers of many hosts
	}
	for _, e := range episodes {
		if d, ok := e.router.(*discovery); ok {
			args = append(args, fmt.Sprintf("--server=/%s.service.consul/%s#8600", e.service(), d.Last().IP))
		}
	}

	return fleet.StartProcess(exec.Command("dnsmasq", args...), filepath.Join(o.dir, "dnsmasq.log"))
}

// call makes one request with a new lookup and a new connection. drop.sh builds this program so that glibc looks up.
func call(ctx context.Context, url string) error {
	client := &http.Client{Timeout: callTimeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp4", address)
		},
	}}

	req, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	if err != nil {
		return err
	}

	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// countLostRequests calls a service at a steady rate, however slow the replies are. It counts those without 200 in time,
// and notes their causes in the episode.
func countLostRequests(ctx context.Context, e *episode) (float64, error) {
	outcomes := make([]error, e.requests())
	var calls sync.WaitGroup
	for n := range outcomes {
		if err := e.sleepUntil(ctx, time.Duration(n)*time.Second/time.Duration(e.rate)); err != nil {
			return 0, err
		}
		calls.Go(func() { outcomes[n] = call(ctx, e.router.url()) })
	}
	calls.Wait()

	for _, err := range outcomes {
		if err != nil {
			e.losses = append(e.losses, causeOf(err))
		}
	}
	return float64(len(e.losses)), ctx.Err()
}

// causeOf describes the error of a call without names and addresses, so that equal causes can be counted.
func causeOf(err error) string {
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		return "lookup: " + lookup.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "timeout"
	}
	if cause := errors.Unwrap(err); cause != nil {
		return causeOf(cause)
	}
	return err.Error()
}
