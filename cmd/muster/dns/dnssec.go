package dns

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/zonekeys"
	"muster/cmd/muster/console"
)

// DNSSECCommand returns "muster dnssec".
func DNSSECCommand(c *console.Console) *cli.Command {
	s := &shell{c}
	return &cli.Command{
		Name: "dnssec", Usage: "sign the DNS zones, so that resolvers notice changed answers",
		Subcommands: []*cli.Command{
			s.dnssecEnableCommand(), s.dnssecStatusCommand(), s.dnssecDSCommand(), s.dnssecRollCommand(),
			s.dnssecExportCommand(), s.dnssecImportCommand(), s.dnssecDisableCommand(),
		},
	}
}

func (s *shell) dnssecEnableCommand() *cli.Command {
	return &cli.Command{
		Name:  "enable",
		Usage: "make a key and sign the zones",
		Description: "Clients that do not ask for signatures see no change. Resolvers validate once they have a trust anchor, which `muster dnssec ds` prints.\n" +
			"Upgrade all client agents first: older ones answer without signatures.",
		Flags: console.AgentFlags(
			&cli.DurationFlag{Name: "hold-down", Usage: "resolvers that follow RFC 5011 trust a new key after `TIME`", Value: zonekeys.DefaultHoldDown},
			console.DatacenterFlag(),
		),
		Action: s.AskAgent(func(c *cli.Context, agent *client.Client) error {
			if err := agent.EnableDNSSEC(c.Context, c.Duration("hold-down"), c.String("datacenter")); err != nil {
				return err
			}
			fmt.Fprintln(s.Stdout, "The DNS zones are signed. Give resolvers the trust anchors that `muster dnssec ds` prints.")
			return nil
		}),
	}
}

func (s *shell) dnssecStatusCommand() *cli.Command {
	return &cli.Command{
		Name:  "status",
		Usage: "list the keys, and what happens to them next",
		Flags: console.ReadFlags(),
		Action: s.AskAgent(func(c *cli.Context, agent *client.Client) error {
			status, err := agent.DNSSEC(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			return s.Show(c, status, func(w io.Writer) { printDNSSEC(w, status) })
		}),
	}
}

func printDNSSEC(w io.Writer, d *api.DNSSEC) {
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
		fmt.Fprintln(w, "The keys come from a snapshot that was restored. See whether resolvers have the trust anchors of `muster dnssec ds`.")
	}
}

// nextStates says what becomes of a key by time.
var nextStates = map[string]string{
	string(zonekeys.Coming): "active", string(zonekeys.Leaving): "revoked", string(zonekeys.Revoked): "deleted",
}

func (s *shell) dnssecRollCommand() *cli.Command {
	return &cli.Command{
		Name:  "roll",
		Usage: "replace the key step by step, without an interruption",
		Description: "The new key starts to sign after a day. The old one remains a trust anchor until you confirm with -confirm that all resolvers have the new one, " +
			"or with -timed until resolvers that follow RFC 5011 have learned it by themselves.",
		Flags: console.AgentFlags(
			console.SwitchFlag("confirm", "all resolvers have the new trust anchor: remove the old key"),
			console.SwitchFlag("timed", "all resolvers follow RFC 5011: remove the old key automatically"),
			console.DatacenterFlag(),
		),
		Action: s.AskAgent(func(c *cli.Context, agent *client.Client) error {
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

func (s *shell) dnssecDisableCommand() *cli.Command {
	return &cli.Command{
		Name:  "disable",
		Usage: "stop signing the zones, once no resolver has a trust anchor",
		Description: "Resolvers that still have a trust anchor then reject all answers. So this command first prints what to remove, and changes nothing " +
			"without -anchors-removed.",
		Flags: console.AgentFlags(console.SwitchFlag("anchors-removed", "no resolver has a trust anchor any more, and no parent zone a DS record"), console.DatacenterFlag()),
		Action: s.AskAgent(func(c *cli.Context, agent *client.Client) error {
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
			fmt.Fprintln(s.Stdout, "Remove these trust anchors from all resolvers, reload them, and wait for a day if a parent zone has a DS record.")
			fmt.Fprintln(s.Stdout, "Where `muster resolver apply` wrote them, `muster resolver apply -no-trust-anchors` removes them.")
			printAnchors(s.Stdout, status.Zones, "")
			fmt.Fprintln(s.Stdout, "\nThen: muster dnssec disable -anchors-removed")
			return nil
		}),
	}
}
