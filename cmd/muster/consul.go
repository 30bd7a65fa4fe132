package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/catalog/source/consul"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

func (s *commandSet) consulCommand() *cli.Command {
	return &cli.Command{
		Name: "consul", Usage: "move from a running Consul",
		Subcommands: []*cli.Command{
			s.consulCompareCommand(), s.consulConfirmCommand(), s.consulImportCommand(), s.consulRemoveCopiesCommand(), s.consulSwitchCommand(),
		},
	}
}

func consulFlags(own ...cli.Flag) []cli.Flag {
	return console.AgentFlags(append(own,
		&cli.StringFlag{Name: "consul-addr", Usage: "`ADDRESS` of a Consul agent", Value: "127.0.0.1:8500"},
		&cli.StringFlag{Name: "consul-token-file", Usage: "the token for Consul is in `FILE`"},
	)...)
}

// consul returns a client for the Consul agent that the flags name. The TLS flags apply to both muster and Consul.
func (s *commandSet) consul(c *cli.Context) (*client.Client, error) {
	return s.consulAt(c, "consul-addr")
}

// consulAt is like consul, with the address in the given flag.
func (s *commandSet) consulAt(c *cli.Context, flag string) (*client.Client, error) {
	tlsConfig, err := s.TLS(c)
	if err != nil {
		return nil, err
	}
	token, err := tokenIn(c.String("consul-token-file"))
	if err != nil {
		return nil, fmt.Errorf("-consul-token-file: %w", err)
	}
	api, err := client.New(client.Config{Addr: c.String(flag), Token: token, TLS: tlsConfig, MaxConns: consul.MaxConns})
	if err != nil {
		return nil, console.Usagef(c, "-%s: %v", flag, err)
	}
	return api, nil
}

// muster returns a client of the agent at -http-addr, which must be muster's.
func (s *commandSet) muster(c *cli.Context) (*client.Client, error) {
	agent, err := s.Agent(c)
	if err != nil {
		return nil, err
	}
	return agent, requireMuster(c.Context, agent)
}

func requireMuster(ctx context.Context, agent *client.Client) error {
	if is, err := consul.IsMuster(ctx, agent); is || err != nil {
		return err
	}
	return fmt.Errorf("the agent at %s is not muster: set -http-addr to muster's address", agent.Addr())
}

func (s *commandSet) consulConfirmCommand() *cli.Command {
	return &cli.Command{
		Name:      "confirm",
		Usage:     "let the sync overwrite existing keys under a prefix",
		ArgsUsage: "PREFIX",
		Description: "The sync copies the keys under a prefix from the side that owns it. If the other side already has\n" +
			"different keys there, the sync waits, and muster doctor says what it would overwrite or delete.\n" +
			"This command lets the sync go ahead once. Locked keys stay as they are.",
		Flags: console.AgentFlags(&cli.StringFlag{Name: "owner", Usage: "the `SIDE` whose keys win: consul or muster"}),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 1, 1); err != nil {
				return err
			}
			p := consul.KeyPrefix{Prefix: c.Args().First(), Owner: c.String("owner")}
			if p.Owner != consul.OwnerConsul && p.Owner != consul.OwnerMuster {
				return console.Usagef(c, "set -owner to the side whose keys win: consul or muster")
			}
			api, err := s.muster(c)
			if err != nil {
				return err
			}
			question, err := consul.Confirm(c.Context, api, p)
			if err == nil {
				fmt.Fprintf(s.Stdout, "Confirmed: %s\n", terminal.Printable(question))
			}
			return err
		},
	}
}

func (s *commandSet) consulRemoveCopiesCommand() *cli.Command {
	return &cli.Command{
		Name:  "remove-copies",
		Usage: "remove from Consul all that muster has copied to it",
		Description: "This changes only Consul, and muster need not run. First remove consul.address from the configuration of muster's servers. Otherwise the copies come back.\n" +
			"With -in muster, Consul's services are removed from muster instead. The command asks first if muster would lose any, and without a terminal it then needs -yes.",
		Flags: consulFlags(
			&cli.StringFlag{Name: "in", Usage: "remove copies from `SIDE`: consul or muster", Value: "consul"},
			&cli.StringFlag{Name: "origin", Usage: "remove only the copies that one muster cluster has made. Their nodes have that cluster's `ID` in the meta key muster-copy"},
			console.DatacenterFlag(),
			console.YesFlag(),
		),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 0); err != nil {
				return err
			}
			side := map[string]func(*cli.Context) (*client.Client, error){"consul": s.consulToClean, "muster": s.muster}[c.String("in")]
			if side == nil {
				return console.Usagef(c, "-in %q is neither consul nor muster", c.String("in"))
			}
			api, err := side(c)
			if err != nil {
				return err
			}
			if api = api.In(c.String("datacenter")); c.String("in") == consul.OwnerMuster {
				if err := s.confirmRemoval(c, api); err != nil {
					return err
				}
			}
			names, err := consul.RemoveCopies(c.Context, api, c.String("datacenter"), c.String("origin"))
			for _, name := range names {
				fmt.Fprintf(s.Stdout, "Removed: %s\n", terminal.Printable(name))
			}
			if err == nil && len(names) == 0 {
				fmt.Fprintf(s.Stdout, "There are no copies at %s\n", cmp.Or(api.Addr(), "the agent"))
			}
			return err
		},
	}
}

// consulToClean is like consul, but refuses muster's agents, which would lose their copies without a question.
func (s *commandSet) consulToClean(c *cli.Context) (*client.Client, error) {
	agent, err := s.consul(c)
	if err != nil {
		return nil, err
	}
	if is, err := consul.IsMuster(c.Context, agent); !is {
		return agent, err
	}
	return nil, fmt.Errorf("the agent at %s is not Consul: set -consul-addr to Consul's address, or use -in muster", agent.Addr())
}

// confirmRemoval asks before muster loses what it has only as a copy.
func (s *commandSet) confirmRemoval(c *cli.Context, muster *client.Client) error {
	owners, err := consul.ReadOwners(c.Context, muster)
	if err != nil {
		return err
	}
	var lines []string
	if owners.Syncing {
		lines = append(lines, "The sync still runs, so the copies come back. Remove consul.address from the configuration of muster's servers, and reload them.")
	}
	if lost := owners.OnlyCopied(c.String("origin")); len(lost) > 0 {
		lines = append(lines, "Nobody has taken these over, so muster would lose them:")
		for _, what := range lost {
			lines = append(lines, "  "+terminal.Printable(what))
		}
		lines = append(lines, "To keep them, move the hosts, and import external nodes with: muster consul import -take-over")
	}
	if len(lines) == 0 {
		return nil
	}
	return s.ConfirmLoss(c, strings.Join(lines, "\n"))
}
