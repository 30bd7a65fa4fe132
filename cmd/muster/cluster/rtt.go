package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *shell) rttCommand() *cli.Command {
	return &cli.Command{
		Name:      "rtt",
		Usage:     "estimate the round trip between two nodes",
		UsageText: s.Name + " rtt [options] NODE1 [NODE2]",
		Description: "NODE2 is the agent's own node unless given. The estimate comes from earlier pings; nothing is sent now.\n" +
			"With -wan both are servers, written as NODE.DATACENTER.",
		Flags:  console.AgentFlags(console.SwitchFlag("wan", "estimate between servers, of any datacenters")),
		Action: s.rtt,
	}
}

func (s *shell) rtt(c *cli.Context) error {
	if err := console.Arguments(c, 1, 2, "NODE1", "NODE2"); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	nodes, wan := c.Args().Slice(), c.Bool("wan")
	if len(nodes) == 1 {
		self, err := agent.Self(c.Context)
		if err != nil {
			return err
		}
		own := self.Config.NodeName
		if wan {
			own += "." + self.Config.Datacenter
		}
		nodes = append(nodes, own)
	}
	find, source := placesInLAN, "LAN"
	if wan {
		for _, n := range nodes {
			if node, dc, _ := strings.Cut(n, "."); node == "" || dc == "" {
				return console.Usagef(c, "%q: with -wan a server is written NODE.DATACENTER", n)
			}
		}
		find, source = placesInWAN, "WAN"
	}
	places, err := find(c.Context, agent)
	if err != nil {
		return err
	}
	var ends [2]api.CoordinateEntry
	for i, name := range nodes {
		at := slices.IndexFunc(places, func(e api.CoordinateEntry) bool { return strings.EqualFold(e.Node, name) })
		if at < 0 {
			return fmt.Errorf("there is no coordinate of %q", name)
		}
		ends[i] = places[at]
	}
	rtt, err := ends[0].RTT(ends[1])
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Estimated %s <-> %s rtt: %.3f ms (using %s coordinates)\n", nodes[0], nodes[1], rtt.Seconds()*1000, source)
	return nil
}

// placesInLAN returns where the nodes of the agent's datacenter are.
func placesInLAN(ctx context.Context, agent *client.Client) ([]api.CoordinateEntry, error) {
	return agent.Coordinates(ctx, client.Query{})
}

// placesInWAN returns where the servers of all datacenters are, as NODE.DATACENTER.
func placesInWAN(ctx context.Context, agent *client.Client) ([]api.CoordinateEntry, error) {
	datacenters, err := agent.CoordinateDatacenters(ctx)
	var out []api.CoordinateEntry
	for _, dc := range datacenters {
		for _, e := range dc.Coordinates {
			e.Node += "." + dc.Datacenter
			out = append(out, e)
		}
	}
	return out, err
}
