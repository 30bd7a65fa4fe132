package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/bundle"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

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
		Version: readBuildInfo().Version, Name: filepath.Base(name),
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
		how = "Interrupted; saved what there was of"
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
