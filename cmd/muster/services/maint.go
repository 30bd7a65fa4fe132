package services

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) maintCommand() *cli.Command {
	return &cli.Command{
		Name:  "maint",
		Usage: "take nodes or instances out of service",
		Description: "-enable and -disable start and end maintenance of this host, or with -service of one of its instances.\n" +
			"If you add -node, -service-name, -tag, -node-meta, -region or -zone, they set or lift a hold instead. A hold is\n" +
			"stored on the servers, and takes out every instance that matches all those flags, even if it registers later.\n" +
			"Without flags, the command lists the holds and whatever is in maintenance on this host.\n" +
			"With -format json, that list leaves out the holds, so use -holds to get them.",
		Flags: console.AgentFlags(append(holdFlags(),
			console.SwitchFlag("all", "list the maintenance of all hosts, as the catalog has it"),
			console.SwitchFlag("enable", "turn maintenance on"),
			console.SwitchFlag("disable", "turn maintenance off"),
			&cli.StringFlag{Name: "reason", Usage: "with -enable, `TEXT` that says why"},
			&cli.DurationFlag{Name: "for", Usage: "with -enable, end maintenance after `DURATION`"},
			&cli.StringFlag{Name: "service", Usage: targetUsage + " instead of the node"},
			console.FormatFlag(),
		)...),
		Action: s.maint,
	}
}

func (s *commandSet) maint(c *cli.Context) error {
	enable, disable, service := c.Bool("enable"), c.Bool("disable"), c.String("service")
	hold, listsHolds := slices.ContainsFunc(selectionFlags, c.IsSet), c.Bool("holds")
	switch {
	case c.NArg() > 0:
		return console.CheckArgs(c, 0, 0)
	case c.Bool("all") && (enable || disable || listsHolds):
		return console.Usagef(c, "-all cannot be combined with -enable, -disable or -holds")
	case enable && disable:
		return console.Usagef(c, "-enable and -disable cannot be combined")
	case c.String("reason") != "" && !enable:
		return console.Usagef(c, "-reason needs -enable")
	case c.IsSet("for") && (!enable || c.Duration("for") <= 0):
		return console.Usagef(c, "-for needs -enable and a time over 0")
	case service != "" && !enable && !disable:
		return console.Usagef(c, "-service needs -enable or -disable")
	case hold && c.IsSet("service"):
		return console.Usagef(c, "-service is for the instances of this agent; a hold takes -service-name")
	case hold && !enable && !disable:
		return console.Usagef(c, "a selection needs -enable or -disable")
	case (c.Bool("dry-run") || c.Bool("force")) && !(hold && enable):
		return console.Usagef(c, "-dry-run and -force need -enable and a selection, such as -node")
	case listsHolds && (enable || disable):
		return console.Usagef(c, "-holds cannot be combined with -enable or -disable")
	case c.IsSet("datacenter") && !hold && !listsHolds:
		return console.Usagef(c, "-datacenter needs -holds or a selection, such as -node")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	switch {
	case hold:
		return s.changeHold(c, agent)
	case listsHolds:
		return s.listHolds(c, agent)
	case c.Bool("all"):
		return s.maintOfAllHosts(c, agent)
	case !enable && !disable:
		return s.maintList(c, agent)
	}

	chosen, err := findTarget(c.Context, agent, service)
	if err != nil {
		return err
	}

	var warnings []string
	if enable {
		warnings, err = lastInstanceWarnings(c.Context, agent, chosen)
		if err != nil {
			return err
		}
	}
	for _, id := range chosen.ids {
		if err := agent.SetMaintenance(c.Context, id, enable, c.String("reason"), c.Duration("for")); err != nil {
			return err
		}
	}
	s.warnAll(warnings)

	what, now := "Node maintenance", "disabled"
	if service != "" {
		what = fmt.Sprintf("Maintenance of service %q", service)
	}
	if enable {
		now = "enabled"
	}
	if d := c.Duration("for"); d > 0 {
		now += fmt.Sprintf(" for %v", d)
	}
	console.Linef(s.Stdout, "%s is now %s", what, now)
	if disable {
		s.warnAfterMaintenance(c, agent, chosen)
	}
	return nil
}

func (s *commandSet) maintList(c *cli.Context, agent *client.Client) error {
	checks, err := agent.AgentChecks(c.Context, client.Query{})
	if err != nil {
		return err
	}
	found := []api.HealthCheck{}
	for _, id := range slices.Sorted(maps.Keys(checks)) {
		if catalog.OriginOfCheck(id, checks[id].ServiceID) == catalog.FromMaintenance {
			found = append(found, checks[id])
		}
	}
	return s.ShowWithAdvice(c, found, func(w, advice io.Writer) {
		holds, known := s.availableHolds(c, agent)
		none := "Nothing is in maintenance here."
		if !known {
			none = "The agent has no maintenance of its own. A hold may still apply."
		}
		if len(found)+len(holds) == 0 {
			fmt.Fprintln(advice, s.NoResults(none))
		}
		console.Linef(advice, "Apart from holds, this covers only %s. For all hosts: muster maint -all", hostOf(c, agent))

		printHolds(w, holds)
		for i, check := range found {
			if i+len(holds) > 0 {
				fmt.Fprintln(w)
			}
			if check.CheckID == catalog.NodeMaintenance {
				fmt.Fprintln(w, "Node:")
				console.Linef(w, "  Name:   %s", check.Node)
			} else {
				fmt.Fprintln(w, "Service:")
				console.Linef(w, "  ID:     %s", strings.TrimPrefix(check.CheckID, catalog.ServiceMaintenancePrefix))
			}
			console.Linef(w, "  Reason: %s", check.Notes)
			if check.Output != "" {
				console.Linef(w, "  Note:   %s", check.Output)
			}
		}
	})
}
