// Package cluster implements the commands for agents and their membership: members, joining and leaving, gossip keys,
// round-trip times and events.
package cluster

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/catalog/stats"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Commands returns the commands of this package.
func Commands(c *console.Console) []*cli.Command {
	s := &commandSet{c}
	return []*cli.Command{
		s.eventCommand(), s.forceLeaveCommand(), s.infoCommand(), s.joinCommand(), s.keygenCommand(), s.keyringCommand(), s.leaveCommand(),
		s.membersCommand(), s.reloadCommand(), s.rttCommand(),
	}
}

func (s *commandSet) infoCommand() *cli.Command {
	return &cli.Command{
		Name:   "info",
		Usage:  "print the agent's internal state",
		Flags:  console.AgentFlags(console.FormatFlag()),
		Action: s.info,
	}
}

func (s *commandSet) info(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	self, err := agent.Self(c.Context)
	if err != nil {
		return err
	}

	delete(self.Stats, string(stats.CodesGroup))
	return s.Show(c, self.Stats, func(w io.Writer) {
		indent := "    "
		if s.CalledAsConsul() {
			deleteMisleading(self.Stats)
			indent = "\t"
		}

		for _, group := range slices.Sorted(maps.Keys(self.Stats)) {
			fmt.Fprintf(w, "%s:\n", group)
			for _, key := range slices.Sorted(maps.Keys(self.Stats[group])) {
				fmt.Fprintf(w, "%s%s = %s\n", indent, key, self.Stats[group][key])
			}
		}
	})
}

// deleteMisleading deletes the figures that a script for Consul would misread.
func deleteMisleading(figures stats.Values) {
	// Scripts ignore the groups. `consul info | awk '/leader =/ {print $3}'` must print "true", and no address after
	// it. So the figures are left out whose names Consul has in another group.
	figures.Delete(stats.RaftLeader, stats.FeedServer, stats.DifferingServer, stats.StoredServices)

	// Backup scripts take "leader = false" for a follower, because Consul's clients do not print it.
	if !figures.Flag(stats.IsServer) {
		figures.Delete(stats.IsLeader)
	}
}

func (s *commandSet) reloadCommand() *cli.Command {
	return &cli.Command{
		Name:  "reload",
		Usage: "reload the agent's configuration",
		Flags: console.AgentFlags(),
		Action: s.ControlAction(func(c *cli.Context, agent *client.Client) error {
			reply, err := agent.Reload(c.Context)
			if err != nil {
				return err
			}
			changes, warnings, _ := strings.Cut(reply, "\n")
			if warnings != "" {
				fmt.Fprintln(s.Stderr, terminal.Printable(warnings))
			}
			if changes != "" {
				changes = ": " + changes
			}
			fmt.Fprintf(s.Stdout, "Configuration reloaded%s\n", changes)
			return nil
		}),
	}
}

func (s *commandSet) eventCommand() *cli.Command {
	return &cli.Command{
		Name:      "event",
		Usage:     "send an event to all agents, or some",
		ArgsUsage: "[PAYLOAD, @FILE or - for standard input]",
		Description: "Filters are regular expressions that match anywhere in a name; \"^web$\" matches only web.\n" +
			"Agents list the last 256 events they received at /v1/event/list.",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the event"},
			&cli.StringFlag{Name: "node", Usage: "send to nodes whose name matches `REGEXP`"},
			&cli.StringFlag{Name: "service", Usage: "send to nodes with an instance of a service that matches `REGEXP`"},
			&cli.StringFlag{Name: "tag", Usage: "with -service, only instances with a tag that matches `REGEXP`"},
			console.DatacenterFlag(),
		),
		Action: s.event,
	}
}

func (s *commandSet) event(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 1, "PAYLOAD"); err != nil {
		return err
	}
	e := client.Event{
		Name: c.String("name"), Node: c.String("node"), Service: c.String("service"), Tag: c.String("tag"), Datacenter: c.String("datacenter"),
	}
	switch {
	case e.Name == "":
		return console.Usagef(c, "-name is missing")
	case e.Tag != "" && e.Service == "":
		return console.Usagef(c, "-tag needs -service")
	}
	var err error
	if e.Payload, err = s.ReadArgument(c.Args().First()); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	fired, err := agent.FireEvent(c.Context, e)
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Event ID: %s\n", fired.ID)
	return nil
}
