package hostdns

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
)

// reloadMethod says how to make a resolver read its files again.
type reloadMethod struct {
	command string   // with systemd
	program string   // process name
	pids    []string // pid files; set only if SIGHUP reloads the program
	byHand  string   // instruction for the user if both fail
}

func reloadMethodFor(k Kind) reloadMethod {
	switch k {
	case Resolved:
		return reloadMethod{command: "systemctl reload-or-restart systemd-resolved", program: "systemd-resolve", byHand: "restart systemd-resolved"}
	case NetworkManager:
		return reloadMethod{
			command: "systemctl reload NetworkManager", program: "NetworkManager",
			pids: []string{"/run/NetworkManager/NetworkManager.pid", "/run/NetworkManager.pid"}, byHand: "run nmcli general reload",
		}
	case Dnsmasq: // SIGHUP does not make it read its configuration
		return reloadMethod{command: "systemctl restart dnsmasq", program: "dnsmasq", byHand: "restart dnsmasq"}
	case Unbound:
		return reloadMethod{command: "systemctl reload-or-restart unbound", program: "unbound", pids: unboundPIDs(), byHand: "send unbound a SIGHUP"}
	}
	return reloadMethod{}
}

// Reload makes a resolver on this machine read its files again, and returns what it did. An error says what to do by
// hand.
func Reload(ctx context.Context, h *Host, k Kind, run Runner) (did string, err error) {
	method := reloadMethodFor(k)
	if method.command == "" {
		return "", fmt.Errorf("there is nothing to reload for %s", k.Title())
	}
	if !h.Live() {
		return "", errors.New("the host does not run")
	}
	if h.exists("/run/systemd/system") {
		args := strings.Fields(method.command)
		_, code, err := run(ctx, "systemctl", "is-active", "--quiet", args[len(args)-1])
		switch {
		case err != nil:
			return "", fmt.Errorf("%w: %s", err, method.byHand)
		case code != 0:
			return "", fmt.Errorf("%s is not running as a service: start it, or %s", k.Title(), method.byHand)
		}
		output, code, err := run(ctx, args...)
		if err != nil || code != 0 {
			return "", fmt.Errorf("%q failed: %w %s", method.command, errors.Join(err, fmt.Errorf("exit code %d", code)), strings.TrimSpace(output))
		}
		return "ran " + method.command, nil
	}
	if pid := h.pid(method.program, method.pids...); pid > 0 {
		process, err := os.FindProcess(pid)
		if err == nil {
			err = process.Signal(syscall.SIGHUP)
		}
		if err != nil {
			return "", fmt.Errorf("signal %s: %w", method.program, err)
		}
		return fmt.Sprintf("sent a SIGHUP to %s (pid %d)", method.program, pid), nil
	}
	return "", fmt.Errorf("systemd does not run here, and cannot be asked: %s", method.byHand)
}
