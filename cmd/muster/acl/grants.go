package acl

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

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
	if name := c.String(prefix + "templated-policy"); name != "" {
		variables, err := templateVariables(c)
		if err != nil {
			return t, err
		}
		t.TemplatedPolicies = []acl.TemplatedPolicy{{TemplateName: name, TemplateVariables: variables}}
	}
	return t, nil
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
