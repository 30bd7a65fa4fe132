package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

func (s *commandSet) monitorCommand() *cli.Command {
	return &cli.Command{
		Name:  "monitor",
		Usage: "follow the agent's log",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "log-level", Value: "info", Usage: "lowest `LEVEL` to print: trace, debug, info, warn, error",
				Action: func(c *cli.Context, level string) error {
					if !slices.Contains([]string{"trace", "debug", "info", "warn", "error"}, strings.ToLower(level)) {
						return console.Usagef(c, "-log-level %q is not one of trace, debug, info, warn, error", level)
					}
					return nil
				}},
			console.SwitchFlag("log-json", "print JSON lines"),
		),
		Action: s.monitor,
	}
}

func (s *commandSet) monitor(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	log, err := agent.Monitor(ctx, strings.ToLower(c.String("log-level")), c.Bool("log-json"))
	if err != nil {
		return console.UnlessInterrupted(ctx, err)
	}
	defer log.Close()
	if _, err := io.Copy(s.Stdout, log); err != nil {
		return console.UnlessInterrupted(ctx, fmt.Errorf("the agent at %s ended the log: %w", agent.Addr(), err))
	}
	return console.UnlessInterrupted(ctx, fmt.Errorf("the agent at %s ended the log", agent.Addr()))
}
