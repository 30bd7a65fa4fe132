// Package operator implements "muster operator", which manages the servers of a cluster.
package operator

import (
	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Command returns "muster operator".
func Command(c *console.Console) *cli.Command {
	s := &commandSet{c}
	return &cli.Command{
		Name:  "operator",
		Usage: "manage the servers of a cluster",
		Subcommands: []*cli.Command{
			{
				Name: "autopilot", Usage: "automatic management of servers: settings and health",
				Subcommands: []*cli.Command{s.autopilotGetCommand(), s.autopilotHealthCommand(), s.autopilotSetCommand(), s.autopilotStateCommand()},
			},
			{
				Name: "brake", Usage: "services that DNS keeps answering because too many instances failed at once",
				Subcommands: []*cli.Command{s.brakeListCommand(), s.brakeLiftCommand()},
			},
			s.datacenterCommand(),
			{
				Name: "raft", Usage: "the servers that take part in raft",
				Subcommands: []*cli.Command{s.raftListCommand(), s.raftRemoveCommand(), s.raftTransferCommand()},
			},
			{
				Name: "usage", Usage: "count what the cluster holds",
				Subcommands: []*cli.Command{s.usageInstancesCommand()},
			},
		},
	}
}
