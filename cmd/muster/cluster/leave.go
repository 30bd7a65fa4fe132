package cluster

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) leaveCommand() *cli.Command {
	return &cli.Command{
		Name:        "leave",
		Usage:       "make the agent leave the cluster and stop",
		Description: "Asks for confirmation on a terminal.",
		Flags:       console.AgentFlags(console.YesFlag()),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			err := s.Confirm(c, "The agent at "+agent.Addr()+" leaves the cluster and stops. Its node and services leave all answers.\nTo undo it, start the agent again.")
			if err != nil {
				return err
			}
			if err := agent.Leave(c.Context); err != nil {
				return err
			}
			fmt.Fprintln(s.Stdout, "Graceful leave complete")
			return nil
		}),
	}
}
