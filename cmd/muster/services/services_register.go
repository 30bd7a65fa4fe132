package services

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) servicesRegisterCommand() *cli.Command {
	return &cli.Command{
		Name:      "register",
		Usage:     "register services at the agent",
		ArgsUsage: "[FILE...]",
		Description: "The flags describe one service without checks. For a service with a check, write a config file:\n\n" +
			"   {\"service\": {\"name\": \"web\", \"port\": 8080,\n" +
			"                \"check\": {\"http\": \"http://127.0.0.1:8080/health\", \"interval\": \"5s\"}}}\n\n" +
			"and register it: muster services register web.json\n" +
			"The agent keeps services until they are deregistered.",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the service"},
			&cli.StringFlag{Name: "id", Usage: "`ID` of the instance", DefaultText: "the name"},
			&cli.StringFlag{Name: "address", Usage: "its `ADDRESS`", DefaultText: "the node's"},
			&cli.IntFlag{Name: "port", Usage: "its `PORT`", DefaultText: "none"},
			&cli.StringSliceFlag{Name: "tag", Usage: "a `TAG` (repeatable)"},
			&cli.StringSliceFlag{Name: "meta", Usage: "meta `KEY=VALUE` (repeatable)"},
		),
		Action: s.servicesRegister,
	}
}

func (s *commandSet) servicesRegister(c *cli.Context) error {
	services, err := s.servicesToRegister(c)
	if err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	for i, def := range services {
		if err := agent.RegisterService(c.Context, def); err != nil {
			return fmt.Errorf("register service %q (%d of %d are registered): %w", def.Name, i, len(services), err)
		}
		fmt.Fprintf(s.Stdout, "Registered service: %s\n", def.Name)
	}
	return nil
}

// servicesToRegister returns the services that the flags or the files define.
func (s *commandSet) servicesToRegister(c *cli.Context) ([]client.Service, error) {
	flagged := false
	for _, name := range []string{"name", "id", "address", "port", "tag", "meta"} {
		flagged = flagged || c.IsSet(name)
	}
	switch {
	case flagged && c.NArg() > 0:
		return nil, console.Usagef(c, "use either flags or files, not both")
	case c.NArg() > 0:
		return s.loadServices(c.Args().Slice())
	case c.String("name") == "":
		return nil, console.Usagef(c, "-name or a FILE is missing")
	}
	meta, err := keyValues(c, "meta")
	if err != nil {
		return nil, err
	}
	return []client.Service{{
		ID: c.String("id"), Name: c.String("name"), Address: c.String("address"), Port: c.Int("port"),
		Tags: c.StringSlice("tag"), Meta: meta,
	}}, nil
}
