//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"muster/catalog/pkg/wait"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// endpoint is the process behind an instance. It answers HTTP requests.
type endpoint struct {
	address string // host:port
	pidFile string
	cmd     *exec.Cmd // nil while it is not running
	since   time.Time // when it last began to listen
}

// listen is the main function of an endpoint's process.
func listen(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	fmt.Println("ready")
	return serve(l)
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
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	e.cmd = cmd
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return fmt.Errorf("endpoint %s does not listen: %w", e.address, err)
	}
	e.since = time.Now()
	// Rename the file into place, so that an agent never reads a partial pid.
	next := filepath.Join(filepath.Dir(e.pidFile), "next.pid")
	if err := os.WriteFile(next, []byte(strconv.Itoa(cmd.Process.Pid)), 0o600); err != nil {
		return err
	}
	return os.Rename(next, e.pidFile)
}

// kill kills the process, if it is running, and returns the time just before.
func (e *endpoint) kill() (time.Time, error) {
	at := time.Now()
	if e.cmd == nil {
		return at, nil
	}
	err := e.cmd.Process.Kill()
	if err == nil {
		_ = e.cmd.Wait() // the exit status of a killed process is irrelevant
	}
	e.cmd = nil
	return at, err
}

// awaitUptime waits until the process has run long enough for an agent to watch it.
func (e *endpoint) awaitUptime(ctx context.Context, age time.Duration) {
	_ = wait.Sleep(ctx, time.Until(e.since.Add(age)))
}
