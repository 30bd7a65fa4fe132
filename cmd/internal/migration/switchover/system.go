package switchover

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/catalog/client"
	dnsclient "muster/dns/client"
)

// System is what a switch needs from the host, apart from its files.
type System interface {
	// Run runs one of systemd's programs, and returns its standard output.
	Run(ctx context.Context, program string, args ...string) (string, error)
	// Listener returns the directory in /proc of the process that serves an HTTP address.
	Listener(ctx context.Context, addr string) (string, error)
	// Connect returns a client that sends nothing unless a process of the unit serves the address.
	Connect(addr, unit, token string) (*client.Client, error)
	// Resolves reports whether a name server has an address for a name.
	Resolves(ctx context.Context, server, name string) (bool, error)
}

// requestTimeout limits one request to an agent. Consul holds a request for 7 s while it has no leader.
const requestTimeout = 10 * time.Second

// Linux is the System of a real host.
type Linux struct {
	// PeerProcess returns the directory in /proc of the process at the other end of a connection.
	PeerProcess func(context.Context, net.Conn) (string, error)
}

// Run implements [System].
func (Linux) Run(ctx context.Context, program string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = &stderr

	// A terminal signals the whole process group. If that ended the program before ctx, an interruption would look like a
	// failure of the job, although the job goes on.
	cmd.SysProcAttr = ownProcessGroup()

	out, err := cmd.Output()
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", program, strings.Join(args, " "), withOutput(err, stderr.String()))
	}
	return string(out), nil
}

func withOutput(err error, output string) error {
	output = strings.Join(strings.Fields(output), " ")
	if output == "" {
		return err
	}
	return fmt.Errorf("%w: %s", err, strings.TrimSuffix(output, "."))
}

// Listener implements [System].
func (l Linux) Listener(ctx context.Context, addr string) (string, error) {
	network := "tcp"
	if path, isSocket := strings.CutPrefix(addr, "unix://"); isSocket {
		network = "unix"
		addr = path
	}

	dialer := net.Dialer{Timeout: requestTimeout}
	conn, err := dialer.DialContext(ctx, network, strings.TrimPrefix(addr, "http://"))
	if err != nil {
		return "", err
	}
	defer conn.Close()

	return l.PeerProcess(ctx, conn)
}

// Connect implements [System]. Any user can take a port while it passes from one agent to the other, so each connection
// is checked before it carries the token.
func (l Linux) Connect(addr, unit, token string) (*client.Client, error) {
	tokenFor := func(ctx context.Context, conn net.Conn) (string, error) {
		process, err := l.PeerProcess(ctx, conn)
		if err != nil {
			return "", err
		}
		return token, requireInUnit(process, unit)
	}
	return client.New(client.Config{Addr: addr, Timeout: requestTimeout, TokenFor: tokenFor})
}

// requireInUnit fails unless a process is in the control group of a unit. A user can give a unit of their own the same
// name, but it is then below that user's service manager.
func requireInUnit(process, unit string) error {
	text, err := os.ReadFile(filepath.Join(process, "cgroup"))
	if err != nil {
		return err
	}

	for line := range strings.Lines(string(text)) {
		groups := strings.Split(strings.TrimSpace(line), "/")
		at := slices.Index(groups, unit)
		if at >= 0 && !slices.ContainsFunc(groups[:at], isUsersManager) {
			return nil
		}
	}
	return fmt.Errorf("the process that listens there does not belong to %s", unit)
}

func isUsersManager(group string) bool { return strings.HasPrefix(group, "user@") }

// Resolves implements [System].
func (Linux) Resolves(ctx context.Context, server, name string) (bool, error) {
	for _, qtype := range []string{"A", "AAAA"} {
		reply, err := dnsclient.Query(ctx, server, name, qtype, dnsclient.Options{Timeout: requestTimeout})
		if err != nil {
			return false, err
		}
		if len(reply.Answer) > 0 {
			return true, nil
		}
	}
	return false, nil
}
