package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/coreos/go-systemd/v22/activation"
	"github.com/urfave/cli/v2"

	"muster/cmd/internal/agent"
	"muster/cmd/internal/config"
	"muster/cmd/internal/logging"
	"muster/cmd/muster/console"
)

func (s *shell) agentCommand() *cli.Command {
	paths := &pathList{}
	return &cli.Command{
		Name:        "agent",
		Usage:       "run an agent",
		Description: "SIGHUP reloads the configuration. SIGINT and SIGTERM stop the agent; a second one stops it immediately.",
		Flags:       agentOnlyFlags(paths),
		Action: func(c *cli.Context) error {
			if err := console.Arguments(c, 0, 0); err != nil {
				return err
			}
			flags, err := settings(c)
			if err != nil {
				return err
			}
			return s.runAgent(c.Context, config.LoadOptions{Dev: c.Bool("dev"), Paths: *paths, Texts: c.StringSlice("hcl"), Flags: flags})
		},
	}
}

// runAgent runs an agent until a signal, someone over HTTP, or ctx ends it.
func (s *shell) runAgent(ctx context.Context, from config.LoadOptions) error {
	if runtime.GOOS == "windows" {
		return errors.New("agents run on Linux, macOS and FreeBSD; on Windows, muster talks to an agent elsewhere: set -http-addr")
	}
	load := func() (config.Config, error) { return config.Load(from) }
	cfg, err := load()
	if err != nil {
		return fmt.Errorf("the configuration cannot be used:\n%w", err)
	}
	colour := s.Colour(s.Stderr)
	s.LogTo(logging.NewBuffer(s.Stderr)) // also the error that ends the agent
	// An agent outlives the reader of its log.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	sup := &supervisor{signals: signals, leaves: func(sig os.Signal) bool {
		return sig == os.Interrupt && !cfg.SkipLeaveOnInt || sig == syscall.SIGTERM && cfg.LeaveOnTerm
	}}
	var a *agent.Agent
	err = sup.start(func() (d daemon, err error) {
		a, err = s.startAgent(cfg, load, colour)
		return a, err
	})
	if err != nil {
		return err
	}
	sup.log = a.Logger()
	sup.manager = newManager(sup.log)
	if cfg.DevMode {
		s.printHints(a, &cfg)
	}
	if !cfg.Server {
		defer shrinkHeapAfterStartup().Stop()
	}
	return errors.Join(sup.run(ctx), pidFile(cfg.PidFile).remove())
}

// startAgent makes an agent that runs and has written its pid file, or none.
func (s *shell) startAgent(cfg config.Config, load func() (config.Config, error), colour bool) (*agent.Agent, error) {
	build := readBuildInfo()
	sockets := activation.Files(true) // scripts that we start are not to think that these are theirs
	defer func() {
		for _, f := range sockets {
			_ = f.Close()
		}
	}()
	a, err := agent.New(cfg, agent.Options{
		Version: build.Version, Revision: build.Revision, BuildDate: build.BuildDate,
		LogOutput: s.Stderr, LogColour: colour, LogJournal: console.ToJournal(), LoadConfig: load, Sockets: sockets,
		ControlSocket: s.Env(console.ControlEnv),
	})
	if err != nil {
		return nil, err
	}
	limitMemory(a.Logger(), memlimit.FromCgroup)
	err = a.Start()
	if err == nil {
		err = pidFile(cfg.PidFile).write()
	}
	if err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}
