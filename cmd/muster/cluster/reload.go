package cluster

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) reloadCommand() *cli.Command {
	return &cli.Command{
		Name:  "reload",
		Usage: "reload the agent's configuration",
		Flags: console.AgentFlags(),
		Action: s.ControlAction(func(c *cli.Context, agent *client.Client) error {
			changes, err := agent.Reload(c.Context)
			if err != nil {
				return err
			}
			if changes != "" {
				changes = ": " + changes
			}
			fmt.Fprintf(s.Stdout, "Configuration reloaded%s\n", changes)
			return nil
		}),
	}
}
