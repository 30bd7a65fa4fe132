package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// stopTimeout limits the whole shutdown.
	stopTimeout = 10 * time.Second
	// leaveTimeout is the part of stopTimeout that leaving the cluster may take.
	leaveTimeout = 3 * time.Second
)

// daemon is a running agent.
type daemon interface {
	// Reload applies the configuration again, all or nothing, and logs what changed.
	Reload() (string, error)
	// Leave removes the agent from the cluster permanently.
	Leave(ctx context.Context) error
	// LeaveTime returns how much longer than leaveTimeout Leave may take.
	LeaveTime() time.Duration
	// Done is closed when the agent must exit: it was told over HTTP to leave, or it had a fatal error.
	Done() <-chan struct{}
	// Standing returns a one-line status, or an error if the agent is unhealthy.
	Standing() (string, error)
	// Close stops the agent and waits for it. The result includes any fatal error.
	Close() error
}

// supervisor controls a daemon by signals. SIGHUP reloads it, and any other signal stops it. A second stop signal exits
// without waiting.
type supervisor struct {
	daemon  daemon // nil before start
	signals <-chan os.Signal
	pending []os.Signal          // signals received during startup
	leaves  func(os.Signal) bool // reports whether a stop signal also means leaving the cluster
	log     *slog.Logger
	manager *serviceManager
}

// errSecondSignal means that a second stop signal cut the shutdown short.
var errSecondSignal = errors.New("stopped at once, at the second signal")

// start calls begin, which may be slow. Signals that arrive meanwhile are queued for run. If start returns
// errSecondSignal, begin may still be running.
func (s *supervisor) start(begin func() (daemon, error)) error {
	type outcome struct {
		daemon daemon
		err    error
	}
	started := make(chan outcome, 1)
	go func() {
		d, err := begin()
		started <- outcome{d, err}
	}()
	for {
		select {
		case o := <-started:
			s.daemon = o.daemon
			return o.err
		case sig := <-s.signals:
			if sig != syscall.SIGHUP && slices.ContainsFunc(s.pending, func(e os.Signal) bool { return e != syscall.SIGHUP }) {
				return errSecondSignal
			}
			s.pending = append(s.pending, sig)
		}
	}
}

// run handles signals until the daemon has stopped. It also stops the daemon when ctx ends. After an error the daemon
// may still be stopping, and the process must exit.
func (s *supervisor) run(ctx context.Context) error {
	s.manager.ready()
	stop := make(chan struct{}) // ends reportStatus; run does not wait for it, because it may hang
	defer close(stop)
	go s.manager.reportStatus(stop, s.daemon.Standing)
	for {
		var sig os.Signal
		if len(s.pending) > 0 {
			sig, s.pending = s.pending[0], s.pending[1:]
		} else {
			select {
			case <-ctx.Done():
				return s.stop(nil)
			case <-s.daemon.Done():
				return s.stop(nil)
			case sig = <-s.signals:
			}
		}
		if sig != syscall.SIGHUP {
			s.log.Info("stopping; a second signal stops at once", "signal", sig.String())
			return s.stop(sig)
		}
		s.reload()
	}
}

func (s *supervisor) reload() {
	s.manager.reloading()
	defer s.manager.ready()
	_, err := s.daemon.Reload()
	if err == nil {
		return
	}
	for problem := range strings.Lines(err.Error()) {
		s.log.Error("configuration not reloaded", "problem", strings.TrimSpace(problem))
	}
}

// stop closes the daemon. It leaves the cluster first if the signal asks for that.
func (s *supervisor) stop(sig os.Signal) error {
	s.manager.stopping()
	stopped := make(chan error, 1)
	leaves, timeout := sig != nil && s.leaves(sig), stopTimeout
	if leaves {
		timeout += s.daemon.LeaveTime()
	}
	go func() {
		if leaves {
			ctx, cancel := context.WithTimeout(context.Background(), timeout-stopTimeout+leaveTimeout)
			defer cancel()
			if err := s.daemon.Leave(ctx); err != nil {
				s.log.Warn("stopping without leaving the cluster", "error", err)
			}
		}
		stopped <- s.daemon.Close()
	}()
	limit := time.NewTimer(timeout)
	defer limit.Stop()
	for {
		select {
		case err := <-stopped:
			return err
		case <-limit.C:
			return fmt.Errorf("the agent did not stop within %v", timeout)
		case sig := <-s.signals:
			if sig != syscall.SIGHUP {
				return errSecondSignal
			}
		}
	}
}
