package acl

import (
	"slices"

	"github.com/urfave/cli/v2"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) tokenCommands() []*cli.Command {
	return []*cli.Command{
		tokenKind.create(s, "make a token", slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "description", Usage: "`TEXT` that describes the token"},
			&cli.StringFlag{Name: "accessor", Usage: "`UUID` that identifies the token", DefaultText: "random"},
			&cli.StringFlag{Name: "secret", Usage: "secret `UUID` that requests carry; other users can see it in the process list, so prefer a random one", DefaultText: "random"},
			&cli.DurationFlag{Name: "expires-ttl", Usage: "the token expires after `TIME`, at least 1m", DefaultText: "never"},
			console.SwitchFlag("local", "the token is valid only in this datacenter"), variableFlag(),
		}, grantFlags("", true)), newToken),
		s.tokenReadCommand(),
		tokenKind.update(s, "A flag such as -policy-name replaces the token's whole list, whereas the -append-... flags add to it.\n"+
			"Settings without a flag stay unchanged.",
			slices.Concat(tokenKind.idFlags(
				&cli.StringFlag{Name: "description", Usage: "`TEXT` that describes the token"}, variableFlag(), replaceTemplateFlag(),
				console.SwitchFlag("merge-policies", "make -policy-id and -policy-name add to the token's policies, instead of replacing them"),
				console.SwitchFlag("merge-roles", "the same for -role-id and -role-name"),
				console.SwitchFlag("merge-service-identities", "the same for -service-identity"),
				console.SwitchFlag("merge-node-identities", "the same for -node-identity"),
			), grantFlags("", true), grantFlags("append-", true)), changeToken),
		s.tokenCloneCommand(),
		tokenKind.delete(s),
		tokenKind.list(s),
	}
}

func newToken(c *cli.Context, agent *client.Client) (acl.Token, error) {
	t, err := parseGrants(c, agent, "")
	t.AccessorID, t.SecretID, t.Description = c.String("accessor"), c.String("secret"), c.String("description")
	t.Local, t.ExpirationTTL = c.Bool("local"), c.Duration("expires-ttl")
	return t, err
}

func changeToken(c *cli.Context, agent *client.Client, t *acl.Token) error {
	set, err := parseGrants(c, agent, "")
	if err != nil {
		return err
	}
	add, err := parseGrants(c, agent, "append-")
	if err != nil {
		return err
	}
	if c.IsSet("description") {
		t.Description = c.String("description")
	}
	t.Policies = updateList(c.Bool("merge-policies"), t.Policies, set.Policies, add.Policies)
	t.Roles = updateList(c.Bool("merge-roles"), t.Roles, set.Roles, add.Roles)
	t.ServiceIdentities = updateList(c.Bool("merge-service-identities"), t.ServiceIdentities, set.ServiceIdentities, add.ServiceIdentities)
	t.NodeIdentities = updateList(c.Bool("merge-node-identities"), t.NodeIdentities, set.NodeIdentities, add.NodeIdentities)
	t.TemplatedPolicies = updateList(false, t.TemplatedPolicies, set.TemplatedPolicies, add.TemplatedPolicies)
	return replaceTemplates(c, &t.TemplatedPolicies)
}

func (s *commandSet) tokenReadCommand() *cli.Command {
	return &cli.Command{
		Name:  "read",
		Usage: "print a token",
		Flags: console.ReadFlags(tokenKind.idFlags(metaFlag(),
			console.SwitchFlag("self", "the token that this command uses"),
			console.SwitchFlag("expanded", "print the rules of all its policies"))...),
		Action: s.aclAction("read the token", func(c *cli.Context, agent *client.Client) error {
			accessor := "self"
			if !c.Bool("self") {
				var err error
				if accessor, err = tokenKind.selectedID(c, agent); err != nil {
					return err
				}
			}
			if c.Bool("expanded") {
				t, err := agent.ExpandedToken(c.Context, accessor, console.Query(c))
				if err != nil {
					return err
				}
				return s.showACL(c, t, t.Text(c.Bool("meta")))
			}
			t, err := client.Tokens(agent).Read(c.Context, accessor, console.Query(c))
			if err != nil {
				return err
			}
			return s.showACL(c, t, t.Text(c.Bool("meta")))
		}),
	}
}

func (s *commandSet) tokenCloneCommand() *cli.Command {
	return &cli.Command{
		Name:  "clone",
		Usage: "copy a token",
		Flags: console.AgentFlags(tokenKind.idFlags(console.DatacenterFlag(), metaFlag(), console.FormatFlag(),
			&cli.StringFlag{Name: "description", Usage: "`TEXT` that describes the new token", DefaultText: "that of the original"})...),
		Action: s.aclAction("clone the token", func(c *cli.Context, agent *client.Client) error {
			accessor, err := tokenKind.selectedID(c, agent)
			if err != nil {
				return err
			}
			t, err := agent.CloneToken(c.Context, accessor, c.String("description"), console.Query(c))
			if err != nil {
				return err
			}
			return s.showACL(c, t, t.Text(c.Bool("meta")))
		}),
	}
}
