// Package operator implements "muster operator", which manages the servers of a cluster.
package operator

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Command returns "muster operator".
func Command(c *console.Console) *cli.Command {
	s := &commandSet{c}
	return &cli.Command{
		Name:  "operator",
		Usage: "manage the servers of a cluster",
		Subcommands: []*cli.Command{
			{
				Name: "autopilot", Usage: "automatic management of servers: settings and health",
				Subcommands: []*cli.Command{s.autopilotGetCommand(), s.autopilotHealthCommand(), s.autopilotSetCommand(), s.autopilotStateCommand()},
			},
			{
				Name: "brake", Usage: "list and lift brakes, which keep failing instances in DNS when too many fail at once",
				Subcommands: []*cli.Command{s.brakeListCommand(), s.brakeLiftCommand()},
			},
			s.datacenterCommand(),
			{
				Name: "raft", Usage: "the servers that take part in raft",
				Subcommands: []*cli.Command{s.raftListCommand(), s.raftRemoveCommand(), s.raftTransferCommand()},
			},
			{
				Name: "usage", Usage: "count what the cluster holds",
				Subcommands: []*cli.Command{s.usageInstancesCommand()},
			},
		},
	}
}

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

func (s *commandSet) brakeListCommand() *cli.Command {
	return &cli.Command{
		Name:        "list",
		Usage:       "list the services with an active brake",
		Description: "The brake keeps failing instances in DNS answers when too many fail at once.",
		Flags:       console.ReadFlags(),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			brakes, err := agent.Brakes(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			return s.ShowWithAdvice(c, brakes, func(w, advice io.Writer) {
				if len(brakes) == 0 {
					fmt.Fprintln(advice, "No brake is active.")
					return
				}
				rows := [][]string{{"Service", "Failed", "Of", "Allowed", "Since Index", "Lifted"}}
				for _, b := range brakes {
					rows = append(rows, []string{
						b.Service, strconv.Itoa(b.Failed), strconv.Itoa(b.Of), fmt.Sprintf("%d%%", b.Percent),
						strconv.FormatUint(b.Index, 10), strconv.FormatBool(b.Lifted),
					})
				}
				console.Table(w, rows)
			})
		}),
	}
}

func (s *commandSet) brakeLiftCommand() *cli.Command {
	return &cli.Command{
		Name:        "lift",
		Usage:       "release the brake: DNS leaves out the failing instances of a service",
		ArgsUsage:   "SERVICE",
		Description: "The brake stays off until the service has recovered.",
		Flags:       console.AgentFlags(console.DatacenterFlag()),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 1, 1, "the name of a service"); err != nil {
				return err
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			if err := agent.LiftBrake(c.Context, c.Args().First(), c.String("datacenter")); err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "The brake of service %q is lifted\n", c.Args().First())
			return nil
		},
	}
}

func (s *commandSet) raftListCommand() *cli.Command {
	return &cli.Command{
		Name:        "list-peers",
		Usage:       "list the servers of the raft configuration",
		Description: "If there is no leader, use -stale.",
		Flags:       console.ReadFlags(),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			raft, err := agent.RaftConfiguration(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			return s.Show(c, raft, func(w io.Writer) { console.Table(w, peerRows(raft.Servers)) })
		}),
	}
}

func peerRows(peers []api.RaftPeer) [][]string {
	var leader uint64
	for _, p := range peers {
		if p.Leader {
			leader = p.LastIndex
		}
	}
	rows := [][]string{{"Node", "ID", "Address", "State", "Voter", "RaftProtocol", "Commit Index", "Trails Leader By"}}
	for _, p := range peers {
		state, index := "follower", "-"
		switch {
		case p.Dead:
			state = "dead"
		case p.Leader:
			state = "leader"
		}
		if p.LastIndex > 0 {
			index = strconv.FormatUint(p.LastIndex, 10)
		}
		rows = append(rows, []string{p.Node, p.ID, p.Address, state, strconv.FormatBool(p.Voter), p.ProtocolVersion, index, formatLag(p, leader)})
	}
	return rows
}

// formatLag prints how many entries a server's log is behind the leader's.
func formatLag(p api.RaftPeer, leader uint64) string {
	switch {
	case p.Leader || p.Dead || p.LastIndex == 0 || leader == 0:
		return "-"
	case leader == p.LastIndex+1:
		return "1 commit"
	}
	return fmt.Sprintf("%d commits", max(leader, p.LastIndex)-p.LastIndex)
}

func (s *commandSet) raftRemoveCommand() *cli.Command {
	return &cli.Command{
		Name:  "remove-peer",
		Usage: "remove a server that is gone for good from the raft configuration",
		Description: "If the server is still listed by \"muster members\", use force-leave, which also does this.\n" +
			"A running server rejoins by itself: stop it first.",
		Flags: console.AgentFlags(console.DatacenterFlag(),
			&cli.StringFlag{Name: "address", Usage: "the server at `IP:PORT`"},
			&cli.StringFlag{Name: "id", Usage: "the server with `ID`"},
		),
		Action: s.raftRemove,
	}
}

func (s *commandSet) raftRemove(c *cli.Context) error {
	id, address, dc := c.String("id"), c.String("address"), c.String("datacenter")
	switch {
	case c.NArg() > 0:
		return console.CheckArgs(c, 0, 0)
	case id == "" && address == "":
		return console.Usagef(c, "-id or -address is missing (list-peers shows them)")
	case id != "" && address != "":
		return console.Usagef(c, "-id and -address cannot be combined")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	if id != "" {
		if err := agent.RemoveRaftPeerByID(c.Context, id, dc); err != nil {
			return err
		}
		fmt.Fprintf(s.Stdout, "Removed peer with id %q\n", id)
		return nil
	}
	if err := agent.RemoveRaftPeerAt(c.Context, address, dc); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Removed peer with address %q\n", address)
	return nil
}

func (s *commandSet) raftTransferCommand() *cli.Command {
	return &cli.Command{
		Name:  "transfer-leader",
		Usage: "transfer the leadership to another server",
		Flags: console.AgentFlags(console.DatacenterFlag(), &cli.StringFlag{Name: "id", Usage: "the server with `ID`", DefaultText: "the most up to date"}),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			if err := agent.TransferLeader(c.Context, c.String("id"), c.String("datacenter")); err != nil {
				return err
			}
			fmt.Fprintln(s.Stdout, "Success")
			return nil
		}),
	}
}
