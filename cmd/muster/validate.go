package main

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/config"
	"muster/cmd/muster/console"
)

func (s *commandSet) validateCommand() *cli.Command {
	return &cli.Command{
		Name:      "validate",
		Usage:     "find every mistake in config files and directories",
		ArgsUsage: "PATH...",
		Flags: []cli.Flag{
			console.SwitchFlag("quiet", "print nothing if everything is valid"),
			console.SwitchFlag("as-agent", "fail only for what keeps an agent from starting; other problems are warnings"),
			console.FormatFlag(),
		},
		Action: s.validate,
	}
}

func (s *commandSet) validate(c *cli.Context) error {
	if c.NArg() == 0 {
		return console.Usagef(c, "PATH is missing")
	}
	warnings, problems := config.Validate(c.Args().Slice())
	if c.Bool("as-agent") {
		fatal, tolerated := problems.Split()
		for _, p := range tolerated {
			warnings = append(warnings, p.Error())
		}
		problems = fatal
	}
	var failed error
	switch n := len(problems); {
	case n == 1:
		failed = fmt.Errorf("the configuration has a mistake")
	case n > 1:
		failed = fmt.Errorf("the configuration has %d mistakes", n)
	}
	if c.String("format") == "json" {
		out := struct {
			Valid    bool
			Warnings []string
			Problems []any
		}{Valid: failed == nil, Warnings: append([]string{}, warnings...), Problems: []any{}}
		for _, p := range problems {
			out.Problems = append(out.Problems, p)
		}
		if err := s.ShowJSON(out, "    "); err != nil {
			return err
		}
		return failed
	}
	if !c.Bool("quiet") {
		for _, w := range warnings {
			fmt.Fprintf(s.Stderr, "Warning: %s\n", w)
		}
	}
	for _, p := range problems {
		fmt.Fprintln(s.Stderr, p.Error())
	}
	if failed == nil && !c.Bool("quiet") {
		fmt.Fprintln(s.Stdout, "Configuration is valid!")
	}
	return failed
}
