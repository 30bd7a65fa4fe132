package dns

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/zonekeys"
	"muster/cmd/internal/tools/hostdns"
	"muster/cmd/muster/console"
)

// DNSSECCommand returns "muster dnssec".
func DNSSECCommand(c *console.Console) *cli.Command {
	s := &commandSet{c}
	return &cli.Command{
		Name: "dnssec", Usage: "sign the DNS zones, so that resolvers notice changed answers",
		Subcommands: []*cli.Command{
			s.dnssecEnableCommand(), s.dnssecStatusCommand(), s.dnssecDSCommand(), s.dnssecRollCommand(),
			s.dnssecExportCommand(), s.dnssecImportCommand(), s.dnssecDisableCommand(),
		},
	}
}

func (s *commandSet) dnssecEnableCommand() *cli.Command {
	return &cli.Command{
		Name:        "enable",
		Usage:       "make a key and sign the zones",
		Description: "Clients that do not ask for signatures see no change. Resolvers validate once they have a trust anchor, which `muster dnssec ds` prints.",
		Flags: console.AgentFlags(
			&cli.DurationFlag{Name: "hold-down", Usage: "resolvers that follow RFC 5011 trust a new key after `TIME`", Value: zonekeys.DefaultHoldDown},
			forceSigningFlag(), console.DatacenterFlag(),
		),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			enable := agent.EnableDNSSEC
			if c.Bool("force") {
				enable = agent.ForceEnableDNSSEC
			}
			if err := enable(c.Context, c.Duration("hold-down"), c.String("datacenter")); err != nil {
				return err
			}
			fmt.Fprintln(s.Stdout, "The DNS zones are signed. Give resolvers the trust anchors that `muster dnssec ds` prints.")
			return nil
		}),
	}
}

func forceSigningFlag() cli.Flag {
	return console.SwitchFlag("force", "sign the zones even though secondaries that are not in dns_config.transfer.signers will get no more transfers")
}

func (s *commandSet) dnssecStatusCommand() *cli.Command {
	return &cli.Command{
		Name:  "status",
		Usage: "list the keys, and what happens to them next",
		Flags: console.ReadFlags(),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			status, err := agent.DNSSEC(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			return s.ShowWithAdvice(c, status, func(w, advice io.Writer) { printDNSSEC(w, advice, status) })
		}),
	}
}

func printDNSSEC(w, advice io.Writer, d *api.DNSSEC) {
	if !d.Signed {
		fmt.Fprintln(w, "The DNS zones are not signed.")
		return
	}
	rows := [][]string{{"Key", "State", "Since", "Next"}}
	for _, k := range d.Keys {
		next := "-"
		switch {
		case k.Next != nil:
			next = nextStates[k.State] + " " + k.Next.UTC().Format(time.DateTime) + "Z"
		case k.State == string(zonekeys.Leaving):
			next = "revoked after `muster dnssec roll -confirm`"
		}
		rows = append(rows, []string{fmt.Sprint(k.KeyTag), k.State, k.Since.UTC().Format(time.DateTime) + "Z", next})
	}
	console.Table(w, rows)
	for _, z := range d.Zones {
		fmt.Fprintf(w, "%s is signed\n", z.Name)
	}
	if d.Restored {
		fmt.Fprintln(advice, "The keys come from a snapshot that was restored. See whether resolvers have the trust anchors of `muster dnssec ds`.")
	}
}

// nextStates maps a key's state to the one that it enters on schedule.
var nextStates = map[string]string{
	string(zonekeys.Coming): "active", string(zonekeys.Leaving): "revoked", string(zonekeys.Revoked): "deleted",
}

func (s *commandSet) dnssecRollCommand() *cli.Command {
	return &cli.Command{
		Name:  "roll",
		Usage: "replace the key step by step, without an interruption",
		Description: "The new key starts to sign after a day. The old key remains a trust anchor until you run this command with -confirm,\n" +
			"to say that all resolvers have the new key. With -timed, the old key is removed automatically instead, once resolvers\n" +
			"that follow RFC 5011 have had time to learn the new key.",
		Flags: console.AgentFlags(
			console.SwitchFlag("confirm", "all resolvers have the new trust anchor: remove the old key"),
			console.SwitchFlag("timed", "all resolvers follow RFC 5011: remove the old key automatically"),
			console.DatacenterFlag(),
		),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			switch {
			case c.Bool("confirm") && c.Bool("timed"):
				return console.Usagef(c, "use either -confirm or -timed")
			case c.Bool("confirm"):
				if err := agent.ConfirmDNSSEC(c.Context, c.String("datacenter")); err != nil {
					return err
				}
				fmt.Fprintln(s.Stdout, "The old key is revoked as soon as no answer needs it. `muster dnssec status` says when.")
				return nil
			}
			if err := agent.RollDNSSEC(c.Context, c.Bool("timed"), c.String("datacenter")); err != nil {
				return err
			}
			fmt.Fprintln(s.Stdout, "A new key is published. `muster dnssec ds` prints the trust anchors of both.")
			return nil
		}),
	}
}

func (s *commandSet) dnssecDisableCommand() *cli.Command {
	return &cli.Command{
		Name:  "disable",
		Usage: "stop signing the zones, once no resolver has a trust anchor",
		Description: "Resolvers that still have a trust anchor then reject all answers. So this command first prints what to remove, and changes nothing " +
			"without -anchors-removed.",
		Flags: console.AgentFlags(console.SwitchFlag("anchors-removed", "no resolver has a trust anchor any more, and no parent zone a DS record"), console.DatacenterFlag()),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			dc := c.String("datacenter")
			if c.Bool("anchors-removed") {
				if err := agent.DisableDNSSEC(c.Context, dc); err != nil {
					return err
				}
				fmt.Fprintln(s.Stdout, "The DNS zones are no longer signed, and their keys are deleted.")
				return nil
			}
			status, err := agent.DNSSEC(c.Context, client.Query{Datacenter: dc})
			if err != nil {
				return err
			}
			if !status.Signed {
				return errors.New("the DNS zones are not signed")
			}
			fmt.Fprintln(s.Stderr, "Remove these trust anchors from all resolvers, reload them, and wait for a day if a parent zone has a DS record.")
			fmt.Fprintln(s.Stderr, "Where `muster resolver apply` wrote them, `muster resolver apply -no-trust-anchors` removes them.")
			printAnchors(s.Stdout, status.Zones, "")
			fmt.Fprintln(s.Stderr, "\nThen: muster dnssec disable -anchors-removed")
			return nil
		}),
	}
}

// anchorFormats lists the trust anchor syntax of each resolver.
var anchorFormats = []struct {
	name, where string
	line        func(zone string, a api.DNSSECAnchor) string
}{
	{"ds", "DS record, for a parent zone", anchorLine(hostdns.Anchor.Resolved)},
	{"unbound", "unbound: /etc/unbound/unbound.conf.d/muster.conf, below server:. Each stub-zone needs stub-no-cache: yes", func(zone string, a api.DNSSECAnchor) string {
		return "    " + anchorLine(hostdns.Anchor.Unbound)(zone, a)
	}},
	{"dnsmasq", "dnsmasq: /etc/dnsmasq.d/muster.conf", anchorLine(hostdns.Anchor.Dnsmasq)},
	{"bind", "BIND: named.conf, within trust-anchors { };", func(zone string, a api.DNSSECAnchor) string {
		f := strings.Fields(a.DS)
		return fmt.Sprintf("    %s static-ds %s %s %s \"%s\";", zone, f[0], f[1], f[2], f[3])
	}},
	{"systemd-resolved", "systemd-resolved: /etc/dnssec-trust-anchors.d/muster.positive", anchorLine(hostdns.Anchor.Resolved)},
	{"knot-resolver", "Knot Resolver 5: kresd.conf. Each zone needs the flag NO_CACHE", func(zone string, a api.DNSSECAnchor) string {
		return fmt.Sprintf("trust_anchors.add('%s DS %s')", zone, a.DS)
	}},
}

// anchorLine adapts a format that "muster resolver apply" also writes.
func anchorLine(form func(hostdns.Anchor) string) func(string, api.DNSSECAnchor) string {
	return func(zone string, a api.DNSSECAnchor) string {
		return form(hostdns.Anchor{Zone: strings.TrimSuffix(zone, "."), DS: a.DS})
	}
}

func (s *commandSet) dnssecDSCommand() *cli.Command {
	names := make([]string, len(anchorFormats))
	for i, f := range anchorFormats {
		names[i] = f.name
	}
	return &cli.Command{
		Name:        "ds",
		Usage:       "print the DS records, and the trust anchors in the formats of resolvers",
		Description: "With -for, it prints only the lines for one resolver, so that you can redirect them to a file.",
		Flags:       append(console.ReadFlags(), &cli.StringFlag{Name: "for", Usage: "print only the lines for `RESOLVER`: " + strings.Join(names, ", ")}),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			only := c.String("for")
			if only != "" && !slices.Contains(names, only) {
				return console.Usagef(c, "-for %q is not one of %s", only, strings.Join(names, ", "))
			}
			status, err := agent.DNSSEC(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			if !status.Signed {
				return errors.New("the DNS zones are not signed; `muster dnssec enable` makes a key")
			}
			return s.Show(c, status.Zones, func(w io.Writer) { printAnchors(w, status.Zones, only) })
		}),
	}
}

// printAnchors prints the trust anchors of all zones in every format, or in the one named by only.
func printAnchors(w io.Writer, zones []api.DNSSECZone, only string) {
	for _, f := range anchorFormats {
		if only != "" && f.name != only {
			continue
		}
		if only == "" {
			fmt.Fprintf(w, "\n# %s\n", f.where)
		}
		for _, z := range zones {
			for _, a := range z.Anchors {
				fmt.Fprintln(w, f.line(z.Name, a))
			}
		}
	}
}

func (s *commandSet) dnssecExportCommand() *cli.Command {
	return &cli.Command{
		Name:  "export",
		Usage: "print the keys with their private parts",
		Description: "For `muster dnssec import` in another datacenter with the same domain. Anyone with the keys can forge answers.\n" +
			"With -bind, write them to files for name servers that sign the zones themselves: BIND, and Knot DNS with `keymgr ZONE import-bind`.",
		Flags: console.AgentFlags(&cli.StringFlag{Name: "bind", Usage: "write K*.key, K*.private and K*.state for each zone to `DIR`"}, console.DatacenterFlag()),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			q := client.Query{Datacenter: c.String("datacenter")}
			set, err := agent.ExportZoneKeys(c.Context, q)
			if err != nil {
				return err
			}
			dir := c.String("bind")
			if dir == "" {
				out := json.NewEncoder(s.Stdout)
				out.SetIndent("", "  ")
				return out.Encode(set)
			}
			status, err := agent.DNSSEC(c.Context, q)
			if err != nil {
				return err
			}
			return writeBindKeys(dir, status.Zones, set)
		}),
	}
}

func (s *commandSet) dnssecImportCommand() *cli.Command {
	return &cli.Command{
		Name:      "import",
		Usage:     "sign the zones with the keys of another datacenter",
		ArgsUsage: "FILE",
		Description: "FILE contains the output of `muster dnssec export` there; - is standard input. The keys replace those in use. " +
			"During a rollover, import them within a day after its start, before the new key starts to sign.",
		Flags: console.AgentFlags(forceSigningFlag(), console.DatacenterFlag()),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 1, 1, "the file with the keys"); err != nil {
				return err
			}
			keys, err := s.ReadFile(c.Args().First())
			if err != nil {
				return err
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			importKeys := agent.ImportZoneKeys
			if c.Bool("force") {
				importKeys = agent.ForceImportZoneKeys
			}
			if err := importKeys(c.Context, []byte(keys), c.String("datacenter")); err != nil {
				return err
			}
			fmt.Fprintln(s.Stdout, "The DNS zones are signed with the imported keys.")
			return nil
		},
	}
}
