//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// row is one way to go wrong.
type row struct {
	name, title string
	memory      int // of each server
	atLeast     time.Duration
	prepare     func(context.Context, *estate) error
	load        func(context.Context, *estate)
}

const mib = 1 << 20

var rows = []row{
	{name: "lists", title: "lists 19 MB of keys from 150 connections", memory: 1024 * mib, prepare: writeKeys, load: listKeys},
	{name: "watchers", title: "300 watchers of 1,000 instances, two changes a second", memory: 1024 * mib, prepare: registerBig, load: watchBig},
	{name: "overwrites", title: "overwrites 400 kB values from 150 connections", memory: 1024 * mib, load: putKeys(150, 100)},
	{name: "fills", title: "keeps adding keys; servers have 256 MiB", memory: 256 * mib, atLeast: time.Minute, load: putKeys(4, math.MaxInt)},
	{name: "dns", title: "floods the leader's DNS with a missing name", memory: 1024 * mib, load: floodDNS},
	{name: "sessions", title: "5,000 sessions expire together", memory: 1024 * mib, atLeast: 30 * time.Second, prepare: createSessions, load: func(context.Context, *estate) {}},
	{name: "restart", title: "all servers restart under the watchers", memory: 1024 * mib, prepare: registerBig, load: restartUnderWatchers},
}

func writeKeys(ctx context.Context, e *estate) error {
	return each(3000, func(n int) error {
		return e.Call(ctx, e.leader, "PUT", fmt.Sprint("/v1/kv/app/", n), strings.Repeat("x", 6300), nil)
	})
}

func listKeys(ctx context.Context, e *estate) {
	repeat(ctx, 150, func() func() { return func() { e.send(ctx, e.Clients()[0], "GET", "/v1/kv/app/?recurse", nil) } })
}

func putKeys(connections, keys int) func(context.Context, *estate) {
	value := bytes.Repeat([]byte("x"), 400_000)
	return func(ctx context.Context, e *estate) {
		repeat(ctx, connections, func() func() {
			return func() {
				body := append(strconv.AppendInt(nil, rand.Int64(), 10), value...) // an equal value would be no change
				e.send(ctx, e.Clients()[0], "PUT", fmt.Sprint("/v1/kv/rogue/", rand.IntN(keys)), body)
			}
		})
	}
}

func (e *estate) setBig(ctx context.Context, n int, status string) error {
	return e.Call(ctx, e.Clients()[5], "PUT", "/v1/catalog/register", json.RawMessage(fmt.Sprintf(
		`{"Node": "x%d", "Address": "10.9.%d.%d", "Service": {"Service": "big", "Port": 80}, "Check": {"Name": "up", "ServiceID": "big", "Status": %q}}`, n, n/250, n%250+1, status)), nil)
}

func registerBig(ctx context.Context, e *estate) error {
	return each(1000, func(n int) error { return e.setBig(ctx, n, "passing") })
}

func watchBig(ctx context.Context, e *estate) {
	var changes sync.WaitGroup
	defer changes.Wait()
	changes.Go(func() {
		for n := 0; wait.Sleep(ctx, 500*time.Millisecond) == nil; n++ {
			_ = e.setBig(ctx, n, "critical") // the watchers' count shows a failure
		}
	})
	repeat(ctx, 300, func() func() {
		at, index := e.Clients()[[]int{0, 3, 4}[rand.IntN(3)]], "0"
		return func() {
			index = cmp.Or(e.send(ctx, at, "GET", "/v1/health/service/big?passing&index="+index, nil), index)
		}
	})
}

func floodDNS(ctx context.Context, e *estate) {
	repeat(ctx, 64, func() func() {
		return func() {
			if answer, err := fleet.Query(e.leader.DNS(), "missing.service.consul", time.Second); err == nil {
				e.count(answer.String())
			}
		}
	})
}

// createSessions gives each a TTL that ends at the same time, because a session expires after twice its TTL.
func createSessions(ctx context.Context, e *estate) error {
	end := time.Now().Add(30 * time.Second)
	return each(5000, func(int) error {
		ttl := max(time.Until(end)/2, 10*time.Second)
		return e.Call(ctx, e.leader, "PUT", "/v1/session/create", map[string]string{"TTL": ttl.Round(time.Millisecond).String()}, nil)
	})
}

func restartUnderWatchers(ctx context.Context, e *estate) {
	var watchers sync.WaitGroup
	defer watchers.Wait()
	watchers.Go(func() { watchBig(ctx, e) })
	if wait.Sleep(ctx, 5*time.Second) != nil {
		return
	}
	e.processes.Lock()
	defer e.processes.Unlock()
	var err error
	for _, a := range e.Servers() {
		err = errors.Join(err, a.Stop(syscall.SIGKILL))
	}
	for _, a := range e.Servers() {
		err = errors.Join(err, a.Start())
	}
	if err := errors.Join(err, e.confine()); err != nil {
		e.count(err.Error())
	}
}

// repeat runs n workers until ctx ends. Each repeats the step that newWorker gives it.
func repeat(ctx context.Context, n int, newWorker func() (step func())) {
	var workers sync.WaitGroup
	for range n {
		workers.Go(func() {
			for step := newWorker(); ctx.Err() == nil; {
				step()
			}
		})
	}
	workers.Wait()
}

// each calls do for the numbers below n, several at a time.
func each(n int, do func(int) error) error {
	var errs [4]error
	var workers sync.WaitGroup
	for w := range errs {
		workers.Go(func() {
			for i := w; i < n && errs[w] == nil; i += len(errs) {
				errs[w] = do(i)
			}
		})
	}
	workers.Wait()
	return errors.Join(errs[:]...)
}

var greedyClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 200, DisableCompression: true}}

// send makes a request of the greedy program, and counts its outcome. It returns the response's index, or "".
func (e *estate) send(ctx context.Context, to *fleet.Agent, method, path string, body []byte) (index string) {
	req, _ := http.NewRequestWithContext(ctx, method, to.HTTP()+path, bytes.NewReader(body)) // the URL is valid
	resp, err := greedyClient.Do(req)
	if err == nil {
		_, err = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
	}
	switch {
	case ctx.Err() != nil:
	case err != nil:
		e.count("no reply")
	default:
		if e.count(strconv.Itoa(resp.StatusCode)); resp.StatusCode == http.StatusOK {
			return resp.Header.Get("X-Consul-Index")
		}
	}
	_ = wait.Sleep(ctx, 100*time.Millisecond)
	return ""
}
