//go:build linux

package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Enroll sets up the servers and clients with `muster init` and `muster enroll`, so that they use TLS, ACLs and
// encrypted gossip. It leaves the first server running. Call sends the management token from then on.
func (c *Cluster) Enroll(ctx context.Context) error {
	first := c.Agents[0]
	out, err := first.provision(ctx, "", "init", "-format", "json")
	if err != nil {
		return err
	}
	var founded struct{ ServerInvitation, ClientInvitation string }
	if err := json.Unmarshal(out, &founded); err != nil {
		return fmt.Errorf("the output of init: %w", err)
	}
	token, err := os.ReadFile(filepath.Join(first.configDir(), "tokens", "management.token"))
	if err != nil {
		return err
	}
	c.token = string(bytes.TrimSpace(token))
	if err := first.Start(); err != nil {
		return err
	}
	if err := c.AwaitHealthy(ctx); err != nil {
		return err
	}
	for _, a := range c.Servers()[1:] {
		if _, err := a.provision(ctx, founded.ServerInvitation, "enroll"); err != nil {
			return err
		}
	}
	for _, a := range c.Clients() {
		if _, err := a.provision(ctx, founded.ClientInvitation, "enroll"); err != nil {
			return err
		}
	}
	return nil
}

func (a *Agent) configDir() string { return filepath.Join(a.dir, "muster.d") }

// provision runs init or enroll, and returns its output. The files that it writes replace the agent's flags.
func (a *Agent) provision(ctx context.Context, invitation string, args ...string) ([]byte, error) {
	if err := os.MkdirAll(a.configDir(), 0o700); err != nil {
		return nil, err
	}
	args = append(args, "-config-dir", a.configDir(), "-data-dir", a.data(), "-bind", a.IP, "-node", a.Node)
	cmd := exec.CommandContext(ctx, a.muster, args...)
	cmd.Env = append(os.Environ(), "MUSTER_INVITATION="+invitation)
	var messages bytes.Buffer
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w: %s", a.Name, args[0], err, bytes.TrimSpace(messages.Bytes()))
	}
	a.args = []string{"-config-dir", a.configDir(), "-client", a.IP}
	return out, nil
}
