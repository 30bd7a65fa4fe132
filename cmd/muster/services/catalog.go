package services

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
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
					console.Linef(w, "%s", name)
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

func (s *commandSet) catalogNodesCommand() *cli.Command {
	return &cli.Command{
		Name:  "nodes",
		Usage: "list the nodes of the catalog",
		Flags: console.ReadFlags(
			console.SwitchFlag("detailed", "print whole ids, tagged addresses and meta"),
			&cli.StringFlag{Name: "service", Usage: "list only nodes with an instance of `SERVICE`"},
			&cli.StringFlag{Name: "near", Usage: "sort by distance from `NODE` (_agent: the agent's own)"},
			nodeMetaFlag(), console.FilterFlag(),
		),
		Action: s.catalogNodes,
	}
}

func (s *commandSet) catalogNodes(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	q := console.Query(c)
	q.Near, q.Filter = c.String("near"), c.String("filter")
	var err error
	if q.NodeMeta, err = nodeMeta(c); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	var nodes []api.Node
	if service := c.String("service"); service != "" {
		nodes, err = agent.NodesOf(c.Context, service, q)
	} else {
		nodes, err = agent.Nodes(c.Context, q)
	}
	if err != nil {
		return err
	}
	return s.Show(c, nodes, func(w io.Writer) {
		if len(nodes) == 0 {
			fmt.Fprintln(s.Stderr, s.NoResults("No nodes match the query."))
			return
		}
		console.Table(w, nodeRows(nodes, c.Bool("detailed")))
	})
}

func nodeRows(nodes []api.Node, detailed bool) [][]string {
	const shortID = 8 // enough to tell nodes apart by eye
	header := []string{"Node", "ID", "Address", "DC"}
	if detailed {
		header = append(header, "TaggedAddresses", "Meta")
	}
	rows := [][]string{header}
	for _, n := range nodes {
		row := []string{n.Node, n.ID, n.Address, n.Datacenter}
		if detailed {
			row = append(row, formatMap(n.TaggedAddresses), formatMap(n.Meta))
		} else if len(n.ID) > shortID {
			row[1] = n.ID[:shortID]
		}
		rows = append(rows, row)
	}
	return rows
}

func (s *commandSet) catalogServicesCommand() *cli.Command {
	return &cli.Command{
		Name:  "services",
		Usage: "list the services of the catalog",
		Flags: console.ReadFlags(
			&cli.StringFlag{Name: "node", Usage: "list only services with an instance on `NODE`"},
			console.SwitchFlag("tags", "print their tags too"),
			nodeMetaFlag(), console.FilterFlag(),
		),
		Action: s.catalogServices,
	}
}

func (s *commandSet) catalogServices(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	tags, err := s.serviceTags(c)
	if err != nil {
		return err
	}
	return s.Show(c, tags, func(w io.Writer) {
		if len(tags) == 0 {
			fmt.Fprintln(s.Stderr, s.NoResults("No services match the query."))
			return
		}
		var rows [][]string
		for _, name := range slices.Sorted(maps.Keys(tags)) {
			row := []string{name}
			if c.Bool("tags") {
				row = append(row, strings.Join(tags[name], ","))
			}
			rows = append(rows, row)
		}
		console.Table(w, rows)
	})
}

// serviceTags returns the tags of the selected services, by service name.
func (s *commandSet) serviceTags(c *cli.Context) (map[string][]string, error) {
	q := console.Query(c)
	q.Filter = c.String("filter")
	var err error
	if q.NodeMeta, err = nodeMeta(c); err != nil {
		return nil, err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return nil, err
	}
	node := c.String("node")
	if node == "" {
		return agent.Services(c.Context, q)
	}
	on, err := agent.NodeServices(c.Context, node, q)
	if err != nil {
		return nil, err
	}
	if on == nil {
		return nil, fmt.Errorf("there is no node %q", node)
	}
	tags := map[string][]string{}
	for _, i := range on.Services {
		tags[i.Service] = append(tags[i.Service], i.Tags...)
	}
	for name := range tags {
		slices.Sort(tags[name])
		tags[name] = slices.Compact(tags[name])
	}
	return tags, nil
}
