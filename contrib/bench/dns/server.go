//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"muster/contrib/bench/names"
	"muster/contrib/cluster/fleet"
)

// server is a DNS server under test. It runs in its own process group on the servers' core.
type server struct {
	name   string
	port   int    // DNS, on 127.0.0.1
	dot    int    // DNS over TLS; 0: it has none
	doh    int    // DNS over HTTPS
	domain string // a zone that it answers for; empty: names.Domain
	http   int    // muster's API; 0: it has none
	*fleet.Process
}

// startAll starts every server with a set's names. After an error it still returns the servers that have started.
func startAll(ctx context.Context, o options, set names.Set) ([]*server, error) {
	var all []*server
	for _, start := range []func(options, string, names.Set) (*server, error){startUpstream, startEcho, startMuster, startKnot, startNSD, startUnbound} {
		dir, err := os.MkdirTemp(o.dir, "server-")
		if err != nil {
			return all, err
		}
		s, err := start(o, dir, set)
		if err != nil {
			return all, err
		}
		all = append(all, s)
		o.upstream = all[0]
	}
	for _, s := range all {
		if err := s.awaitReady(ctx); err != nil {
			return all, err
		}
	}
	for _, s := range all {
		if s.http == 0 {
			continue
		}
		if err := fill(ctx, o, s, set); err != nil {
			return all, err
		}
	}
	return all, nil
}

// portFor returns the port of one of dnsperf's modes.
func (s *server) portFor(mode string) int {
	switch mode {
	case "dot":
		return s.dot
	case "doh":
		return s.doh
	}
	return s.port
}

func startEcho(o options, dir string, _ names.Set) (*server, error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	dot, err := freePort()
	if err != nil {
		return nil, err
	}
	return launch(o, dir, &server{name: "echo", port: port, dot: dot}, nil, o.echo, strconv.Itoa(port), strconv.Itoa(dot), o.cert(), o.key())
}

// startMuster starts a server with one worker and, as in production, its state on disk. The server picks its own ports
// and logs them, so that registrations cannot reach another process.
func startMuster(o options, dir string, _ names.Set) (*server, error) {
	s := &server{name: "muster"}
	conf, err := write(dir, "muster.json", []string{fmt.Sprintf(`{"enable_debug": true, "recursors": [%q], "ports": {"dns_tls": 0, "dns_https": 0}, "tls": {"dns": {"cert_file": %q, "key_file": %q}}}`, o.upstream.addr(), o.cert(), o.key())})
	if err != nil {
		return nil, err
	}
	_, err = launch(o, dir, s, []string{"GOMAXPROCS=1"}, o.muster, "agent", "-server", "-bootstrap-expect", "1",
		"-node", "bench", "-bind", "127.0.0.1", "-data-dir", filepath.Join(dir, "data"), "-log-level", "info",
		"-config-file", conf, "-dns-port", "0", "-http-port", "0", "-server-port", "0")
	if err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(time.Minute); s.port == 0 || s.http == 0; {
		select {
		case <-s.Exited():
			return nil, fmt.Errorf("muster ended: %s", s.Log())
		case <-time.After(100 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			s.stop()
			return nil, fmt.Errorf("muster has not logged its ports: %s", s.Log())
		}
		s.port, s.http = listening(s.Log(), "dns"), listening(s.Log(), "http")
		s.dot, s.doh = listening(s.Log(), "dns-tls"), listening(s.Log(), "dns-https")
	}
	return s, nil
}

var listens = regexp.MustCompile(`(?m)listening protocol=(\S+) address=127\.0\.0\.1:(\d+)$`)

// listening returns the port of a protocol from muster's log, or 0 if it is not logged yet.
func listening(log, protocol string) int {
	whole := log[:strings.LastIndexByte(log, '\n')+1]
	for _, m := range listens.FindAllStringSubmatch(whole, -1) {
		if m[1] == protocol {
			port, _ := strconv.Atoi(m[2])
			return port
		}
	}
	return 0
}

func startKnot(o options, dir string, set names.Set) (*server, error) {
	return launchKnot(o, dir, &server{name: "knot", domain: names.Domain}, zoneFile(set))
}

// startUpstream starts the server that forwarded queries go to. It runs beside the load, and is not measured.
func startUpstream(o options, dir string, _ names.Set) (*server, error) {
	_, cpus := cpuModel()
	o.core = ownCPUs(cpus)
	return launchKnot(o, dir, &server{name: "upstream", domain: outsideDomain}, outsideZone())
}

func launchKnot(o options, dir string, s *server, records []string) (*server, error) {
	conf, port, err := configure(dir, records, func(dir, zone string, port int) []string { return knotConf(dir, s.domain, zone, port) })
	if err != nil {
		return nil, err
	}
	s.port = port
	return launch(o, dir, s, nil, "knotd", "-c", conf)
}

func startUnbound(o options, dir string, _ names.Set) (*server, error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	conf, err := write(dir, "server.conf", unboundConf(dir, port, o.upstream))
	if err != nil {
		return nil, err
	}
	return launch(o, dir, &server{name: "unbound", domain: outsideDomain, port: port}, nil, "unbound", "-d", "-c", conf)
}

func startNSD(o options, dir string, set names.Set) (*server, error) {
	dot, err := freePort()
	if err != nil {
		return nil, err
	}
	conf, port, err := configure(dir, zoneFile(set), func(dir, zone string, port int) []string { return nsdConf(o, dir, zone, port, dot) })
	if err != nil {
		return nil, err
	}
	return launch(o, dir, &server{name: "nsd", port: port, dot: dot}, nil, "nsd", "-d", "-c", conf)
}

// configure writes the zone and the configuration of a zone server.
func configure(dir string, records []string, conf func(dir, zone string, port int) []string) (path string, port int, err error) {
	if port, err = freePort(); err != nil {
		return "", 0, err
	}
	zone, err := write(dir, "zone", records)
	if err != nil {
		return "", 0, err
	}
	path, err = write(dir, "server.conf", conf(dir, zone, port))
	return path, port, err
}

// launch starts a program on the servers' core. It dies with this program.
func launch(o options, dir string, s *server, env []string, program string, args ...string) (_ *server, err error) {
	cmd := exec.Command("taskset", append([]string{"-c", o.core, program}, args...)...)
	cmd.Env = append(os.Environ(), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} // lets NSD end its children
	if s.Process, err = fleet.StartProcess(cmd, filepath.Join(dir, "log")); err != nil {
		return nil, fmt.Errorf("%s: %w", s.name, err)
	}
	return s, nil
}

func (s *server) addr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(s.port)) }

// awaitReady returns once the server answers.
func (s *server) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		if got, err := queryUDP(s.addr(), cmp.Or(s.domain, names.Domain), "SOA"); err == nil && (s.name == "echo" || got.rcode == "NOERROR") {
			return nil
		}
		select {
		case <-s.Exited():
			return fmt.Errorf("%s ended: %s", s.name, s.Log())
		case <-ctx.Done():
			return fmt.Errorf("%s does not answer: %w", s.name, ctx.Err())
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// stop terminates the server's process group and waits for its leader.
func (s *server) stop() {
	_ = syscall.Kill(-s.PID(), syscall.SIGTERM) // the group may have exited
	_ = s.Wait("SIGTERM")                       // the measurements are over, so a server that must be killed does no harm
}

// fill registers a set over the server's HTTP API.
func fill(ctx context.Context, o options, s *server, set names.Set) error {
	cmd := exec.CommandContext(ctx, o.load, append([]string{"register"}, setFlags(s, set)...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("register %d instances: %w: %s", set.Len(), err, out)
	}
	return nil
}

func setFlags(s *server, set names.Set) []string {
	return []string{
		"-http", net.JoinHostPort("127.0.0.1", strconv.Itoa(s.http)),
		"-services", strconv.Itoa(set.Services), "-each", strconv.Itoa(set.Each), "-nodes", strconv.Itoa(set.Nodes),
	}
}

// freePort returns a port that is free for UDP and TCP. If another process takes it first, the server fails to start.
// Such a port never receives registrations.
func freePort() (int, error) {
	for range 100 {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return 0, err
		}
		port := tcp.Addr().(*net.TCPAddr).Port
		udp, err := net.ListenPacket("udp", tcp.Addr().String())
		if err != nil {
			tcp.Close() // taken by UDP; try the next
			continue
		}
		return port, errors.Join(udp.Close(), tcp.Close())
	}
	return 0, errors.New("found no port that is free by both UDP and TCP")
}
