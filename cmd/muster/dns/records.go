package dns

import (
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

// recordFlags say which records are meant.
func recordFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "key", Usage: "only what `KEY` wrote"},
		&cli.StringFlag{Name: "type", Usage: "only records of `TYPE`, such as TXT"},
	}
}

func recordsOf(c *cli.Context) client.DNSRecords {
	return client.DNSRecords{Key: c.String("key"), Type: c.String("type"), Name: c.Args().First()}
}

func (s *shell) recordListCommand() *cli.Command {
	return &cli.Command{
		Name: "list", Usage: "list records", ArgsUsage: "[NAME]",
		Description: "NAME is relative to the domain, such as host.dhcp; *.dhcp means all below dhcp.",
		Flags:       console.ReadFlags(recordFlags()...),
		Action: func(c *cli.Context) error {
			if err := console.Arguments(c, 0, 1, "the name"); err != nil {
				return err
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			records, err := agent.DNSRecords(c.Context, recordsOf(c), console.Query(c))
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

func (s *shell) recordDeleteCommand() *cli.Command {
	return &cli.Command{
		Name: "delete", Usage: "delete records", ArgsUsage: "[NAME]",
		Description: "Name the records, their key, or both. *.dhcp means all below dhcp.",
		Flags:       console.AgentFlags(append(recordFlags(), console.DatacenterFlag())...),
		Action: func(c *cli.Context) error {
			if err := console.Arguments(c, 0, 1, "the name"); err != nil {
				return err
			}
			which := recordsOf(c)
			if which.Name == "" && which.Key == "" {
				return console.Usagef(c, "choose the records: a name, -key, or both")
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			gone, err := agent.DeleteDNSRecords(c.Context, which, c.String("datacenter"))
			if err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "Deleted %d records\n", gone)
			return nil
		},
	}
}
