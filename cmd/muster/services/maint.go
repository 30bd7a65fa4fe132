package services

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
	"muster/cmd/muster/console"
)

func (s *commandSet) maintCommand() *cli.Command {
	return &cli.Command{
		Name:  "maint",
		Usage: "take nodes or instances out of service",
		Description: "Without flags, list the holds and what is in maintenance at the agent. -enable and -disable act on the\n" +
			"agent's own node or instance. With -node, -service-name, -tag, -node-meta, -region or -zone they set or\n" +
			"lift a hold. The servers store it, and it takes out all instances that match all of these, now or later.\n" +
			"With -format json, the list lacks the holds. Use -holds for those.",
		Flags: console.AgentFlags(append(holdFlags(),
			console.SwitchFlag("all", "list the maintenance of all hosts, as the catalog has it"),
			console.SwitchFlag("enable", "turn maintenance on"),
			console.SwitchFlag("disable", "turn maintenance off"),
			&cli.StringFlag{Name: "reason", Usage: "with -enable, `TEXT` that says why"},
			&cli.DurationFlag{Name: "for", Usage: "with -enable, end maintenance after `DURATION`"},
			&cli.StringFlag{Name: "service", Usage: "the instance with `ID` instead of the node"},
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
		return console.Usagef(c, "-service is the ID of an instance of this agent; a hold takes -service-name")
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
	if err := agent.SetMaintenance(c.Context, service, enable, c.String("reason"), c.Duration("for")); err != nil {
		return err
	}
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
	fmt.Fprintf(s.Stdout, "%s is now %s\n", what, now)
	if disable {
		s.warnOfHolds(c, agent, service)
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
		fmt.Fprintf(advice, "Apart from holds, this covers only %s. For all hosts: muster maint -all\n", hostOf(c, agent))

		printHolds(w, holds)
		for i, check := range found {
			if i+len(holds) > 0 {
				fmt.Fprintln(w)
			}
			if check.CheckID == catalog.NodeMaintenance {
				fmt.Fprintf(w, "Node:\n  Name:   %s\n  Reason: %s\n", check.Node, check.Notes)
			} else {
				id := strings.TrimPrefix(check.CheckID, catalog.ServiceMaintenancePrefix)
				fmt.Fprintf(w, "Service:\n  ID:     %s\n  Reason: %s\n", id, check.Notes)
			}
		}
	})
}

func (s *commandSet) drainCommand() *cli.Command {
	return &cli.Command{
		Name:  "drain",
		Usage: "take the agent's node, or an instance on it, out of DNS before it stops",
		Description: "Starts maintenance, waits until clients no longer have older answers cached, and then makes\n" +
			"the agent leave the cluster and stop. With -service it only returns, so that the caller can stop\n" +
			"the service. Restarting the agent, or maint -disable, ends maintenance. Without flags it asks\n" +
			"for confirmation on a terminal.",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` that says why", Value: "draining"},
			&cli.StringFlag{Name: "service", Usage: "the instance with `ID` instead of the node; the agent does not leave"},
			console.SwitchFlag("stay", "keep the agent in the cluster"),
			console.YesFlag(),
			&cli.DurationFlag{Name: "wait", Usage: "wait for `DURATION` instead of the longest TTL plus a second, and at least 3s"},
		),
		Action: s.drain,
	}
}

func (s *commandSet) drain(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	if c.Duration("wait") < 0 {
		return console.Usagef(c, "-wait is negative")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	service := c.String("service")
	if !slices.ContainsFunc([]string{"reason", "service", "stay", "wait"}, c.IsSet) {
		err := s.Confirm(c, "This takes the node of the agent at "+agent.Addr()+" out of all answers. The agent then leaves the cluster and stops.\n"+
			"To undo it, start the agent again. \"drain -stay\" keeps the agent running, and \"drain -service ID\" drains one instance.")
		if err != nil {
			return err
		}
	}
	leaves := service == "" && !c.Bool("stay")
	undo := false
	if leaves {
		before, err := agent.AgentChecks(c.Context, client.Query{})
		if err != nil {
			return err
		}
		_, was := before[catalog.NodeMaintenance]
		undo = !was
	}
	delay, err := agent.Drain(c.Context, service, c.String("reason"))
	if err != nil {
		return err
	}
	if c.IsSet("wait") {
		delay = c.Duration("wait")
	}
	what := "The node"
	if service != "" {
		what = fmt.Sprintf("Service %q", service)
	}
	fmt.Fprintf(s.Stdout, "%s is out of DNS answers, waiting %v for cached answers to expire\n", what, delay)
	if err := wait.Sleep(c.Context, delay); err != nil {
		return err
	}
	if !leaves {
		fmt.Fprintf(s.Stdout, "%s is drained\n", what)
		return nil
	}
	err = agent.Leave(c.Context)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Status == http.StatusConflict && undo {
		if err := agent.SetMaintenance(c.Context, "", false, "", 0); err != nil {
			return fmt.Errorf("%w; the node is still in maintenance: %w", refused, err)
		}
		fmt.Fprintln(s.Stdout, "The cluster needs this agent: it does not leave, and the node is back in DNS answers")
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(s.Stdout, "Graceful leave complete")
	return nil
}
