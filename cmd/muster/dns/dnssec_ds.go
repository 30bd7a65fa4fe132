package dns

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/hostdns"
	"muster/cmd/muster/console"
)

// anchorForms are how resolvers want to be told what to trust.
var anchorForms = []struct {
	name, where string
	line        func(zone string, a api.DNSSECAnchor) string
}{
	{"ds", "DS record, for a parent zone", anchorLine(hostdns.Anchor.Resolved)},
	{"unbound", "unbound: /etc/unbound/unbound.conf.d/muster.conf, below server:", func(zone string, a api.DNSSECAnchor) string {
		return "    " + anchorLine(hostdns.Anchor.Unbound)(zone, a)
	}},
	{"dnsmasq", "dnsmasq: /etc/dnsmasq.d/muster.conf", anchorLine(hostdns.Anchor.Dnsmasq)},
	{"bind", "BIND: named.conf, within trust-anchors { };", func(zone string, a api.DNSSECAnchor) string {
		f := strings.Fields(a.DS)
		return fmt.Sprintf("    %s static-ds %s %s %s \"%s\";", zone, f[0], f[1], f[2], f[3])
	}},
	{"systemd-resolved", "systemd-resolved: /etc/dnssec-trust-anchors.d/muster.positive", anchorLine(hostdns.Anchor.Resolved)},
	{"knot-resolver", "Knot Resolver 5: kresd.conf", func(zone string, a api.DNSSECAnchor) string {
		return fmt.Sprintf("trust_anchors.add('%s DS %s')", zone, a.DS)
	}},
}

// anchorLine is a line that muster writes for a resolver itself, too.
func anchorLine(form func(hostdns.Anchor) string) func(string, api.DNSSECAnchor) string {
	return func(zone string, a api.DNSSECAnchor) string {
		return form(hostdns.Anchor{Zone: strings.TrimSuffix(zone, "."), DS: a.DS})
	}
}

func (s *shell) dnssecDSCommand() *cli.Command {
	names := make([]string, len(anchorForms))
	for i, f := range anchorForms {
		names[i] = f.name
	}
	return &cli.Command{
		Name:        "ds",
		Usage:       "print the DS records, and the trust anchors in the formats of resolvers",
		Description: "With -for, print only the lines, for a file.",
		Flags:       append(console.ReadFlags(), &cli.StringFlag{Name: "for", Usage: "print only the lines for `RESOLVER`: " + strings.Join(names, ", ")}),
		Action: s.AskAgent(func(c *cli.Context, agent *client.Client) error {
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

// printAnchors prints the trust anchors of all zones in each form, or in one alone.
func printAnchors(w io.Writer, zones []api.DNSSECZone, only string) {
	for _, f := range anchorForms {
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
