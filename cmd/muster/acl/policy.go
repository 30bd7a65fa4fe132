package acl

import (
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) policyCommands() []*cli.Command {
	own := []cli.Flag{
		&cli.StringFlag{Name: "description", Usage: "`TEXT` that describes the policy"},
		&cli.StringFlag{Name: "rules", Usage: "`RULES` in HCL or JSON; @FILE reads them from a file, - from standard input"},
		&cli.StringSliceFlag{Name: "valid-datacenter", Usage: "the policy applies in `DC`; may be repeated", DefaultText: "all"},
	}
	return []*cli.Command{
		policyKind.create(s, "create a policy", append([]cli.Flag{&cli.StringFlag{Name: "name", Usage: "`NAME` of the policy"}}, own...),
			func(c *cli.Context, _ *client.Client) (acl.Policy, error) {
				p := acl.Policy{Name: c.String("name")}
				if p.Name == "" {
					return p, console.Usagef(c, "-name is missing")
				}
				return p, s.changePolicy(c, &p)
			}),
		policyKind.read(s),
		policyKind.update(s, "With -id, -name is the new name. Settings without a flag stay unchanged.", policyKind.idFlags(append(own, noMergeFlag())...),
			func(c *cli.Context, _ *client.Client, p *acl.Policy) error {
				if c.Bool("no-merge") {
					*p = acl.Policy{ID: p.ID, Name: p.Name}
				}
				if c.IsSet("name") {
					p.Name = c.String("name")
				}
				return s.changePolicy(c, p)
			}),
		policyKind.delete(s),
		policyKind.list(s),
	}
}

func noMergeFlag() cli.Flag {
	return console.SwitchFlag("no-merge", "replace everything, instead of only the settings that have a flag")
}

// changePolicy applies all flags except -name.
func (s *commandSet) changePolicy(c *cli.Context, p *acl.Policy) error {
	if c.IsSet("description") {
		p.Description = c.String("description")
	}
	if c.IsSet("valid-datacenter") {
		p.Datacenters = c.StringSlice("valid-datacenter")
	}
	if !c.IsSet("rules") {
		return nil
	}
	p.Rules = c.String("rules")
	file, named := strings.CutPrefix(p.Rules, "@")
	if !named && file != "-" {
		return nil
	}
	text, err := s.ReadFile(file)
	p.Rules = text
	return err
}
