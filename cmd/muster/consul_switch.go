package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/pkg/tokenfile"
	"muster/cmd/internal/migration/switchover"
	"muster/cmd/muster/console"
)

func (s *commandSet) consulSwitchCommand() *cli.Command {
	probe := func(sw *switchover.Switch, ctx context.Context) error { return sw.Probe(ctx, s.Stdin) }

	return &cli.Command{
		Name:  "switch",
		Usage: "replace this host's Consul client with its muster agent, or go back",
		Subcommands: []*cli.Command{
			{
				Name:  "plan",
				Usage: "report what would be worse after the move, and change nothing",
				Description: "plan also runs each of the host's checks once, as muster's user and in the sandbox of muster.service.\n" +
					"The exit code is 0 if apply can move the host.",
				Flags:  moveFlags(),
				Action: s.switchAction((*switchover.Switch).Plan),
			},
			{
				Name:  "apply",
				Usage: "move the host, and put Consul back if anything is worse afterwards",
				Description: "apply begins with plan, and stops if that finds a problem. The move goes on if you lose your terminal.\n" +
					"The exit code is 0 if muster has taken Consul's place.",
				Flags: append(moveFlags(), &cli.DurationFlag{
					Name: "wait", Usage: "give muster `DURATION` to register everything, on top of the time that the checks take", Value: 15 * time.Second,
				}),
				Action: s.switchAction((*switchover.Switch).Apply),
			},
			{
				Name:  "undo",
				Usage: "give the ports back to Consul after apply",
				Description: "Consul comes back with the registrations that it had at the move, so undo lists what has changed since.\n" +
					"If Consul does not start or finds no leader, muster keeps the ports.",
				Flags:  switchTokenFlags(),
				Action: s.switchAction((*switchover.Switch).Undo),
			},

			// The commands above run these in units of their own.
			{Name: "probe", Usage: "run checks for plan", Hidden: true, Action: s.switchPart(probe)},
			{Name: "work", Usage: "take the steps of apply or undo", Hidden: true, Action: s.switchPart((*switchover.Switch).Work)},
			{Name: "settle", Usage: "put Consul back after a move that has failed", Hidden: true, Action: s.switchPart((*switchover.Switch).Settle)},
		},
	}
}

func switchTokenFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "consul-token-file", Usage: "`FILE` with a Consul token that may read this host's agent, node and services"},
		&cli.StringFlag{Name: "token-file", Usage: "`FILE` with such a token for muster", DefaultText: "the token of this host"},
	}
}

func moveFlags() []cli.Flag {
	return append(switchTokenFlags(),
		&cli.StringFlag{Name: "unit", Usage: "the systemd `UNIT` that runs Consul", Value: "consul.service"},
		&cli.StringFlag{Name: "consul-addr", Usage: "`ADDRESS` of this host's Consul agent: host:port or unix:///path", Value: "127.0.0.1:8500"},
		&cli.StringSliceFlag{Name: "accept", Usage: "move although the problem called `NAME` remains; plan prints the names (repeatable)"},
	)
}

type switchStep func(*switchover.Switch, context.Context) error

// switchAction returns the action of a command that an operator runs.
func (s *commandSet) switchAction(step switchStep) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := console.CheckArgs(c, 0, 0); err != nil {
			return err
		}
		if c.Duration("wait") < 0 {
			return console.Usagef(c, "-wait %v is negative: write a duration such as 1m", c.Duration("wait"))
		}
		if strings.HasPrefix(c.String("consul-addr"), "https://") {
			return console.Usagef(c, "-consul-addr must be Consul's plain HTTP address. If it has none, move this host by hand")
		}
		if os.Geteuid() != 0 {
			return errors.New("this command manages units of systemd, so run it with sudo")
		}

		options := switchover.Options{
			Unit: c.String("unit"), ConsulAddr: c.String("consul-addr"), Accept: c.StringSlice("accept"), Wait: c.Duration("wait"),
		}
		var err error
		options.ConsulToken, err = tokenIn(c.String("consul-token-file"))
		if err != nil {
			return fmt.Errorf("-consul-token-file: %w", err)
		}

		musterTokenFile := c.String("token-file")
		if musterTokenFile == "" {
			musterTokenFile = console.OwnTokenFile(s.HostConfigDir())
		}
		options.MusterToken, err = tokenIn(musterTokenFile)
		if err != nil {
			return fmt.Errorf("the token for muster: %w", err)
		}

		return s.runSwitch(c, options, step)
	}
}

// switchPart returns the action of a command that only a switch runs. It gets its options from that switch.
func (s *commandSet) switchPart(step switchStep) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := console.CheckArgs(c, 0, 0); err != nil {
			return err
		}
		return s.runSwitch(c, switchover.Options{}, step)
	}
}

func (s *commandSet) runSwitch(c *cli.Context, options switchover.Options, step switchStep) error {
	ctx, stop := s.Interruptible(c) // an interrupt must not leave a copy of Consul's tokens behind
	defer stop()

	system := switchover.Linux{PeerProcess: console.ListenerProcess}
	err := step(&switchover.Switch{Options: options, System: system, Root: s.HostRoot, Out: s.Stdout}, ctx)
	if errors.Is(err, switchover.ErrReported) {
		return console.ErrReported
	}
	return err
}

// tokenIn returns the token in a file, or "" if no file is named.
func tokenIn(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	return tokenfile.Read(file)
}
