package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"muster/cmd/internal/config"
)

const (
	// devInsteadFlag is passed by the image's entry point if a container has no command, no state and no volume for it.
	// Its value is the image's config file that sets data_dir.
	devInsteadFlag = "dev-instead-of"
	// consulLinesEnv is set in the image; see [printConsulLines].
	consulLinesEnv = "MUSTER_CONSUL_LINES"
)

// devInsteadOf replaces a config file by -dev, if the other settings allow that. It also returns a warning for the log,
// which says what it has chosen.
func devInsteadOf(file string, from config.LoadOptions) (config.LoadOptions, string) {
	dev := from
	dev.Dev = true
	dev.DevByDefault = true
	dev.Paths = slices.DeleteFunc(slices.Clone(from.Paths), func(path string) bool { return path == file })

	if why := dev.WhyNotDev(); why != "" {
		return from, "the container has no command, and runs `agent -client 0.0.0.0` without -dev, because " + why
	}
	return dev, "the container has no command, so it runs a -dev server, and nothing is saved. " +
		"For a client, give it the command `agent -client 0.0.0.0`"
}

// printConsulLines prints the two lines of Consul's log that tests wait for: one now, and one when synced is closed.
//
// Some test libraries read only stdout, where Consul logs. So the lines bypass the agent's log and its level.
func printConsulLines(ctx context.Context, stdout io.Writer, asJSON bool, synced <-chan struct{}) {
	say := func(line string) {
		if asJSON {
			slog.New(slog.NewJSONHandler(stdout, nil)).Info(line)
			return
		}
		fmt.Fprintln(stdout, line)
	}

	say("==> Consul agent running!")
	select {
	case <-synced:
		say("agent: Synced node info")
	case <-ctx.Done():
	}
}
