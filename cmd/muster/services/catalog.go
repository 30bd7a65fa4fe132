package services

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) catalogCommand() *cli.Command {
	return &cli.Command{
		Name:  "catalog",
		Usage: "list datacenters, nodes and services",
		Subcommands: []*cli.Command{
			s.catalogDatacentersCommand(), s.catalogNodesCommand(), s.catalogServicesCommand(),
		},
	}
}

func (s *commandSet) catalogDatacentersCommand() *cli.Command {
	return &cli.Command{
		Name:  "datacenters",
		Usage: "list the known datacenters, the nearest first",
		Flags: console.ReadFlags(),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			names, err := agent.Datacenters(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			return s.Show(c, names, func(w io.Writer) {
				for _, name := range names {
					fmt.Fprintln(w, name)
				}
			})
		}),
	}
}

func nodeMetaFlag() cli.Flag {
	return &cli.StringSliceFlag{Name: "node-meta", Usage: "list only nodes with this `KEY=VALUE` in their meta (repeatable)"}
}

// keyValues parses the KEY=VALUE arguments of a flag.
func keyValues(c *cli.Context, flag string) (map[string]string, error) {
	out := map[string]string{}
	for _, text := range c.StringSlice(flag) {
		key, value, ok := strings.Cut(text, "=")
		if !ok || key == "" {
			return nil, console.Usagef(c, "-%s %q is not KEY=VALUE", flag, text)
		}
		out[key] = value
	}
	return out, nil
}

// nodeMeta returns the values of -node-meta in the API's form, KEY:VALUE.
func nodeMeta(c *cli.Context) ([]string, error) {
	meta, err := keyValues(c, "node-meta")
	if err != nil {
		return nil, err
	}
	var out []string
	for _, key := range slices.Sorted(maps.Keys(meta)) {
		out = append(out, key+":"+meta[key])
	}
	return out, nil
}

// formatMap prints a map on one line, sorted by key.
func formatMap(m map[string]string) string {
	var out []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, key+"="+m[key])
	}
	return strings.Join(out, ",")
}
