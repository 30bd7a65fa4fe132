package cluster

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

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
