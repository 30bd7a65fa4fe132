package services

import (
	"io"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

func (s *commandSet) whyCommand() *cli.Command {
	return &cli.Command{
		Name:      "why",
		Usage:     "explain what DNS answers for a name, and why",
		UsageText: s.Name + " why [options] NAME [TYPE]",
		Description: "NAME without a dot is short for a service: \"web\" is \"web.service.consul\". TYPE is A unless given.\n" +
			"The exit code is 0 if there is an answer, and 1 if not.",
		Flags: console.AgentFlags(
			console.SwitchFlag("tcp", "explain the answer over TCP"),
			console.SwitchFlag("verbose", "show all checks and their status changes"),
			console.FormatFlag(),
		),
		Action: s.why,
	}
}

func (s *commandSet) why(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 2, "NAME", "TYPE"); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	e, err := agent.Explain(c.Context, c.Args().Get(0), c.Args().Get(1), c.Bool("tcp"))
	if err != nil {
		return err
	}
	if err := s.Show(c, e, func(w io.Writer) { printExplanation(w, e, c.Bool("verbose")) }); err != nil {
		return err
	}
	if len(e.Answer) == 0 {
		return console.ErrReported
	}
	return nil
}
