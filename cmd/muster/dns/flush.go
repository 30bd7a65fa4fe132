package dns

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

func (s *commandSet) flushCommand() *cli.Command {
	return &cli.Command{
		Name: "flush", Usage: "make an agent forget the answers of its recursors", ArgsUsage: "[NAME]",
		Description: "With NAME, it forgets that name, all names below it, and their aliases.\nAn address stands for its reverse name. Each agent has its own cache.",
		Flags:       console.AgentFlags(),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 1, "the name"); err != nil {
				return err
			}
			if c.Args().Present() && c.Args().First() == "" {
				return console.Usagef(c, "the name is empty: leave it out to flush all names")
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			flushed, err := agent.FlushDNS(c.Context, c.Args().First())
			if err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "Flushed %s\n", terminal.Count(flushed, "cached answer"))
			return nil
		},
	}
}
