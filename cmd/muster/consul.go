package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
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
		Subcommands: []*cli.Command{s.consulCompareCommand(), s.consulRemoveCopiesCommand()},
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
	tlsConfig, err := s.TLS(c)
	if err != nil {
		return nil, err
	}
	token := ""
	if file := c.String("consul-token-file"); file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("-consul-token-file: %w", err)
		}
		token = strings.TrimSpace(string(text))
	}
	api, err := client.New(client.Config{Addr: c.String("consul-addr"), Token: token, TLS: tlsConfig, MaxConns: consul.MaxConns})
	if err != nil {
		return nil, console.Usagef(c, "-consul-addr: %v", err)
	}
	return api, nil
}

func (s *commandSet) consulCompareCommand() *cli.Command {
	return &cli.Command{
		Name:  "compare",
		Usage: "print what clients would see differently in muster and in Consul",
		Description: "Compares services with their health and tags, keys, and DNS answers over TCP.\n" +
			"The exit code is 0 when all is the same, 1 when something differs.",
		Flags: consulFlags(
			&cli.StringFlag{Name: "prefix", Usage: "compare keys that begin with `PREFIX`", DefaultText: "all"},
			console.FormatFlag(),
		),
		Action: s.consulCompare,
	}
}

func (s *commandSet) consulCompare(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	muster, err := s.Agent(c)
	if err != nil {
		return err
	}
	other, err := s.consul(c)
	if err != nil {
		return err
	}
	if muster.Addr() == other.Addr() {
		return console.Usagef(c, "muster and Consul are both at %s: set -http-addr to that of muster, and -consul-addr to that of Consul", muster.Addr())
	}
	ours, theirs := &compareSide{api: muster}, &compareSide{api: other}
	for _, side := range []*compareSide{theirs, ours} {
		if err := side.read(c.Context, c.String("prefix")); err != nil {
			return err
		}
	}
	out := append(consul.CompareServices(theirs.hosts, ours.hosts), consul.Compare("key ", theirs.keys, ours.keys)...)
	names := consul.Names(theirs.hosts, ours.hosts)
	answers, err := resolveOnAll(c.Context, names, theirs, ours)
	if err != nil {
		return err
	}
	out = append(out, consul.Compare("dns ", answers[0], answers[1])...)
	if err := s.Show(c, append([]consul.Difference{}, out...), func(w io.Writer) { printDifferences(w, out, len(ours.keys), len(names)) }); err != nil {
		return err
	}
	if len(out) > 0 {
		return console.ErrReported
	}
	return nil
}

func printDifferences(w io.Writer, all []consul.Difference, keys, names int) {
	if len(all) == 0 {
		fmt.Fprintf(w, "No difference: services, %d keys, DNS answers to %d names\n", keys, names)
		return
	}
	rows := [][]string{{"What", "Consul", "muster"}}
	for _, d := range all {
		rows = append(rows, []string{terminal.Printable(d.What), terminal.Printable(d.Consul), terminal.Printable(d.Muster)})
	}
	console.Table(w, rows)
}

func (s *commandSet) consulRemoveCopiesCommand() *cli.Command {
	return &cli.Command{
		Name:  "remove-copies",
		Usage: "remove from Consul all that muster has copied to it",
		Description: "This changes only Consul, and muster need not run. First remove consul.address from the configuration of muster's servers. Otherwise the copies come back.\n" +
			"With -in muster, Consul's services are removed from muster instead.",
		Flags: consulFlags(&cli.StringFlag{Name: "in", Usage: "remove copies from `SIDE`: consul or muster", Value: "consul"}, console.DatacenterFlag()),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 0); err != nil {
				return err
			}
			side := map[string]func(*cli.Context) (*client.Client, error){"consul": s.consul, "muster": s.Agent}[c.String("in")]
			if side == nil {
				return console.Usagef(c, "-in %q is neither consul nor muster", c.String("in"))
			}
			api, err := side(c)
			if err != nil {
				return err
			}
			names, err := consul.RemoveCopies(c.Context, api.In(c.String("datacenter")), c.String("datacenter"))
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
