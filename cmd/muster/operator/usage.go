package operator

import (
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) usageInstancesCommand() *cli.Command {
	return &cli.Command{
		Name:  "instances",
		Usage: "count nodes, services and their instances",
		Flags: console.ReadFlags(console.SwitchFlag("all-datacenters", "include all known datacenters")),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			q := console.Query(c)
			q.Global = c.Bool("all-datacenters")
			usage, err := agent.Usage(c.Context, q)
			if err != nil {
				return err
			}
			return s.Show(c, usage, func(w io.Writer) {
				rows := [][]string{{"DC", "Nodes", "Services", "Service instances"}}
				for _, dc := range slices.Sorted(maps.Keys(usage.Usage)) {
					u := usage.Usage[dc]
					rows = append(rows, []string{dc, strconv.Itoa(u.Nodes), strconv.Itoa(u.Services), strconv.Itoa(u.ServiceInstances)})
				}
				console.Table(w, rows)
			})
		}),
	}
}
