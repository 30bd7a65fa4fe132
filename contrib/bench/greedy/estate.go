//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// estate is a cluster with its ordinary users. Each client has a session, and one has the service canary.
type estate struct {
	*fleet.Cluster
	memory   int
	cores    float64
	leader   *fleet.Agent // at the start
	sessions []string
	groups   []string // of the CPU limits

	processes sync.Mutex // held while the servers' processes are used or changed

	mu      sync.Mutex
	replies map[string]int // what the greedy program got
}

func (e *estate) owner() *fleet.Agent { return e.Clients()[2] }

func (e *estate) start(ctx context.Context) (err error) {
	for _, a := range e.Agents {
		a.Settings["disable_update_check"] = true // Consul would ask its maker
	}
	if err := e.Start(ctx); err != nil {
		return err
	}
	if e.leader, err = e.Leader(ctx); err != nil {
		return err
	}
	canary := json.RawMessage(`{"Name": "canary", "Check": {"TTL": "1h", "Status": "passing"}}`)
	if err := e.Call(ctx, e.owner(), "PUT", "/v1/agent/service/register", canary, nil); err != nil {
		return err
	}
	for _, a := range e.Clients() {
		var session struct{ ID string }
		if err := fleet.Await(ctx, func(ctx context.Context) error {
			return e.Call(ctx, a, "PUT", "/v1/session/create", map[string]string{"TTL": "15s"}, &session)
		}); err != nil {
			return err
		}
		e.sessions = append(e.sessions, session.ID)
	}
	return nil
}

func (e *estate) count(reply string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.replies[reply]++
}

// got describes the replies to the greedy program.
func (e *estate) got() string {
	var parts []string
	for _, reply := range slices.Sorted(maps.Keys(e.replies)) {
		parts = append(parts, fmt.Sprintf("%d × %s", e.replies[reply], reply))
	}
	return cmp.Or(strings.Join(parts, ", "), "-")
}

// seen is what the ordinary users have seen. The times are the longest ones.
type seen struct {
	failure, recovery, answer   time.Duration
	elections, lost, peak, dead int
}

func (s seen) String() string {
	return fmt.Sprintf("%.2f s | %.2f s | %.2f s | %d | %d | %d MiB | %d", s.failure.Seconds(), s.recovery.Seconds(), s.answer.Seconds(), s.elections, s.lost, s.peak/mib, s.dead)
}

// watch plays the ordinary users until during ends.
func (e *estate) watch(ctx, during context.Context) (s seen) {
	term := e.term(ctx)
	var users sync.WaitGroup
	for i, a := range e.Clients() {
		users.Go(func() {
			for ok := true; ok; ok = wait.Sleep(during, 5*time.Second) == nil {
				_ = e.Call(during, a, "PUT", "/v1/session/renew/"+e.sessions[i], nil, nil) // a lost session is counted below
			}
		})
	}
	users.Go(func() {
		for wait.Sleep(during, 50*time.Millisecond) == nil {
			began := time.Now()
			_, _ = fleet.Query(e.leader.DNS(), "consul.service.consul", 2*time.Second) // only its time counts
			s.answer = max(s.answer, time.Since(began))
		}
	})
	users.Go(func() { s.peak, s.dead = e.guardMemory(during) })
	for wait.Sleep(during, 500*time.Millisecond) == nil {
		s.failure = max(s.failure, e.change(ctx, "fail", fleet.NoName))
		s.recovery = max(s.recovery, e.change(ctx, "pass", fleet.Found))
	}
	users.Wait()
	s.elections = max(e.term(ctx)-term, 0)
	for _, id := range e.sessions {
		var found []struct{ ID string }
		if e.Call(ctx, e.owner(), "GET", "/v1/session/info/"+id, nil, &found) != nil || len(found) == 0 {
			s.lost++
		}
	}
	return s
}

// change sets the canary's check, and returns how long another client takes to show that, up to 15 s.
func (e *estate) change(ctx context.Context, verb string, want fleet.Answer) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	began := time.Now()
	_ = e.Call(ctx, e.owner(), "PUT", "/v1/agent/check/"+verb+"/service:canary", nil, nil) // a failure shows as time
	for ok := true; ok; ok = wait.Sleep(ctx, 5*time.Millisecond) == nil {
		if got, _ := fleet.Query(e.Clients()[1].DNS(), "canary.service.consul", time.Second); got == want {
			break
		}
	}
	return time.Since(began)
}

// term returns the highest raft term of the servers that answer.
func (e *estate) term(ctx context.Context) (highest int) {
	for _, a := range e.Servers() {
		var self struct {
			Stats struct{ Raft struct{ Term string } }
		}
		if e.Call(ctx, a, "GET", "/v1/agent/self", nil, &self) == nil {
			term, _ := strconv.Atoi(self.Stats.Raft.Term)
			highest = max(highest, term)
		}
	}
	return highest
}

var anonymousMemory = regexp.MustCompile(`RssAnon:\s+(\d+) kB`)

// guardMemory kills the servers that exceed their memory, as the kernel would, until ctx ends.
func (e *estate) guardMemory(ctx context.Context) (peak, dead int) {
	for wait.Sleep(ctx, 50*time.Millisecond) == nil {
		e.processes.Lock()
		for _, a := range e.Servers() {
			if !a.Running() {
				continue
			}
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.PID()))
			used := 0
			if m := anonymousMemory.FindSubmatch(status); m != nil {
				used, _ = strconv.Atoi(string(m[1]))
			}
			if peak = max(peak, used<<10); used == 0 || used<<10 > e.memory {
				dead++
				_ = a.Stop(syscall.SIGKILL) // it may have exited by itself
			}
		}
		e.processes.Unlock()
	}
	return peak, dead
}

// confine limits the CPU of each server with a control group of version 1 or 2.
func (e *estate) confine() (err error) {
	if e.cores == 0 {
		return nil
	}
	const period = 20_000
	root, settings := "/sys/fs/cgroup", [][2]string{{"cpu.max", fmt.Sprint(int(e.cores*period), period)}}
	if _, err := os.Stat(root + "/cpu/cpu.cfs_quota_us"); err == nil {
		root, settings = root+"/cpu", [][2]string{{"cpu.cfs_period_us", fmt.Sprint(period)}, {"cpu.cfs_quota_us", fmt.Sprint(int(e.cores * period))}}
	}
	for _, a := range e.Servers() {
		group := fmt.Sprintf("%s/muster-greedy-%d", root, a.PID())
		if err := os.Mkdir(group, 0o755); err != nil {
			return err
		}
		e.groups = append(e.groups, group)
		for _, s := range append(settings, [2]string{"cgroup.procs", strconv.Itoa(a.PID())}) {
			err = errors.Join(err, os.WriteFile(group+"/"+s[0], []byte(s[1]), 0o644))
		}
	}
	return err
}

func (e *estate) unconfine() (err error) {
	for _, group := range e.groups {
		err = errors.Join(err, os.Remove(group))
	}
	return err
}
