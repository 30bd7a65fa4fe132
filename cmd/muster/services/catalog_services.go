package services

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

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
