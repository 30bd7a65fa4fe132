// Package dns implements "muster dns" and "muster dnssec", which manage dynamic updates, cached answers and signed zones.
package dns

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Command returns "muster dns".
func Command(c *console.Console) *cli.Command {
	s := &commandSet{c}
	return &cli.Command{
		Name:  "dns",
		Usage: "keys and records of dynamic DNS updates, and the cache of forwarded answers",
		Subcommands: []*cli.Command{
			{
				Name: "keys", Usage: "keys for programs that write records or copy the zone",
				Subcommands: []*cli.Command{s.keyCreateCommand(), s.keyListCommand(), s.keyDeleteCommand()},
			},
			{
				Name: "records", Usage: "records that other programs wrote",
				Subcommands: []*cli.Command{s.recordListCommand(), s.recordDeleteCommand()},
			},
			s.flushCommand(),
		},
	}
}

func (s *commandSet) keyCreateCommand() *cli.Command {
	return &cli.Command{
		Name:      "create",
		Usage:     "create a key, and print it in the format of the program that will use it",
		ArgsUsage: "KEY",
		Description: "Each -name is relative to the domain, and * in it stands for one or more labels, as in *.dhcp or _acme-challenge.*\n" +
			"If a -name is a network, such as 10.1.0.0/16, the key may write the reverse names of its addresses.\n" +
			"The secret is printed only once. -update changes what an existing key may do, and keeps its secret.",
		Flags: console.AgentFlags(
			&cli.StringSliceFlag{Name: "name", Usage: "the key may write `NAME`; may be repeated"},
			console.SwitchFlag("transfer", "the key may copy the zone"),
			&cli.DurationFlag{Name: "lifetime", Usage: "remove a record that the key does not write again for `TIME`", DefaultText: "never"},
			&cli.StringFlag{Name: "algorithm", Usage: "`NAME` of the algorithm: hmac-sha256, hmac-sha384 or hmac-sha512", DefaultText: "hmac-sha256"},
			&cli.StringFlag{Name: "secret-file", Usage: "take the secret, in base64, from `FILE`; - is standard input", DefaultText: "random"},
			&cli.StringFlag{Name: "for", Value: "nsupdate", Usage: "print the key for `PROGRAM`: " + strings.Join(keyPrograms(), ", ")},
			console.SwitchFlag("update", "change an existing key"),
			console.DatacenterFlag(),
		),
		Action: s.createDNSKey,
	}
}

func (s *commandSet) createDNSKey(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 1, "the name of the key"); err != nil {
		return err
	}
	write, known := keyWriters[c.String("for")]
	if !known {
		return console.Usagef(c, "-for %q is not one of %s", c.String("for"), strings.Join(keyPrograms(), ", "))
	}
	key := api.DNSKey{Name: c.Args().First(), Algorithm: c.String("algorithm"), Names: c.StringSlice("name"), Transfer: c.Bool("transfer")}
	if c.Duration("lifetime") != 0 {
		key.Lifetime = c.Duration("lifetime").String()
	}
	if file := c.String("secret-file"); file != "" {
		text, err := s.ReadFile(file)
		if err != nil {
			return err
		}
		if key.Secret, err = base64.StdEncoding.DecodeString(strings.TrimSpace(text)); err != nil {
			return console.Usagef(c, "-secret-file: the secret is not in base64")
		}
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	created, err := agent.SetDNSKey(c.Context, key, c.Bool("update"), c.String("datacenter"))
	if err != nil {
		return err
	}
	if len(created.Secret) == 0 {
		fmt.Fprintf(s.Stdout, "Key %q is changed\n", created.Name)
		return nil
	}
	write(s.Stdout, &created, base64.StdEncoding.EncodeToString(created.Secret))
	return nil
}

// keyWriters print a TSIG key in the format of each program.
var keyWriters = map[string]func(w io.Writer, k *api.DNSKey, secret string){
	"nsupdate": writeKeyFile, "dhcpd": writeKeyFile, "bind": writeKeyFile, "knot": writeKnotKey, "nsd": writeNSDKey,
	"kea": func(w io.Writer, k *api.DNSKey, secret string) {
		fmt.Fprintf(w, "\"tsig-keys\": [ { \"name\": %q, \"algorithm\": %q, \"secret\": %q } ]\n", k.Name, strings.ToUpper(k.Algorithm), secret)
	},
	"lego": func(w io.Writer, k *api.DNSKey, secret string) {
		fmt.Fprintf(w, "RFC2136_TSIG_KEY=%s\nRFC2136_TSIG_ALGORITHM=%s.\nRFC2136_TSIG_SECRET=%s\n", k.Name, k.Algorithm, secret)
	},
	"certbot": func(w io.Writer, k *api.DNSKey, secret string) {
		fmt.Fprintf(w, "dns_rfc2136_name = %s\ndns_rfc2136_algorithm = %s\ndns_rfc2136_secret = %s\n", k.Name, strings.ToUpper(k.Algorithm), secret)
	},
}

func writeKnotKey(w io.Writer, k *api.DNSKey, secret string) {
	fmt.Fprintf(w, "key:\n  - id: %s\n    algorithm: %s\n    secret: %s\n", k.Name, k.Algorithm, secret)
}

func writeNSDKey(w io.Writer, k *api.DNSKey, secret string) {
	fmt.Fprintf(w, "key:\n    name: %s\n    algorithm: %s\n    secret: %q\n", k.Name, k.Algorithm, secret)
}

func writeKeyFile(w io.Writer, k *api.DNSKey, secret string) {
	fmt.Fprintf(w, "key %q {\n\talgorithm %s;\n\tsecret %q;\n};\n", k.Name, k.Algorithm, secret)
}

func keyPrograms() []string {
	return []string{"nsupdate", "dhcpd", "bind", "knot", "nsd", "kea", "lego", "certbot"}
}

func (s *commandSet) keyListCommand() *cli.Command {
	return &cli.Command{
		Name: "list", Usage: "list keys", Flags: console.ReadFlags(),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			keys, err := agent.DNSKeys(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			return s.Show(c, keys, func(w io.Writer) {
				rows := [][]string{{"Key", "Algorithm", "May Write", "Lifetime", "Records"}}
				for _, k := range keys {
					may := slices.Clone(k.Names)
					if k.Transfer {
						may = append(may, "(copies the zone)")
					}
					rows = append(rows, []string{k.Name, k.Algorithm, strings.Join(may, " "), cmp.Or(k.Lifetime, "-"), strconv.Itoa(k.Records)})
				}
				console.Table(w, rows)
			})
		}),
	}
}

func (s *commandSet) keyDeleteCommand() *cli.Command {
	return &cli.Command{
		Name: "delete", Usage: "delete a key; its records stay", ArgsUsage: "KEY", Flags: console.AgentFlags(console.DatacenterFlag()),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 1, 1, "the name of the key"); err != nil {
				return err
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			name := c.Args().First()
			left, err := agent.DeleteDNSKey(c.Context, name, c.String("datacenter"))
			if err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "Key %q is deleted\n", name)
			if left > 0 {
				fmt.Fprintf(s.Stderr, "%d records of it stay; \"%s dns records delete -key %s\" deletes them\n", left, s.Name, name)
			}
			return nil
		},
	}
}

// recordFlags returns the flags that select records.
func recordFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "key", Usage: "only what `KEY` wrote"},
		&cli.StringFlag{Name: "type", Usage: "only records of `TYPE`, such as TXT"},
	}
}

func selectedRecords(c *cli.Context) client.DNSRecords {
	return client.DNSRecords{Key: c.String("key"), Type: c.String("type"), Name: c.Args().First()}
}

func (s *commandSet) recordListCommand() *cli.Command {
	return &cli.Command{
		Name: "list", Usage: "list records", ArgsUsage: "[NAME]",
		Description: "NAME is relative to the domain, such as host.dhcp; *.dhcp means all below dhcp.",
		Flags:       console.ReadFlags(recordFlags()...),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 1, "the name"); err != nil {
				return err
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			records, err := agent.DNSRecords(c.Context, selectedRecords(c), console.Query(c))
			if err != nil {
				return err
			}
			return s.Show(c, records, func(w io.Writer) { printDNSRecords(w, records) })
		},
	}
}

func printDNSRecords(w io.Writer, records []api.DNSRecord) {
	rows := [][]string{{"Name", "TTL", "Type", "Data", "Key", "Written", "Until"}}
	for _, r := range records {
		until := "-"
		if r.Ends != nil {
			until = r.Ends.UTC().Format(time.RFC3339)
		}
		rows = append(rows, []string{r.Name, strconv.FormatUint(uint64(r.TTL), 10), r.Type, r.Data, r.Key, r.Written.UTC().Format(time.RFC3339), until})
	}
	console.Table(w, rows)
}

func (s *commandSet) recordDeleteCommand() *cli.Command {
	return &cli.Command{
		Name: "delete", Usage: "delete records", ArgsUsage: "[NAME]",
		Description: "Select the records by NAME, by the -key that wrote them, or by both. The NAME *.dhcp means all names below dhcp.",
		Flags:       console.AgentFlags(append(recordFlags(), console.DatacenterFlag())...),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 1, "the name"); err != nil {
				return err
			}
			which := selectedRecords(c)
			if which.Name == "" && which.Key == "" {
				return console.Usagef(c, "choose the records: a name, -key, or both")
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			deleted, err := agent.DeleteDNSRecords(c.Context, which, c.String("datacenter"))
			if err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "Deleted %d records\n", deleted)
			return nil
		},
	}
}
