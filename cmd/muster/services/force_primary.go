package services

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

func (s *commandSet) servicesForcePrimaryCommand() *cli.Command {
	return &cli.Command{
		Name:  "force-primary",
		Usage: "give a primary's tag to an instance that single_primary keeps out",
		Description: "Use this command when the real primary is gone for good, and no replica is left to promote. Run it on the\n" +
			"instance's host, where the database must already run as a primary. Any write that this database lacks is lost.\n" +
			"The servers refuse the command while a healthy instance has the tag. It has no effect on later failovers.",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "id", Usage: "`ID` of the instance"},
			&cli.StringFlag{Name: "tag", Usage: "the `TAG` to give it", DefaultText: "its only tag with single_primary"},
		),
		Action: s.servicesForcePrimary,
	}
}

func (s *commandSet) servicesForcePrimary(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	if c.String("id") == "" {
		return console.Usagef(c, "-id is missing")
	}

	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	forced, err := agent.ForcePrimary(c.Context, c.String("id"), c.String("tag"))
	if err != nil {
		return err
	}

	who := terminal.OneLine(forced.ID + " on " + forced.Node)
	if forced.Already {
		fmt.Fprintf(s.Stdout, "%s already has the tag %q\n", who, forced.Tag)
		return nil
	}

	fmt.Fprintf(s.Stdout, "%s now has the tag %q\n", who, forced.Tag)
	fmt.Fprintln(s.Stderr, "Warning: writes may be lost, because this database may lack some that the last primary accepted. "+
		"If the last primary returns, it does not get the tag back. Rebuild it as a replica.")
	return nil
}
