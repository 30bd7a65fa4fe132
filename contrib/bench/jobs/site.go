//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// site is a cluster of one server and one client, with the commands of the same program. Requests and commands go to
// the client.
type site struct {
	cluster  *fleet.Cluster
	client   *fleet.Agent
	program  string
	dir      string
	commands time.Duration // the CPU time of all commands so far
}

// newSite returns a site whose agents do not run yet.
func newSite(program, parent, net string) (*site, error) {
	dir, err := os.MkdirTemp(parent, "site")
	if err != nil {
		return nil, err
	}

	cluster := fleet.New(fleet.Options{Muster: program, Dir: dir, Net: net, Servers: 1, Clients: 1})
	for _, a := range cluster.Agents {
		a.Settings["disable_update_check"] = true // Consul would ask its maker
		a.Settings["retry_interval"] = "1s"
		a.Settings["enable_debug"] = true // for profiles
	}
	return &site{cluster: cluster, client: cluster.Last(), program: program, dir: dir}, nil
}

func (s *site) close() error { return errors.Join(s.cluster.KillAll(), os.RemoveAll(s.dir)) }

func (s *site) call(ctx context.Context, method, path string, body, into any) error {
	return s.cluster.Call(ctx, s.client, method, path, body, into)
}

// command runs a command of the program, and counts its CPU time.
func (s *site) command(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, s.program, args...)
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+s.client.HTTP(), "MUSTER_HTTP_ADDR="+s.client.HTTP())
	output, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%v: %w: %.500s", args, err, output)
	}

	s.commands += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return nil
}

// save writes a value as JSON on one line, and returns the file's path.
func (s *site) save(value any) (string, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return "", err
	}
	path := filepath.Join(s.dir, "input.json")
	return path, os.WriteFile(path, text, 0o600)
}

// transact sends operations in transactions of the size that every Consul accepts.
func (s *site) transact(ctx context.Context, ops []object) error {
	for batch := range slices.Chunk(ops, 64) {
		if err := s.call(ctx, "PUT", "/v1/txn", batch, nil); err != nil {
			return err
		}
	}
	return nil
}

// settle lets the agents finish the work of a preparation, such as saving a catalog or collecting garbage.
func (s *site) settle(ctx context.Context) error {
	if !s.client.Running() {
		return nil
	}
	return wait.Sleep(ctx, 3*time.Second)
}

// cpuTime returns what the agents, their scripts and the commands have used.
func (s *site) cpuTime() (time.Duration, error) {
	sum := s.commands
	for _, a := range s.cluster.Running() {
		used, err := fleet.CPUTime(a.PID())
		if err != nil {
			return 0, err
		}
		scripts, err := childrenTime(a.PID())
		if err != nil {
			return 0, err
		}
		sum += used + scripts
	}
	return sum, nil
}

// childrenTime returns the CPU time of the children of a process that have ended. See cutime and cstime in proc(5).
func childrenTime(pid int) (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}

	afterName := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	var user, system time.Duration
	_, err = fmt.Sscan(afterName[13]+" "+afterName[14], &user, &system)
	return (user + system) * 10 * time.Millisecond, err
}
