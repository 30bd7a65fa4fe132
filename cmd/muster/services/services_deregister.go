package services

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

func (s *commandSet) servicesDeregisterCommand() *cli.Command {
	return &cli.Command{
		Name:        "deregister",
		Usage:       "remove services from the agent",
		ArgsUsage:   "[FILE...]",
		Description: "Give the config files that define the services, or the -id of one service.",
		Flags:       console.AgentFlags(&cli.StringFlag{Name: "id", Usage: "`ID` of the instance"}),
		Action:      s.servicesDeregister,
	}
}

func (s *commandSet) servicesDeregister(c *cli.Context) error {
	ids := []string{c.String("id")}
	switch {
	case c.IsSet("id") && c.NArg() > 0:
		return console.Usagef(c, "use either -id or files, not both")
	case c.NArg() > 0:
		services, err := s.loadServices(c.Args().Slice())
		if err != nil {
			return err
		}
		ids = ids[:0]
		for _, def := range services {
			ids = append(ids, def.Normalize().ID)
		}
	case ids[0] == "":
		return console.Usagef(c, "-id or a FILE is missing")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	for i, id := range ids {
		if err := agent.DeregisterService(c.Context, id); err != nil {
			return fmt.Errorf("deregister service %q (%d of %d are gone): %w", id, i, len(ids), err)
		}
		fmt.Fprintf(s.Stdout, "Deregistered service: %s\n", id)
	}
	return nil
}
