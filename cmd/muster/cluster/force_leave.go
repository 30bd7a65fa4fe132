package cluster

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) forceLeaveCommand() *cli.Command {
	return &cli.Command{
		Name:        "force-leave",
		Usage:       "mark a failed member as left",
		ArgsUsage:   "NODE",
		Description: "A running agent rejoins by itself: stop it first.",
		Flags: console.AgentFlags(
			console.SwitchFlag("prune", "remove the member from the list at once"),
			console.SwitchFlag("wan", "remove a server from the WAN pool; write NODE as NODE.DATACENTER"),
		),
		Action: s.forceLeave,
	}
}

func (s *commandSet) forceLeave(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 1, "NODE"); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	node := c.Args().First()
	err = agent.ForceLeave(c.Context, node, c.Bool("prune"), c.Bool("wan"))
	if client.IsNotFound(err) {
		return fmt.Errorf("there is no member %q (`%s members` lists them)", node, s.Name)
	}
	return err
}
