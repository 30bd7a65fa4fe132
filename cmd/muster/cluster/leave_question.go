package cluster

import (
	"context"
	"errors"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/internal/tools/hostdns"
)

// confirmLeave says on a terminal what a leave costs, and asks whether to go on.
func (s *commandSet) confirmLeave(c *cli.Context, agent *client.Client) error {
	if !s.Asks(c) {
		return nil
	}

	question := "The agent at " + agent.Addr() + " leaves the cluster and stops. Its node and services leave all answers.\n"

	only, err := s.isOnlyResolver(c.Context, agent)
	if err != nil && !errors.Is(err, hostdns.ErrListenersHidden) {
		s.Warnf("cannot find out whether this host resolves names without the agent: %v", err)
	}
	if only {
		question += "All names will stop resolving on this host, because /etc/resolv.conf names only muster.\n"
	}

	return s.Confirm(c, question+"To undo it, start the agent again.")
}

// isOnlyResolver reports whether an agent runs on this host, and all lookups here go to it.
func (s *commandSet) isOnlyResolver(ctx context.Context, agent *client.Client) (bool, error) {
	var host hostdns.Host
	if s.HostRoot != "/" {
		host.Root = s.HostRoot
	}

	only, err := host.AsksOnlyAgent(hostdns.Listeners)
	if err != nil || !only {
		return false, err
	}

	remote, err := hostdns.RemoteAddrs(ctx, agent.Addr())
	return err == nil && len(remote) == 0, err
}
