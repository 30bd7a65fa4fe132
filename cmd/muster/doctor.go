package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/doctor"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

func (s *commandSet) doctorCommand() *cli.Command {
	paths := &pathList{}
	return &cli.Command{
		Name:  "doctor",
		Usage: "find problems of an agent and its machine, and say what to do",
		Description: "Each line is a finding: ok, warn (works, but not well or not for long), FAIL, or skip (cannot be checked from here).\n" +
			"If no agent runs, doctor checks the files of -config-dir. The exit code is 1 if anything is FAIL.",
		Flags: console.AgentFlags(
			&cli.GenericFlag{Name: "config-file", Value: paths, Usage: "also check `FILE` of the agent's configuration (repeatable)"},
			&cli.GenericFlag{Name: "config-dir", Value: paths, Usage: "also check the files of `DIR` (repeatable)"},
			console.FormatFlag(),
		),
		Action: func(c *cli.Context) error { return s.doctor(c, *paths) },
	}
}

func (s *commandSet) doctor(c *cli.Context, paths []string) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	found := doctor.Run(ctx, doctor.Target{Agent: agent, Version: readBuildInfo().Version, Paths: paths})
	if err := ctx.Err(); err != nil {
		return errors.New("interrupted")
	}
	if err := s.ShowRaw(c, found, func(w io.Writer) {
		printFindings(w, found, s.Colour(s.Stdout))
		fmt.Fprint(w, runbookHint(agent.Addr(), found))
	}); err != nil {
		return err
	}
	if slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Level == doctor.Fail }) {
		return console.ErrReported
	}
	return nil
}

// runbookHint points to the runbook if any check warned or failed. It leaves out the address of an agent that cannot
// serve the page.
func runbookHint(agent string, found []doctor.Finding) string {
	if !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Level == doctor.Fail || f.Level == doctor.Warn }) {
		return ""
	}
	agentDown := slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Check == "agent" && f.Level == doctor.Fail })
	if agentDown || !strings.HasPrefix(agent, "http") {
		return "\nRunbook: /ui/docs/runbook.md on any agent\n"
	}
	return "\nRunbook: " + agent + "/ui/docs/runbook.md\n"
}

// levelColours holds ANSI colour codes.
var levelColours = map[doctor.Level]string{doctor.OK: "32", doctor.Warn: "33", doctor.Fail: "1;31", doctor.Skip: "2"}

func printFindings(w io.Writer, found []doctor.Finding, colour bool) {
	for _, f := range found {
		level := fmt.Sprintf("%-4s", f.Level)
		if colour {
			level = "\x1b[" + levelColours[f.Level] + "m" + level + "\x1b[0m"
		}
		fmt.Fprintf(w, "%s %s\n", level, terminal.Printable(f.String()))
	}
}
