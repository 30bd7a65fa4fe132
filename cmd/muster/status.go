package main

import (
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) statusCommand() *cli.Command {
	return &cli.Command{
		Name:        "status",
		Usage:       "print the leader and the health of all services",
		Description: "It prints the same as `top -once`. The exit code says nothing about health: use `doctor` for that.",
		Flags:       console.AgentFlags(console.FormatFlag()),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			return s.topOnce(c, agent, time.Second)
		}),
	}
}
