package cluster

import (
	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) readyCommand() *cli.Command {
	return &cli.Command{
		Name:  "ready",
		Usage: "exit with 0 if the agent is ready, with 1 if not: for health checks",
		Flags: console.AgentFlags(),
		Action: s.ControlAction(func(c *cli.Context, agent *client.Client) error {
			return agent.Ready(c.Context)
		}),
	}
}
