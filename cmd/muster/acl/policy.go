package acl

import (
	"slices"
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

	rules, err := s.readOnce(c.String("rules"))
	p.Rules = string(rules)
	return err
}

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
			roleKind.idFlags(append(slices.Clone(own), noMergeFlag(), replaceTemplateFlag(),
				&cli.StringFlag{Name: "append-templated-policy", Usage: "also allow the permissions of the template `NAME`"})...),
			func(c *cli.Context, agent *client.Client, r *acl.Role) error {
				if c.Bool("no-merge") {
					*r = acl.Role{ID: r.ID, Name: r.Name}
				}
				if c.IsSet("name") {
					r.Name = c.String("name")
				}

				if err := replaceTemplates(c, &r.TemplatedPolicies); err != nil {
					return err
				}
				added, err := templatesOf(c, "append-templated-policy")
				if err != nil {
					return err
				}
				r.TemplatedPolicies = append(r.TemplatedPolicies, added...)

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

// grantFlags returns the flags that give permissions to a token or role. With the prefix "append-" they add to the
// existing ones.
func grantFlags(prefix string, roles bool) []cli.Flag {
	how := "allow"
	if prefix != "" {
		how = "also allow"
	}
	flags := []cli.Flag{
		&cli.StringSliceFlag{Name: prefix + "policy-id", Usage: how + " the permissions of the policy with `ID`; repeatable, like all of these"},
		&cli.StringSliceFlag{Name: prefix + "policy-name", Usage: how + " the permissions of the policy `NAME`"},
		&cli.StringSliceFlag{Name: prefix + "service-identity", Usage: how + " the permissions that a service needs: `NAME` or NAME:DC1,DC2"},
		&cli.StringSliceFlag{Name: prefix + "node-identity", Usage: how + " the permissions that an agent needs: `NODE:DC`"},
		&cli.StringFlag{Name: prefix + "templated-policy", Usage: how + " the permissions of the template `NAME`; \"acl templated-policy list\" lists them"},
	}
	if roles {
		flags = append(flags,
			&cli.StringSliceFlag{Name: prefix + "role-id", Usage: how + " the permissions of the role with `ID`"},
			&cli.StringSliceFlag{Name: prefix + "role-name", Usage: how + " the permissions of the role `NAME`"})
	}
	return flags
}

func variableFlag() cli.Flag {
	return &cli.StringSliceFlag{Name: "var", Usage: "`NAME:VALUE` of a variable of the template, such as name:web"}
}

// parseGrants returns a token with the permissions that the flags with the given prefix name.
func parseGrants(c *cli.Context, agent *client.Client, prefix string) (t acl.Token, err error) {
	if t.Policies, err = links(c, agent, policyKind, prefix); err != nil {
		return t, err
	}
	if t.Roles, err = links(c, agent, roleKind, prefix); err != nil {
		return t, err
	}
	for _, text := range c.StringSlice(prefix + "service-identity") {
		name, datacenters, limited := strings.Cut(text, ":")
		identity := acl.ServiceIdentity{ServiceName: name}
		if limited {
			identity.Datacenters = strings.Split(datacenters, ",")
		}
		t.ServiceIdentities = append(t.ServiceIdentities, identity)
	}
	for _, text := range c.StringSlice(prefix + "node-identity") {
		name, datacenter, ok := strings.Cut(text, ":")
		if !ok || name == "" || datacenter == "" {
			return t, console.Usagef(c, "-%snode-identity %q is not NODE:DC", prefix, text)
		}
		t.NodeIdentities = append(t.NodeIdentities, acl.NodeIdentity{NodeName: name, Datacenter: datacenter})
	}
	t.TemplatedPolicies, err = templatesOf(c, prefix+"templated-policy")
	return t, err
}

// templatesOf returns the templated policy that a flag names, or none.
func templatesOf(c *cli.Context, flag string) ([]acl.TemplatedPolicy, error) {
	name := c.String(flag)
	if name == "" {
		return nil, nil
	}

	variables, err := templateVariables(c)
	if err != nil {
		return nil, err
	}
	return []acl.TemplatedPolicy{{TemplateName: name, TemplateVariables: variables}}, nil
}

func replaceTemplateFlag() cli.Flag {
	return &cli.StringFlag{Name: "replace-templated-policy", Usage: "replace all templated policies by the template `NAME`"}
}

// replaceTemplates applies -replace-templated-policy to the list of a token or role.
func replaceTemplates(c *cli.Context, list *[]acl.TemplatedPolicy) error {
	replacement, err := templatesOf(c, "replace-templated-policy")
	if err != nil || replacement == nil {
		return err
	}
	if c.String("templated-policy") != "" || c.String("append-templated-policy") != "" {
		return console.Usagef(c, "-replace-templated-policy cannot be combined with another template: add that in a second update")
	}

	*list = replacement
	return nil
}

// links returns links to the policies or roles that the flags name.
func links[T any](c *cli.Context, agent *client.Client, k kind[T], prefix string) ([]acl.Link, error) {
	var list []acl.Link
	for _, name := range c.StringSlice(prefix + k.name + "-name") {
		list = append(list, acl.Link{Name: name})
	}
	for _, idPrefix := range c.StringSlice(prefix + k.name + "-id") {
		id, err := k.expandID(c, agent, idPrefix)
		if err != nil {
			return nil, err
		}
		list = append(list, acl.Link{ID: id})
	}
	return list, nil
}

// templateVariables parses -var. It returns nil if the flag is not set.
func templateVariables(c *cli.Context) (*acl.TemplateVariables, error) {
	var values *acl.TemplateVariables
	for _, text := range c.StringSlice("var") {
		name, value, ok := strings.Cut(text, ":")
		switch {
		case !ok:
			return nil, console.Usagef(c, "-var %q is not NAME:VALUE", text)
		case !strings.EqualFold(name, "name"):
			return nil, console.Usagef(c, "-var %q: templates have one variable, write name:VALUE", text)
		}
		values = &acl.TemplateVariables{Name: value}
	}
	return values, nil
}

// updateList returns a list after an update. A non-empty set replaces old, unless keep is true. Then add is appended.
func updateList[T any](keep bool, old, set, add []T) []T {
	if len(set) > 0 && !keep {
		old = nil
	}
	return slices.Concat(old, set, add)
}
