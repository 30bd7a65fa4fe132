//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

const haproxyName = "HAProxy"

// haproxyConfig leaves the check its defaults: a probe every 2 s, out after three failures, back after two successes.
const haproxyConfig = `global
  maxconn 500
  stats socket ipv4@%s
listen web
  bind %s
  mode http
  balance roundrobin
  timeout connect 5s
  timeout client 50s
  timeout server 50s
  option httpchk GET /health
`

// haproxy is the [router] of an episode whose instances are behind an HAProxy of their own, without DNS.
type haproxy struct{ episode *episode }

func (h haproxy) frontend() string { return fmt.Sprintf("%s.1:%d", h.episode.net, h.episode.port) }
func (h haproxy) stats() string    { return fmt.Sprintf("%s.2:%d", h.episode.net, h.episode.port) }
func (h haproxy) url() string      { return "http://" + h.frontend() + "/" }

func (h haproxy) start(context.Context) error {
	e := h.episode
	config := fmt.Appendf(nil, haproxyConfig, h.stats(), h.frontend())
	for i := range e.instances {
		config = fmt.Appendf(config, "  server s%d %s check\n", i, e.address(i))
	}

	file := filepath.Join(e.dir, "haproxy.cfg")
	if err := os.WriteFile(file, config, 0o600); err != nil {
		return err
	}

	p, err := fleet.StartProcess(exec.Command("haproxy", "-db", "-f", file), filepath.Join(e.dir, "haproxy.log"))
	if err != nil {
		return err
	}
	e.atEnd(func() error { return p.Stop(syscall.SIGKILL) })
	return nil
}

func (h haproxy) listed() (set, error) {
	conn, err := net.Dial("tcp", h.stats())
	if err != nil {
		return 0, err
	}
	defer conn.Close()

	if err := conn.SetDeadline(time.Now().Add(awaitTimeout)); err != nil {
		return 0, err
	}
	if _, err := io.WriteString(conn, "show servers state\n"); err != nil {
		return 0, err
	}

	reply, err := io.ReadAll(conn)
	if err != nil {
		return 0, err
	}
	return runningServers(string(reply))
}

// passing polls. It misses no change, because each takes at least two probes.
func (h haproxy) passing(ctx context.Context) (set, error) {
	if err := wait.Sleep(ctx, samplePause); err != nil {
		return 0, err
	}
	return h.listed()
}

// runningServers parses a reply to "show servers state": a version, a header, and a line for each server.
func runningServers(reply string) (set, error) {
	const stateField = 5
	const stateRunning = "2"

	lines := strings.Split(strings.TrimSpace(reply), "\n")
	if len(lines) < 3 || lines[0] != "1" {
		return 0, fmt.Errorf("HAProxy lists no servers: %q", reply)
	}

	var running set
	for i, line := range lines[2:] {
		fields := strings.Fields(line)
		if len(fields) <= stateField {
			return 0, fmt.Errorf("HAProxy lists a server without a state: %q", line)
		}
		if fields[stateField] == stateRunning {
			running |= 1 << i
		}
	}
	return running, nil
}
