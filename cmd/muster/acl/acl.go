// Package acl implements "muster acl", which manages tokens, policies, roles and auth methods, and "muster login" and "logout".
package acl

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct {
	*console.Console
	read map[string][]byte // see readOnce
}

// Command returns "muster acl".
func Command(c *console.Console) *cli.Command {
	s := &commandSet{Console: c, read: map[string][]byte{}}
	return &cli.Command{
		Name:  "acl",
		Usage: "manage tokens, policies, roles and auth methods",
		Subcommands: []*cli.Command{
			s.bootstrapCommand(),
			{Name: "token", Usage: "manage tokens", Subcommands: s.tokenCommands()},
			{Name: "policy", Usage: "manage policies", Subcommands: s.policyCommands()},
			{Name: "role", Usage: "manage roles", Subcommands: s.roleCommands()},
			{Name: "auth-method", Usage: "manage whose JWTs may log in", Subcommands: s.methodCommands()},
			{Name: "binding-rule", Usage: "manage which permissions a login gets", Subcommands: s.ruleCommands()},
			{Name: "templated-policy", Usage: "show the built-in templates of policies", Subcommands: s.templateCommands()},
			s.setAgentTokenCommand(),
			s.replicationCommand(),
		},
	}
}

// aclAction is like [console.Console.AgentAction], but words API errors as Consul does, because scripts match them.
func (s *commandSet) aclAction(operation string, what func(*cli.Context, *client.Client) error) cli.ActionFunc {
	return s.AgentAction(func(c *cli.Context, agent *client.Client) error { return consulError(operation, what(c, agent)) })
}

func consulError(operation string, err error) error {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return fmt.Errorf("%s: Unexpected response code: %d (%s)", "Failed to "+operation, e.Status, e.Message)
	}
	return err
}

// showACL prints an ACL object in the format that -format selects.
func (s *commandSet) showACL(c *cli.Context, row any, text string) error {
	return s.Show(c, row, func(w io.Writer) { fmt.Fprintln(w, strings.TrimRight(text, "\n")) })
}

func metaFlag() cli.Flag { return console.SwitchFlag("meta", "print hashes and indexes too") }

func (s *commandSet) bootstrapCommand() *cli.Command {
	return &cli.Command{
		Name:        "bootstrap",
		Usage:       "create the first management token",
		ArgsUsage:   "[FILE]",
		Description: "The secret is random unless FILE holds one, a UUID; \"-\" reads it from standard input. This works once.",
		Flags:       console.AgentFlags(console.DatacenterFlag(), console.FormatFlag()),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 1, "FILE"); err != nil {
				return err
			}
			secret := ""
			if file := c.Args().First(); file != "" {
				text, err := s.ReadFile(file)
				if err != nil {
					return err
				}
				if secret = strings.TrimSpace(text); secret == "" {
					return fmt.Errorf("%s is empty, write a UUID into it", file)
				}
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			token, err := agent.In(c.String("datacenter")).Bootstrap(c.Context, secret)
			if err != nil {
				return consulError("bootstrap ACLs", err)
			}
			return s.showACL(c, token, token.Text(false))
		},
	}
}

func (s *commandSet) setAgentTokenCommand() *cli.Command {
	return &cli.Command{
		Name:      "set-agent-token",
		Usage:     "replace a token that the agent uses for its own requests",
		ArgsUsage: "KIND TOKEN",
		Description: "KIND is agent, default, dns, config_file_service_registration, recovery or replication.\n" +
			"TOKEN \"-\" is read from standard input, so that other users cannot see it in the process list.",
		Flags: console.AgentFlags(),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 2, 2, "KIND", "TOKEN"); err != nil {
				return err
			}
			kind, secret := c.Args().Get(0), c.Args().Get(1)
			if secret == "-" {
				text, err := s.ReadFile(secret)
				if err != nil {
					return err
				}
				secret = strings.TrimSpace(text)
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			if err := agent.SetAgentToken(c.Context, kind, secret); err != nil {
				return consulError("set the token "+kind, err)
			}
			fmt.Fprintf(s.Stdout, "ACL token %q set successfully\n", kind)
			return nil
		},
	}
}

func (s *commandSet) templateCommands() []*cli.Command {
	name := func() cli.Flag {
		return &cli.StringFlag{Name: "name", Usage: "the template `NAME`, such as builtin/service"}
	}
	return []*cli.Command{
		{
			Name: "list", Usage: "list the templates", Flags: console.ReadFlags(),
			Action: s.aclAction("list the templates", func(c *cli.Context, agent *client.Client) error {
				all, err := agent.Templates(c.Context, console.Query(c))
				if err != nil {
					return err
				}
				return s.Show(c, all, func(w io.Writer) {
					for _, name := range slices.Sorted(maps.Keys(all)) {
						fmt.Fprintln(w, name)
					}
				})
			}),
		},
		{
			Name: "read", Usage: "print a template",
			Flags: console.ReadFlags(name(), console.SwitchFlag("meta", "print the schema of its variables too")),
			Action: s.aclAction("read the template", func(c *cli.Context, agent *client.Client) error {
				if c.String("name") == "" {
					return console.Usagef(c, "-name is missing")
				}
				t, err := agent.Template(c.Context, c.String("name"), console.Query(c))
				if err != nil {
					return err
				}
				return s.showACL(c, t, templateText(t, c.Bool("meta")))
			}),
		},
		{
			Name: "preview", Usage: "print the policy that a template produces", Flags: console.ReadFlags(name(), variableFlag(), metaFlag()),
			Action: s.aclAction("preview the template", func(c *cli.Context, agent *client.Client) error {
				values, err := templateVariables(c)
				switch {
				case err != nil:
					return err
				case c.String("name") == "":
					return console.Usagef(c, "-name is missing")
				}
				if values == nil {
					values = &acl.TemplateVariables{}
				}
				p, err := agent.PreviewTemplate(c.Context, c.String("name"), *values, console.Query(c))
				if err != nil {
					return err
				}
				return s.showACL(c, p, p.Text(c.Bool("meta")))
			}),
		},
	}
}

func templateText(t acl.Template, meta bool) string {
	var text strings.Builder
	fmt.Fprintf(&text, "Name:         %s\nDescription:  %s\n", t.TemplateName, t.Description)
	if t.Schema != "" {
		text.WriteString("Variables:    name\n")
	}
	if t.Schema != "" && meta {
		text.WriteString("Schema:\n" + t.Schema + "\n")
	}
	text.WriteString("Raw Template:\n" + t.Template)
	return text.String()
}

// readOnce is [console.Console.ReadArgument] for an update, which may start over. A pipe would be empty the second time.
func (s *commandSet) readOnce(argument string) ([]byte, error) {
	if data, known := s.read[argument]; known {
		return data, nil
	}

	data, err := s.ReadArgument(argument)
	if err == nil {
		s.read[argument] = data
	}
	return data, err
}
