// Package services implements the commands for services and their checks. They show what is registered and what DNS
// answers, and take services out of the answers.
package services

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/client"
	"muster/cmd/internal/config"
	"muster/cmd/internal/hostaddr"
	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Commands returns the commands of this package.
func Commands(c *console.Console) []*cli.Command {
	s := &commandSet{c}
	return []*cli.Command{
		s.catalogCommand(), s.checksCommand(), s.drainCommand(), s.historyCommand(), s.maintCommand(), s.readyCommand(),
		s.servicesCommand(), s.whyCommand(),
	}
}

func (s *commandSet) servicesCommand() *cli.Command {
	return &cli.Command{
		Name:        "services",
		Usage:       "register and deregister services at the agent",
		Subcommands: []*cli.Command{s.servicesDeregisterCommand(), s.servicesForcePrimaryCommand(), s.servicesRegisterCommand()},
	}
}

func (s *commandSet) servicesRegisterCommand() *cli.Command {
	return &cli.Command{
		Name:      "register",
		Usage:     "register services at the agent",
		ArgsUsage: "[FILE...]",
		Description: "The flags describe one service without checks. For a service with a check, write a config file:\n\n" +
			"   {\"service\": {\"name\": \"web\", \"port\": 8080,\n" +
			"                \"check\": {\"http\": \"/health\"}}}\n\n" +
			"and register it: muster services register web.json\n" +
			"The agent keeps services until they are deregistered.",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the service"},
			&cli.StringFlag{Name: "id", Usage: "`ID` of the instance", DefaultText: "the name"},
			&cli.StringFlag{Name: "address", Usage: "its `ADDRESS`", DefaultText: "the node's"},
			&cli.IntFlag{Name: "port", Usage: "its `PORT`", DefaultText: "none"},
			&cli.StringSliceFlag{Name: "tag", Usage: "a `TAG` (repeatable)"},
			&cli.StringSliceFlag{Name: "meta", Usage: "meta `KEY=VALUE` (repeatable)"},
			&cli.StringSliceFlag{Name: "tagged-address", Usage: "another address, as `TAG=ADDRESS` or TAG=ADDRESS:PORT (repeatable)"},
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
		console.Linef(s.Stdout, "Registered service: %s", def.Name)
	}
	return nil
}

// servicesToRegister returns the services that the flags or the files define.
func (s *commandSet) servicesToRegister(c *cli.Context) ([]client.Service, error) {
	flagged := false
	for _, name := range []string{"name", "id", "address", "port", "tag", "meta", "tagged-address"} {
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
	addresses, err := taggedAddresses(c)
	if err != nil {
		return nil, err
	}

	return []client.Service{{
		ID: c.String("id"), Name: c.String("name"), Address: c.String("address"), Port: c.Int("port"),
		Tags: c.StringSlice("tag"), Meta: meta, TaggedAddresses: addresses,
	}}, nil
}

// taggedAddresses parses -tagged-address.
func taggedAddresses(c *cli.Context) (map[string]catalog.ServiceAddress, error) {
	texts, err := keyValues(c, "tagged-address")
	if err != nil || len(texts) == 0 {
		return nil, err
	}

	addresses := map[string]catalog.ServiceAddress{}
	for tag, text := range texts {
		host, portText, err := net.SplitHostPort(text)
		if err != nil { // it has no port, and the agent checks the rest
			addresses[tag] = catalog.ServiceAddress{Address: strings.Trim(text, "[]")}
			continue
		}

		port, err := strconv.ParseUint(portText, 10, 16)
		if err != nil {
			return nil, console.Usagef(c, "-tagged-address %s: %q is not a port from 0 to 65535", tag, portText)
		}
		addresses[tag] = catalog.ServiceAddress{Address: host, Port: int(port)}
	}
	return addresses, nil
}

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
		console.Linef(s.Stdout, "Deregistered service: %s", id)
	}
	return nil
}

// loadServices returns the services that config files define, in order. It prints only the warnings that refer to those
// files.
func (s *commandSet) loadServices(paths []string) ([]client.Service, error) {
	cfg, err := config.Load(config.LoadOptions{
		Dev:   true, // so that files with only services are a complete configuration
		Paths: paths,
		// The services may be for an agent on another host, so do not inspect this one.
		Hostname: func() (string, error) { return "localhost", nil },
		Host:     hostaddr.Fixed{},
	})
	if err != nil {
		return nil, err
	}
	for _, w := range cfg.Warnings {
		if slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(w, path) }) {
			s.WarnOfFile(w)
		}
	}
	if len(cfg.Services) == 0 {
		return nil, fmt.Errorf("no service is defined in %s", strings.Join(paths, ", "))
	}
	return cfg.Services, nil
}
