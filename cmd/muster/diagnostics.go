package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/catalog/pkg/decode"
	"muster/cmd/internal/config"
	"muster/cmd/internal/terminal"
	"muster/cmd/internal/tools/bundle"
	"muster/cmd/internal/tools/doctor"
	"muster/cmd/internal/tools/top"
	"muster/cmd/muster/console"
)

func (s *commandSet) doctorCommand() *cli.Command {
	paths := &pathList{}
	return &cli.Command{
		Name:  "doctor",
		Usage: "find problems of an agent and its machine, and say what to do",
		Description: "Each line is a finding: ok, warn (works, but not well or not for long), FAIL, or skip (cannot be checked from here).\n" +
			"doctor also checks the files of -config-dir, or else the package's in " + console.ConfigDir + ".\n" +
			"The exit code is 1 if anything is FAIL.",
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
	target := doctor.Target{Agent: agent, Version: readBuildInfo().Version, Paths: paths, HostRoot: s.HostRoot}
	if addr, _ := s.Setting(c, "http-addr", "HTTP_ADDR"); addr == "" { // a named agent may be on another host
		target.DefaultDir = s.HostConfigDir()

		target, err = doctor.Locate(ctx, target, func(addr string) (*client.Client, error) { return s.AgentFoundAt(c, addr) })
		if err != nil {
			return err
		}
	}
	found := doctor.Run(ctx, target)
	if err := ctx.Err(); err != nil {
		return errors.New("interrupted")
	}
	if err := s.ShowRaw(c, found, func(w io.Writer) {
		printFindings(w, found, s.Colour(s.Stdout))
		fmt.Fprint(w, cmp.Or(runbookHint(target.Agent.Addr(), found), "\n"))
		fmt.Fprintln(w, doctor.Summary(found))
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
		return "\nRunbook: /ui/docs/fix/runbook.md on any agent\n"
	}
	return "\nRunbook: " + agent + "/ui/docs/fix/runbook.md\n"
}

// levelColours holds ANSI colour codes.
var levelColours = map[doctor.Level]string{doctor.OK: "32", doctor.Warn: "33", doctor.Fail: "1;31", doctor.Skip: "2"}

func printFindings(w io.Writer, found []doctor.Finding, colour bool) {
	for _, f := range found {
		level := fmt.Sprintf("%-4s", f.Level)
		if colour {
			level = "\x1b[" + levelColours[f.Level] + "m" + level + "\x1b[0m"
		}
		fmt.Fprintf(w, "%s %s\n", level, terminal.OneLine(f.String()))
	}
}

func (s *commandSet) debugCommand() *cli.Command {
	return &cli.Command{
		Name:  "debug",
		Usage: "collect diagnostics of an agent in a .tar.gz, without secrets",
		Description: "The archive holds settings, members, checks, servers, metrics, the log and doctor's findings; with enable_debug also profiles.\n" +
			"index.json lists what is missing and why. Ctrl-C stops early and keeps what was collected.",
		Flags: console.AgentFlags(
			&cli.DurationFlag{Name: "duration", Value: 30 * time.Second, Usage: "record the log and metrics for `TIME`"},
			&cli.DurationFlag{Name: "interval", Value: 10 * time.Second, Usage: "read metrics every `TIME`"},
			&cli.StringFlag{Name: "output", Usage: "write `NAME`.tar.gz, which must not exist", DefaultText: "muster-debug-TIME"},
			&cli.StringSliceFlag{Name: "capture", Usage: "collect only `WHAT` (repeatable): " + strings.Join(bundle.Captures(), ", "), DefaultText: "everything"},
		),
		Action: s.debug,
	}
}

const bundleSuffix = ".tar.gz"

func (s *commandSet) debug(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	name := strings.TrimSuffix(c.String("output"), bundleSuffix)
	if name == "" {
		name = "muster-debug-" + time.Now().UTC().Format("20060102T150405Z")
	}
	cfg := bundle.Config{
		Version: readBuildInfo().Version, Name: filepath.Base(name), HostRoot: s.HostRoot,
		Duration: c.Duration("duration"), Interval: c.Duration("interval"), Captures: c.StringSlice("capture"),
	}
	if err := cfg.Validate(); err != nil {
		return console.Usagef(c, "%v", err)
	}
	var err error
	if cfg.Agent, err = s.Agent(c); err != nil {
		return err
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	context.AfterFunc(ctx, stop) // a second Ctrl-C exits immediately
	index, err := s.writeBundle(ctx, name+bundleSuffix, cfg)
	if err != nil {
		return err
	}
	for _, e := range index.Errors() {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", terminal.Printable(e))
	}
	how := "Saved"
	if index.Interrupted {
		how = "Interrupted; saved partial"
	}
	fmt.Fprintf(s.Stdout, "%s debug bundle: %s\n", how, name+bundleSuffix)
	return nil
}

// unfinishedSuffix is appended to a bundle's name while it is being written.
const unfinishedSuffix = ".unfinished"

// writeBundle writes a bundle to a file that only the owner can read. On error it leaves no file.
func (s *commandSet) writeBundle(ctx context.Context, file string, cfg bundle.Config) (bundle.Index, error) {
	if _, err := os.Lstat(file); err == nil {
		return bundle.Index{}, fmt.Errorf("-output: open %s: %w", file, syscall.EEXIST)
	}
	_ = os.Remove(file + unfinishedSuffix) // left by a run that was killed
	f, err := os.OpenFile(file+unfinishedSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return bundle.Index{}, fmt.Errorf("-output: %w", err)
	}
	p := s.Progress("Gathering", -1)
	index, err := bundle.Collect(ctx, io.MultiWriter(f, p), cfg)
	p.End()
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), file)
	}
	if err != nil {
		return index, errors.Join(err, os.Remove(f.Name()))
	}
	return index, nil
}

func (s *commandSet) monitorCommand() *cli.Command {
	return &cli.Command{
		Name:  "monitor",
		Usage: "follow the agent's log",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "log-level", Value: "info", Usage: "lowest `LEVEL` to print: trace, debug, info, warn, error",
				Action: func(c *cli.Context, level string) error {
					if strings.EqualFold(level, "err") { // Consul's name
						return c.Set("log-level", "error")
					}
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

// minTopInterval limits how often top polls the agent's metrics.
const minTopInterval = 100 * time.Millisecond

func (s *commandSet) topCommand() *cli.Command {
	return &cli.Command{
		Name:  "top",
		Usage: "show the cluster live",
		Description: "Shows services by health, changes as they happen, DNS queries per second, the leader and the age of the agent's data.\n" +
			"Press ? for the keys. If standard output is not a terminal, it prints the state once, as with -once.",
		Flags: console.AgentFlags(
			&cli.DurationFlag{Name: "interval", Value: time.Second, Usage: "`TIME` between two updates of the metrics",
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
		return s.topOnce(c, agent, c.Duration("interval"))
	}
	if _, err := agent.Self(c.Context); err != nil { // fail before taking over the screen
		return err
	}
	return top.Run(c.Context, top.Config{
		Agent: agent, Interval: c.Duration("interval"), Colour: s.Env("NO_COLOR") == "", Output: terminal,
	})
}

func (s *commandSet) topOnce(c *cli.Context, agent top.Agent, interval time.Duration) error {
	model, err := top.Once(c.Context, agent, interval)
	if err != nil {
		return err
	}
	return s.Show(c, model.Report(), func(w io.Writer) { model.Print(w) })
}

func (s *commandSet) validateCommand() *cli.Command {
	return &cli.Command{
		Name:      "validate",
		Usage:     "find every mistake in config files and directories",
		ArgsUsage: "PATH...",
		Flags: []cli.Flag{
			console.SwitchFlag("quiet", "print nothing if everything is valid"),
			console.SwitchFlag("as-agent", "fail only for mistakes that keep an agent from starting, and report the others as warnings"),
			&cli.StringFlag{Name: "config-format", Usage: "`FORMAT` (json or hcl) is accepted as in Consul, but the agent still reads only *.json and *.hcl, so other files then count as mistakes"},
			console.FormatFlag(),
		},
		Action: s.validate,
	}
}

func (s *commandSet) validate(c *cli.Context) error {
	if c.NArg() == 0 {
		return console.Usagef(c, "PATH is missing")
	}
	format := c.String("config-format")
	if format != "" && format != "json" && format != "hcl" {
		return console.Usagef(c, "-config-format %q is neither json nor hcl", format)
	}

	warnings, problems := config.Validate(c.Args().Slice())
	if c.Bool("as-agent") {
		fatal, tolerated := problems.Split()
		for _, p := range tolerated {
			warnings = append(warnings, p.Error())
		}
		problems = fatal
	}
	if format != "" && !c.Bool("as-agent") {
		problems = append(problems, skippedFiles(c.Args().Slice())...)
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

// skippedFiles returns a problem for each file that an agent skips in a config directory. With -config-format, Consul
// reads files of any name. "Valid" would then vouch for a file that muster has not read.
func skippedFiles(paths []string) (problems decode.Problems) {
	for _, file := range config.SkippedIn(paths) {
		message := file + " is not read, even with -config-format: rename it, or move it away"
		problems = append(problems, decode.Problem{Message: message})
	}
	return problems
}
