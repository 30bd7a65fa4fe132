//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

const (
	// port is the port of every endpoint. firstIP is the last octet of the first endpoint's address.
	port    = 9000
	firstIP = 101
	// minUptime is how long an endpoint runs before it is killed again. Agents read pid files every second, and back
	// off from targets that close within three seconds.
	minUptime = 3500 * time.Millisecond
	// awaitTimeout limits each wait for an instance to appear or disappear.
	awaitTimeout = 20 * time.Second
	// maxJitter limits a random pause, so that deaths and starts fall anywhere between two polls of the sockets.
	maxJitter = 200 * time.Millisecond
	// minAbsence is how long a removed instance must stay out of DNS.
	minAbsence = 30 * time.Millisecond
)

// bench measures on a running cluster.
type bench struct {
	*fleet.Cluster
	rng   *rand.Rand
	net   string
	dir   string // for pid files
	every time.Duration
}

// service is the service under test, with one kind of check.
type service struct {
	*bench
	kind         string
	endpoints    []*endpoint
	observations []*observation // by agent
	done         chan struct{}
	watching     sync.WaitGroup
}

// checks are the probes under test, by kind. Event-driven kinds have a long interval, so that it barely affects the
// results. The agents watch the listening sockets for all kinds.
var checks = map[string]map[string]any{
	"plain":    {"interval": "10s"}, // by HTTP
	"interval": {"interval": "100ms"},
	"hold":     {"interval": "2s", "hold": true},
	"pid":      {"interval": "2s"}, // and the pid file
}

// open starts the endpoints and registers them round-robin with the agents. It returns once every agent shows all of
// them.
func (b *bench) open(ctx context.Context, kind string) (*service, error) {
	s := &service{bench: b, kind: kind, done: make(chan struct{})}
	if err := s.watch(); err != nil {
		return s, err
	}
	for i := range instances {
		ip := fmt.Sprintf("%s.%d", b.net, firstIP+i)
		e := &endpoint{address: fmt.Sprintf("%s:%d", ip, port), pidFile: filepath.Join(b.dir, fmt.Sprintf("%s-%d.pid", kind, i))}
		s.endpoints = append(s.endpoints, e)
		if err := e.start(); err != nil {
			return s, err
		}
		check := map[string]any{"CheckID": s.id(i), "tcp": e.address}
		for k, v := range checks[kind] {
			check[k] = v
		}
		switch kind {
		case "plain":
			delete(check, "tcp")
			check["http"] = "http://" + e.address + "/health"
		case "pid":
			check["pid_file"] = e.pidFile
		}
		def := map[string]any{"id": s.id(i), "name": s.name(), "address": ip, "port": port, "check": check}
		if err := b.Call(ctx, s.prober(i), "PUT", "/v1/agent/service/register", def, nil); err != nil {
			return s, err
		}
	}
	for i := range instances {
		if _, err := s.await(ctx, i, true); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (s *service) name() string              { return "drop-" + s.kind }
func (s *service) id(i int) string           { return fmt.Sprintf("drop-%s-%d", s.kind, i) }
func (s *service) prober(i int) *fleet.Agent { return s.Agents[i%len(s.Agents)] }

// watch starts polling every agent for the service.
func (s *service) watch() error {
	for _, a := range s.Agents {
		query, err := packQuery(s.name() + ".service.consul")
		if err != nil {
			return err
		}
		conn, err := net.Dial("udp", a.DNS())
		if err != nil {
			return err
		}
		w := &watcher{conn: conn, query: query, base: firstIP, observation: &observation{}}
		s.observations = append(s.observations, w.observation)
		s.watching.Go(func() {
			defer conn.Close()
			w.watch(s.every, s.done)
		})
	}
	return nil
}

// close kills the endpoints and deregisters the service.
func (s *service) close(ctx context.Context) error {
	var errs []error
	for i, e := range s.endpoints {
		_, err := e.kill()
		errs = append(errs, err)
		errs = append(errs, s.Call(ctx, s.prober(i), "PUT", "/v1/agent/service/deregister/"+s.id(i), nil, nil))
	}
	close(s.done)
	s.watching.Wait()
	for i, v := range s.observations {
		if v.lost > 0 {
			errs = append(errs, fmt.Errorf("%s lost %d of %d answers, first: %w", s.Agents[i].Name, v.lost, v.asked, v.first))
		}
	}
	return errors.Join(errs...)
}

// await waits until all agents show an instance, or none does. It returns when the last agent changed.
func (s *service) await(ctx context.Context, i int, shown bool) (last time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	for a, v := range s.observations {
		for {
			is, since := v.state(i)
			if is == shown && (!shown || !since.IsZero()) {
				if since.After(last) {
					last = since
				}
				break
			}
			if wait.Sleep(ctx, time.Millisecond) != nil {
				return last, fmt.Errorf("%s did not change %s to shown=%t within %v", s.Agents[a].Name, s.id(i), shown, awaitTimeout)
			}
		}
	}
	return last, nil
}

// drop is the measurement of one endpoint's death.
type drop struct {
	death, seen time.Duration // from the death, and from its detection, until no agent showed the instance
	notice      time.Duration // from the death to its detection
	returned    time.Duration // from when it listened again until every agent showed it
	back        bool          // an agent showed the dead instance again
}

// kill kills an endpoint, and waits until no agent shows it.
func (s *service) kill(ctx context.Context, i int) (died, gone time.Time, err error) {
	e := s.endpoints[i]
	if _, err := s.await(ctx, i, true); err != nil {
		return died, gone, err
	}
	e.awaitUptime(ctx, minUptime)
	_ = wait.Sleep(ctx, time.Duration(s.rng.Int64N(int64(maxJitter))))
	if died, err = e.kill(); err != nil {
		return died, gone, err
	}
	gone, err = s.await(ctx, i, false)
	return died, gone, err
}

// drop kills an endpoint, waits until no agent shows it, and restarts it.
func (s *service) drop(ctx context.Context, i int) (drop, error) {
	e := s.endpoints[i]
	died, gone, err := s.kill(ctx, i)
	if err != nil {
		return drop{}, err
	}
	_ = wait.Sleep(ctx, minAbsence)
	seen, err := s.detectedAt(ctx, i, died)
	if err != nil {
		return drop{}, err
	}
	d := drop{death: gone.Sub(died), seen: gone.Sub(seen), notice: seen.Sub(died)}
	for _, v := range s.observations {
		is, since := v.state(i)
		d.back = d.back || is || since.After(gone)
	}
	_ = wait.Sleep(ctx, time.Duration(s.rng.Int64N(int64(maxJitter))))
	if err := e.start(); err != nil {
		return d, err
	}
	shown, err := s.await(ctx, i, true)
	d.returned = shown.Sub(e.since)
	return d, err
}

// detectedAt returns when the probing agent detected a death. All processes share this machine's clock.
func (s *service) detectedAt(ctx context.Context, i int, died time.Time) (time.Time, error) {
	var history []struct {
		At time.Time
		To string
	}
	if err := s.Call(ctx, s.prober(i), "GET", "/v1/agent/check/"+s.id(i)+"/history", nil, &history); err != nil {
		return time.Time{}, err
	}
	if len(history) > 0 {
		if last := history[len(history)-1]; last.To == "critical" && last.At.After(died) {
			return last.At, nil
		}
	}
	return time.Time{}, fmt.Errorf("%s has no history entry for the death of %s", s.prober(i).Name, s.id(i))
}
