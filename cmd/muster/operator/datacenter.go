package operator

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) datacenterCommand() *cli.Command {
	return &cli.Command{
		Name: "datacenter", Usage: "list and manage other datacenters, for failover",
		Subcommands: []*cli.Command{s.datacenterListCommand(), s.datacenterMaintCommand(), s.datacenterRemoveCommand()},
	}
}

func (s *commandSet) datacenterListCommand() *cli.Command {
	return &cli.Command{
		Name:        "list",
		Usage:       "list the datacenters in the order of failover",
		Description: "An unreachable datacenter is used only if no other has a healthy instance. One in maintenance is never used.",
		Flags:       console.ReadFlags(),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			all, err := agent.DatacenterStates(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			return s.ShowWithAdvice(c, all, func(w, advice io.Writer) { printDatacenters(w, advice, all) })
		}),
	}
}

func printDatacenters(w, advice io.Writer, all []api.Datacenter) {
	rows := [][]string{{"Datacenter", "State", "Copy's Age", "RTT", "Servers"}}
	for _, d := range all {
		state := "ok"
		switch {
		case d.Maintenance && d.MaintenanceReason != "":
			state = "maintenance: " + d.MaintenanceReason
		case d.Maintenance:
			state = "maintenance"
		case d.LostSince != nil:
			state = "lost since " + d.LostSince.Format("2006-01-02 15:04:05Z")
		case d.Lost:
			state = "never reached"
		}
		rows = append(rows, []string{d.Name, state, cmp.Or(d.Age, "-"), cmp.Or(d.RTT, "-"), cmp.Or(strings.Join(d.Servers, " "), "-")})
	}
	console.Table(w, rows)
	for _, d := range all {
		for _, o := range d.Others {
			what := "is left over from another history of " + d.Name
			if o.Leader != "" {
				what = "belongs to a second cluster that is called " + d.Name
			}
			fmt.Fprintf(advice, "%s %s (history %s, not %s): it is not asked\n", o.Name, what, o.History, d.History)
		}
	}
}

func (s *commandSet) datacenterMaintCommand() *cli.Command {
	return &cli.Command{
		Name:      "maint",
		Usage:     "take a datacenter out of failover, or put it back",
		ArgsUsage: "DATACENTER",
		Description: "With -enable, the agent's datacenter no longer fails over to DATACENTER.\n" +
			"If you name the agent's own datacenter, no other datacenter fails over to it.",
		Flags: console.AgentFlags(
			console.SwitchFlag("enable", "take DATACENTER out of failover"),
			console.SwitchFlag("disable", "put DATACENTER back"),
			&cli.StringFlag{Name: "reason", Usage: "with -enable, `TEXT` that says why"},
			console.DatacenterFlag(),
		),
		Action: func(c *cli.Context) error {
			enable := c.Bool("enable")
			switch {
			case enable == c.Bool("disable"):
				return console.Usagef(c, "use either -enable or -disable")
			case c.String("reason") != "" && !enable:
				return console.Usagef(c, "-reason needs -enable")
			}
			if err := console.CheckArgs(c, 1, 1, "the name of a datacenter"); err != nil {
				return err
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			name := c.Args().First()
			if err := agent.SetDatacenterMaintenance(c.Context, name, enable, c.String("reason"), c.String("datacenter")); err != nil {
				return err
			}
			now := "back in failover"
			if enable {
				now = "out of failover"
			}
			fmt.Fprintf(s.Stdout, "Datacenter %q is now %s\n", name, now)
			return nil
		},
	}
}

func (s *commandSet) datacenterRemoveCommand() *cli.Command {
	return &cli.Command{
		Name:        "remove",
		Usage:       "remove a datacenter that is gone for good",
		ArgsUsage:   "DATACENTER",
		Description: "Stop its servers first. The command marks them as having left, in all datacenters.",
		Flags:       console.AgentFlags(console.DatacenterFlag()),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 1, 1, "the name of a datacenter"); err != nil {
				return err
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			name := c.Args().First()
			if err := agent.RemoveDatacenter(c.Context, name, c.String("datacenter")); err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "Datacenter %q is forgotten\n", name)
			return nil
		},
	}
}
