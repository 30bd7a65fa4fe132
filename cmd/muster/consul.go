package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/catalog/source/consul"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

func (s *commandSet) consulCommand() *cli.Command {
	return &cli.Command{
		Name: "consul", Usage: "move from a running Consul",
		Subcommands: []*cli.Command{s.consulCompareCommand(), s.consulImportCommand(), s.consulRemoveCopiesCommand()},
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
	token := ""
	if file := c.String("consul-token-file"); file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("-consul-token-file: %w", err)
		}
		token = strings.TrimSpace(string(text))
	}
	api, err := client.New(client.Config{Addr: c.String(flag), Token: token, TLS: tlsConfig, MaxConns: consul.MaxConns})
	if err != nil {
		return nil, console.Usagef(c, "-%s: %v", flag, err)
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

// compareSide holds the data of one side of a comparison, muster or Consul.
type compareSide struct {
	api    *client.Client
	hosts  []consul.Host
	keys   map[string]string
	dns    string // host:port
	domain string
}

func (s *compareSide) read(ctx context.Context, prefix string) (err error) {
	if s.hosts, err = consul.Read(ctx, s.api); err != nil {
		return fmt.Errorf("%s: %w", s.api.Addr(), err)
	}
	if s.keys, err = consul.ReadKeys(ctx, s.api, prefix); err != nil {
		return fmt.Errorf("%s: %w", s.api.Addr(), err)
	}
	answer, err := s.api.Raw(ctx, "/v1/agent/self", nil, 1<<20)
	if err != nil {
		return fmt.Errorf("%s: %w", s.api.Addr(), err)
	}
	var self struct {
		DebugConfig struct {
			DNSAddrs  []string
			DNSDomain string
		}
	}
	if err := json.Unmarshal(answer.Body, &self); err != nil {
		return fmt.Errorf("%s: the agent does not say where its DNS is: %w", s.api.Addr(), err)
	}
	s.domain = strings.TrimSuffix(self.DebugConfig.DNSDomain, ".") + "."
	for _, at := range self.DebugConfig.DNSAddrs {
		if address, is := strings.CutPrefix(at, "tcp://"); is {
			s.dns = s.reachable(address)
			return nil
		}
	}
	return fmt.Errorf("%s: the agent serves no DNS", s.api.Addr())
}

// reachable replaces a wildcard address by the host of the HTTP API.
func (s *compareSide) reachable(address string) string {
	at, err := netip.ParseAddrPort(address)
	api, urlErr := url.Parse(s.api.Addr())
	if err != nil || urlErr != nil || !at.Addr().IsUnspecified() || api.Hostname() == "" {
		return address
	}
	return net.JoinHostPort(api.Hostname(), fmt.Sprint(at.Port()))
}

const (
	maxDNSLookups = 16 // names resolved concurrently
	dnsTimeout    = 5 * time.Second
)

// resolveOnAll resolves names on each side, and returns one map from name to answer per side.
func resolveOnAll(ctx context.Context, names []string, sides ...*compareSide) ([]map[string]string, error) {
	out := make([]map[string]string, len(sides))
	for n, side := range sides {
		r := &net.Resolver{PreferGo: true, StrictErrors: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{Timeout: dnsTimeout}).DialContext(ctx, "tcp", side.dns) // TCP avoids truncation
		}}
		answers, errs := make([]string, len(names)), make([]error, len(names))
		var wg sync.WaitGroup
		slots := make(chan struct{}, maxDNSLookups)
		for i, name := range names {
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				answers[i], errs[i] = resolveName(ctx, r, name+side.domain)
			})
		}
		wg.Wait()
		if err := errors.Join(errs...); err != nil {
			return nil, fmt.Errorf("DNS of %s at %s: %w", side.api.Addr(), side.dns, err)
		}
		out[n] = map[string]string{}
		for i, name := range names {
			out[n][strings.TrimSuffix(name, ".")] = answers[i]
		}
	}
	return out, nil
}

// resolveName returns the sorted addresses of a name, followed by the SRV ports if it names a service.
func resolveName(ctx context.Context, r *net.Resolver, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	var parts []string
	addresses, err := r.LookupNetIP(ctx, "ip", name)
	if err != nil && !isNotFound(err) {
		return "", err
	}
	for _, a := range addresses {
		parts = append(parts, a.Unmap().String())
	}
	slices.Sort(parts)
	parts = slices.Compact(parts)
	if !strings.Contains(name, ".service.") {
		return strings.Join(parts, " "), nil
	}
	_, records, err := r.LookupSRV(ctx, "", "", name)
	if err != nil && !isNotFound(err) {
		return "", err
	}
	var ports []string
	for _, srv := range records {
		ports = append(ports, fmt.Sprintf(":%d", srv.Port))
	}
	slices.Sort(ports)
	return strings.Join(append(parts, ports...), " "), nil
}

func isNotFound(err error) bool {
	e, is := errors.AsType[*net.DNSError](err)
	return is && e.IsNotFound
}
