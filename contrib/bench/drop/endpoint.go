//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// endpoint is the process behind an instance. It answers HTTP requests.
type endpoint struct {
	address string         // host:port
	pidFile string         // empty for none
	process *fleet.Process // nil while it is not running
	since   time.Time      // when it last began to listen
}

// toggleErrors makes an endpoint answer with 503, or with 200 again.
const toggleErrors = syscall.SIGUSR1

// listen is the main function of an endpoint's process.
func listen(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}

	var failing atomic.Bool
	toggles := make(chan os.Signal, 1)
	signal.Notify(toggles, toggleErrors)
	go func() {
		for range toggles {
			failing.Store(!failing.Load())
		}
	}()

	fmt.Println("ready")
	return http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if failing.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
}

// serve answers every HTTP request with 200, and keeps idle connections open.
func serve(l net.Listener) error {
	return http.Serve(l, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
}

// start starts the process and returns once it listens.
func (e *endpoint) start() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self, "-endpoint", e.address)
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1")
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if e.process, err = fleet.StartProcess(cmd, ""); err != nil {
		return err
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return fmt.Errorf("endpoint %s does not listen: %w", e.address, err)
	}
	e.since = time.Now()
	if e.pidFile == "" {
		return nil
	}

	// Rename the file into place, so that an agent never reads a partial pid.
	next := filepath.Join(filepath.Dir(e.pidFile), "next.pid")
	if err := os.WriteFile(next, []byte(strconv.Itoa(e.process.PID())), 0o600); err != nil {
		return err
	}
	return os.Rename(next, e.pidFile)
}

// kill kills the process, if it is running, and returns the time just before.
func (e *endpoint) kill() (time.Time, error) {
	at := time.Now()
	err := e.process.Stop(syscall.SIGKILL)
	e.process = nil
	return at, err
}

// awaitUptime waits until the process has run long enough for an agent to watch it.
func (e *endpoint) awaitUptime(ctx context.Context, age time.Duration) {
	_ = wait.Sleep(ctx, time.Until(e.since.Add(age)))
}
