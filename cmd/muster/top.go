package main

import (
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/top"
	"muster/cmd/muster/console"
)

// minTopInterval limits how often top polls the agent's metrics.
const minTopInterval = 100 * time.Millisecond

func (s *commandSet) topCommand() *cli.Command {
	return &cli.Command{
		Name:  "top",
		Usage: "show the cluster live",
		Description: "Shows services by health, changes as they happen, DNS queries per second, the leader and the age of the agent's data.\n" +
			"Press ? for the keys. If standard output is not a terminal, it prints the state once, as with -once.",
		Flags: console.AgentFlags(
			&cli.DurationFlag{Name: "interval", Value: time.Second, Usage: "`TIME` between two updates of the figures",
				Action: func(c *cli.Context, d time.Duration) error {
					if d < minTopInterval {
						return console.Usagef(c, "-interval %v is under %v", d, minTopInterval)
					}
					return nil
				}},
			console.SwitchFlag("once", "print the state once, as plain text"),
			console.FormatFlag(),
		),
		Action: s.top,
	}
}

func (s *commandSet) top(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	terminal := s.Terminal(s.Stdout)
	once := c.Bool("once") || terminal == nil
	if c.String("format") == "json" && !once {
		return console.Usagef(c, "-format json needs -once")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	if once {
		return s.topOnce(c, agent)
	}
	if _, err := agent.Self(c.Context); err != nil { // fail before taking over the screen
		return err
	}
	return top.Run(c.Context, top.Config{
		Agent: agent, Interval: c.Duration("interval"), Colour: s.Env("NO_COLOR") == "", Output: terminal,
	})
}

func (s *commandSet) topOnce(c *cli.Context, agent top.Agent) error {
	model, err := top.Once(c.Context, agent, c.Duration("interval"))
	if err != nil {
		return err
	}
	return s.Show(c, model.Report(), func(w io.Writer) { model.Print(w) })
}
