package main

import (
	"log/slog"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
)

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
		log.Warn("the service manager's watchdog is not served", "error", err)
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
