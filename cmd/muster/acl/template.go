package acl

import (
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
			Name: "read", Usage: "print a template", Flags: console.ReadFlags(name()),
			Action: s.aclAction("read the template", func(c *cli.Context, agent *client.Client) error {
				if c.String("name") == "" {
					return console.Usagef(c, "-name is missing")
				}
				t, err := agent.Template(c.Context, c.String("name"), console.Query(c))
				if err != nil {
					return err
				}
				return s.showACL(c, t, templateText(t))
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

func templateText(t acl.Template) string {
	var text strings.Builder
	fmt.Fprintf(&text, "Name:         %s\nDescription:  %s\n", t.TemplateName, t.Description)
	if t.Schema != "" {
		text.WriteString("Variables:    name\n")
	}
	text.WriteString("Raw Template:\n" + t.Template)
	return text.String()
}
