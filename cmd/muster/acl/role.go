package acl

import (
	"slices"

	"github.com/urfave/cli/v2"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) roleCommands() []*cli.Command {
	own := append(grantFlags("", false), variableFlag(), &cli.StringFlag{Name: "description", Usage: "`TEXT` that describes the role"})
	return []*cli.Command{
		roleKind.create(s, "create a role", append([]cli.Flag{&cli.StringFlag{Name: "name", Usage: "`NAME` of the role"}}, own...),
			func(c *cli.Context, agent *client.Client) (acl.Role, error) {
				r := acl.Role{Name: c.String("name")}
				if r.Name == "" {
					return r, console.Usagef(c, "-name is missing")
				}
				return r, changeRole(c, agent, &r)
			}),
		roleKind.read(s),
		roleKind.update(s, "With -id, -name is the new name. Policies and identities are added. With -no-merge they replace all existing ones.",
			roleKind.idFlags(append(slices.Clone(own), noMergeFlag())...),
			func(c *cli.Context, agent *client.Client, r *acl.Role) error {
				if c.Bool("no-merge") {
					*r = acl.Role{ID: r.ID, Name: r.Name}
				}
				if c.IsSet("name") {
					r.Name = c.String("name")
				}
				return changeRole(c, agent, r)
			}),
		roleKind.delete(s),
		roleKind.list(s),
	}
}

// changeRole sets the description and adds the permissions that the flags name.
func changeRole(c *cli.Context, agent *client.Client, r *acl.Role) error {
	if c.IsSet("description") {
		r.Description = c.String("description")
	}
	add, err := parseGrants(c, agent, "")
	r.Policies = append(r.Policies, add.Policies...)
	r.ServiceIdentities = append(r.ServiceIdentities, add.ServiceIdentities...)
	r.NodeIdentities = append(r.NodeIdentities, add.NodeIdentities...)
	r.TemplatedPolicies = append(r.TemplatedPolicies, add.TemplatedPolicies...)
	return err
}
