package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"syscall"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"

	"muster/cmd/internal/agent"
)

const (
	// stopTimeout limits the whole shutdown.
	stopTimeout = 10 * time.Second
	// leaveTimeout is the part of stopTimeout that leaving the cluster may take.
	leaveTimeout = 3 * time.Second
)

// daemon is a running agent.
type daemon interface {
	// Reload applies the configuration again, all or nothing, and logs what changed or why nothing did.
	Reload() (string, error)
	// Leave removes the agent from the cluster permanently.
	Leave(ctx context.Context) error
	// LeaveTime returns how much longer than leaveTimeout Leave may take.
	LeaveTime() time.Duration
	// Done is closed when the agent must exit: it was told over HTTP to leave, or it had a fatal error.
	Done() <-chan struct{}
	// StatusLine returns a one-line status, or an error if the agent is unhealthy.
	StatusLine() (string, error)
	// Close stops the agent and waits for it. The result includes any fatal error.
	Close() error
}

// supervisor controls a daemon by signals. SIGHUP reloads it, and any other signal stops it. A second stop signal exits
// without waiting.
type supervisor struct {
	daemon  daemon // nil before start
	signals <-chan os.Signal
	moves   <-chan agent.Move    // see [agent.Agent.Moves]
	pending []os.Signal          // signals received during startup
	leaves  func(os.Signal) bool // reports whether a stop signal also means leaving the cluster
	log     *slog.Logger
	manager *serviceManager
}

// errSecondSignal means that a second stop signal cut the shutdown short.
var errSecondSignal = errors.New("stopped immediately by a second signal")

// moveError means that the daemon must start again with another configuration. It still runs, and the service manager
// has heard of no stop.
type moveError struct{ agent.Move }

// Error implements error.
func (*moveError) Error() string { return "the agent must move to another address" }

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
// may still be stopping, and the process must exit, unless it is a moveError.
func (s *supervisor) run(ctx context.Context) error {
	s.manager.ready()
	stop := make(chan struct{}) // ends reportStatus; run does not wait for it, because it may hang
	defer close(stop)
	go s.manager.reportStatus(stop, s.daemon.StatusLine)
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
			case next := <-s.moves:
				return &moveError{next}
			case sig = <-s.signals:
			}
		}
		if sig != syscall.SIGHUP {
			s.log.Info("stopping; a second signal stops immediately", "signal", sig.String())
			return s.stop(sig)
		}
		s.reload()
	}
}

func (s *supervisor) reload() {
	s.manager.reloading()
	defer s.manager.ready()
	_, _ = s.daemon.Reload() // it logs the result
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

// statusInterval is how often the agent's status is polled for systemd. A watchdog can shorten it.
const statusInterval = 10 * time.Second

// serviceManager reports the agent's state to systemd; see sd_notify(3). It does nothing if systemd did not start the
// process.
type serviceManager struct {
	send     func(state string) (sent bool, err error)
	interval time.Duration // between status polls
	watchdog bool          // systemd kills an agent that stops sending keep-alives
	log      *slog.Logger
}

// newServiceManager reads systemd's settings from the environment.
func newServiceManager(log *slog.Logger) *serviceManager {
	m := &serviceManager{interval: statusInterval, log: log, send: func(state string) (bool, error) { return systemd.SdNotify(false, state) }}
	limit, err := systemd.SdWatchdogEnabled(false)
	if err != nil {
		log.Warn("cannot read systemd's watchdog settings: no keep-alives are sent", "error", err)
	}
	if limit > 0 {
		m.watchdog, m.interval = true, min(limit/3, statusInterval)
	}
	return m
}

// notify sends assignments, one per line, and reports whether there is a service manager. A failure is only logged.
func (m *serviceManager) notify(state string) (present bool) {
	sent, err := m.send(state)
	if err != nil {
		m.log.Warn("cannot notify the service manager", "error", err)
	}
	return sent || err != nil
}

func (m *serviceManager) ready()    { m.notify(systemd.SdNotifyReady) }
func (m *serviceManager) stopping() { m.notify(systemd.SdNotifyStopping + "\nSTATUS=stopping") }
func (m *serviceManager) reloading() {
	m.notify(systemd.SdNotifyReloading + "\n" + systemd.SdNotifyMonotonicUsec())
}

// reportStatus sends the agent's status line and the watchdog's keep-alives until stop is closed. It returns early if
// there is no service manager.
//
// Each keep-alive needs a successful call of status. So systemd restarts an agent for which status hangs or fails.
func (m *serviceManager) reportStatus(stop <-chan struct{}, status func() (string, error)) {
	tick := time.NewTicker(m.interval)
	defer tick.Stop()
	for lastLine := ""; ; {
		line, err := status()
		state := ""
		switch {
		case err != nil:
			m.log.Error("the agent is unhealthy", "error", err)
		case line != lastLine:
			state = "STATUS=" + line
		}
		if err == nil && m.watchdog {
			state = systemd.SdNotifyWatchdog + "\n" + state
		}
		if state != "" {
			if !m.notify(state) {
				return
			}
			lastLine = line
		}
		select {
		case <-stop:
			return
		case <-tick.C:
		}
	}
}
