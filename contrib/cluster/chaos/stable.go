//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// stableServices are single-instance services on the first client. They must stay in DNS while that client restarts.
// Each has a check, a session that depends on the check, and a lock.
type stableServices struct {
	c        *cluster
	target   net.Listener      // target of the checks
	sessions map[string]string // by service
	cancel   context.CancelFunc
	done     chan struct{}
}

const (
	heartbeatTTL      = "10s"
	heartbeatInterval = 3 * time.Second // long enough that most restarts fall between two heartbeats
)

// stableChecks returns the check of each stable service, by service name.
func stableChecks(target string) map[string]map[string]any {
	return map[string]map[string]any{
		"heartbeat": {"TTL": heartbeatTTL},
		"interval":  {"TCP": target, "Interval": "10s"},
		"hold":      {"TCP": target, "Interval": "10s", "Hold": true},
	}
}

// queriedNames returns the names that must always resolve.
func queriedNames() []string {
	out := []string{steadyName}
	for service := range stableChecks("") {
		out = append(out, service+".service.consul")
	}
	slices.Sort(out)
	return out
}

func (c *cluster) stableClient() *fleet.Agent { return c.Clients()[0] }

// startStable registers the services, acquires their locks and starts the heartbeats.
func (c *cluster) startStable(ctx context.Context) (*stableServices, error) {
	program, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			conn, err := program.Accept()
			if err != nil {
				return // closed
			}
			go func() { defer conn.Close(); _, _ = conn.Read(make([]byte, 1)) }() // until the peer closes
		}
	}()
	for service, check := range stableChecks(program.Addr().String()) {
		check["CheckID"] = service
		err := c.Call(ctx, c.stableClient(), "PUT", "/v1/agent/service/register", map[string]any{"Name": service, "Port": 80, "Check": check}, nil)
		if err != nil {
			return nil, errors.Join(err, program.Close())
		}
	}
	k := &stableServices{c: c, target: program, sessions: map[string]string{}, done: make(chan struct{})}
	beating, cancel := context.WithCancel(context.Background())
	k.cancel = cancel
	go k.sendHeartbeats(beating)
	for service := range stableChecks("") {
		if err := fleet.Await(ctx, func(ctx context.Context) error { return k.lock(ctx, service) }); err != nil {
			k.stop()
			return nil, err
		}
	}
	if err := k.await(ctx); err != nil {
		k.stop()
		return nil, err
	}
	return k, nil
}

func (k *stableServices) stop() {
	k.cancel()
	<-k.done
	_ = k.target.Close()
}

// sendHeartbeats behaves like an application that does not retry a failed heartbeat.
func (k *stableServices) sendHeartbeats(ctx context.Context) {
	defer close(k.done)
	for ctx.Err() == nil {
		try, cancel := context.WithTimeout(ctx, time.Second)
		_ = k.c.Call(try, k.c.stableClient(), "PUT", "/v1/agent/check/pass/heartbeat", nil, nil)
		cancel()
		_ = wait.Sleep(ctx, heartbeatInterval)
	}
}

func (k *stableServices) lock(ctx context.Context, service string) error {
	var session struct{ ID string }
	body := map[string]any{"Checks": []string{"serfHealth", service}}
	if err := k.c.Call(ctx, k.c.stableClient(), "PUT", "/v1/session/create", body, &session); err != nil {
		return err
	}
	var locked bool
	if err := k.c.Call(ctx, k.c.stableClient(), "PUT", "/v1/kv/lock/"+service+"?acquire="+session.ID, nil, &locked); err != nil {
		return err
	}
	if !locked {
		return errors.New("the lock of " + service + " is taken")
	}
	k.sessions[service] = session.ID
	return nil
}

// await waits until every running agent returns every service.
func (k *stableServices) await(ctx context.Context) error {
	for _, a := range k.c.Running() {
		for _, name := range queriedNames() {
			if err := fleet.Await(ctx, func(context.Context) error { return checkAnswer(a, name, fleet.Found) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// lostLocks counts the locks that were released or taken by another session.
func (k *stableServices) lostLocks(ctx context.Context) (int, error) {
	n := 0
	for service, session := range k.sessions {
		var entries []struct {
			Session   string
			LockIndex int
		}
		err := fleet.Await(ctx, func(ctx context.Context) error {
			return k.c.Call(ctx, k.c.Agents[0], "GET", "/v1/kv/lock/"+service+"?consistent", nil, &entries)
		})
		if err != nil {
			return n, err
		}
		if len(entries) != 1 || entries[0].Session != session || entries[0].LockIndex != 1 {
			n++
		}
	}
	return n, nil
}

// maxDowntime is how long an agent may be down before the others may declare it dead.
const maxDowntime = time.Second

// restartClient stops the client with a signal that does not make it leave, and starts it again. If the restart exceeds
// maxDowntime, its failed queries are discarded and it is repeated.
func (k *stableServices) restartClient(ctx context.Context, sig syscall.Signal, q *querier) error {
	const tries = 5
	for range tries {
		a, before := k.c.stableClient(), q.droppedCount()
		if err := a.Stop(sig); err != nil {
			return err
		}
		ended := time.Now()
		if err := a.Start(); err != nil {
			return err
		}
		if err := k.c.AwaitUp(ctx, a); err != nil {
			return err
		}
		if time.Since(ended) <= maxDowntime {
			return nil
		}
		if err := k.await(ctx); err != nil {
			return err
		}
		q.truncateDropped(before)
	}
	return fmt.Errorf("this machine is too slow: %s was down for more than %v %d times", k.c.stableClient().Name, maxDowntime, tries)
}
