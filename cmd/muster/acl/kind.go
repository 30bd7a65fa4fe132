package acl

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

// kind describes one kind of ACL objects to the commands that they share.
type kind[T any] struct {
	name      string // singular, for messages and flags
	plural    string
	flags     []string // name and aliases of the ID flag
	named     bool     // -name also selects one
	ofMethod  bool     // -method narrows the list
	rows      func(*client.Client) client.ACLRows[T]
	id        func(T) string
	text      func(row T, meta bool) string
	entry     func(row T, meta bool) string // formats an entry of a list
	separator string                        // printed between the entries of a list
}

var tokenKind = kind[acl.Token]{
	name: "token", plural: "tokens", flags: []string{"accessor-id", "id"}, rows: client.Tokens, ofMethod: true, separator: "\n",
	id: func(t acl.Token) string { return t.AccessorID }, text: acl.Token.Text, entry: acl.Token.Text,
}

var policyKind = kind[acl.Policy]{
	name: "policy", plural: "policies", flags: []string{"id"}, rows: client.Policies, named: true,
	id: func(p acl.Policy) string { return p.ID }, text: acl.Policy.Text, entry: acl.Policy.Entry,
}

var roleKind = kind[acl.Role]{
	name: "role", plural: "roles", flags: []string{"id"}, rows: client.Roles, named: true,
	id: func(r acl.Role) string { return r.ID }, text: acl.Role.Text, entry: acl.Role.Entry,
}

// one returns the name with its article.
func (k kind[T]) one() string {
	if k.name == methodKind.name {
		return "an " + k.name
	}
	return "a " + k.name
}

// idFlags appends the flags that select one object.
func (k kind[T]) idFlags(own ...cli.Flag) []cli.Flag {
	if k.name != methodKind.name {
		own = append(own, &cli.StringFlag{Name: k.flags[0], Aliases: k.flags[1:], Usage: "the " + k.name + " with `ID`; a unique prefix is enough"})
	}
	if k.named || k.name == methodKind.name {
		own = append(own, &cli.StringFlag{Name: "name", Usage: "the " + k.name + " with `NAME`"})
	}
	return own
}

// selectedID returns the ID of the object that the flags select.
func (k kind[T]) selectedID(c *cli.Context, agent *client.Client) (string, error) {
	if id := c.String(k.flags[0]); id != "" {
		return k.expandID(c, agent, id)
	}
	name := c.String("name")
	if name == "" {
		also := ""
		if k.named {
			also = " or -name"
		}
		return "", console.Usagef(c, "-%s%s is missing", k.flags[0], also)
	}
	row, err := k.rows(agent).Named(c.Context, name, console.Query(c))
	return k.id(row), err
}

// expandID returns the full ID for a unique prefix.
func (k kind[T]) expandID(c *cli.Context, agent *client.Client, idPrefix string) (string, error) {
	const uuidLength = 36
	switch {
	case len(idPrefix) == uuidLength, k.name == methodKind.name:
		return idPrefix, nil
	case k.name == tokenKind.name && idPrefix == "anonymous":
		return acl.AnonymousID, nil
	case k.name == policyKind.name && idPrefix == "global-management":
		return acl.GlobalManagementID, nil
	case k.name == policyKind.name && idPrefix == "builtin/global-read-only":
		return acl.GlobalReadOnlyID, nil
	}
	rows, err := k.rows(agent).List(c.Context, console.Query(c))
	if err != nil {
		return "", err
	}
	var found []string
	for _, row := range rows {
		if id := k.id(row); strings.HasPrefix(id, strings.ToLower(idPrefix)) {
			found = append(found, id)
		}
	}
	switch len(found) {
	case 0:
		return "", fmt.Errorf("there is no %s whose ID begins with %q", k.name, idPrefix)
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("%d %s IDs begin with %q, write more of the one that you mean", len(found), k.name, idPrefix)
}

func (k kind[T]) list(s *commandSet) *cli.Command {
	flags := []cli.Flag{metaFlag()}
	if k.ofMethod {
		flags = append(flags, &cli.StringFlag{Name: "method", Usage: "list only those of the auth method `NAME`"})
	}
	return &cli.Command{
		Name: "list", Usage: "list all " + k.plural, Flags: console.ReadFlags(flags...),
		Action: s.aclAction("list the "+k.plural, func(c *cli.Context, agent *client.Client) error {
			rows, err := k.rows(agent).ListOfMethod(c.Context, c.String("method"), console.Query(c))
			if err != nil {
				return err
			}
			return s.Show(c, rows, func(w io.Writer) {
				for i, row := range rows {
					if i > 0 {
						fmt.Fprint(w, k.separator)
					}
					fmt.Fprint(w, k.entry(row, c.Bool("meta")))
				}
			})
		}),
	}
}

func (k kind[T]) read(s *commandSet) *cli.Command {
	return &cli.Command{
		Name: "read", Usage: "print " + k.one(), Flags: console.ReadFlags(k.idFlags(metaFlag())...),
		Action: s.aclAction("read the "+k.name, func(c *cli.Context, agent *client.Client) error {
			id, err := k.selectedID(c, agent)
			if err != nil {
				return err
			}
			row, err := k.rows(agent).Read(c.Context, id, console.Query(c))
			if err != nil {
				return err
			}
			return s.showACL(c, row, k.text(row, c.Bool("meta")))
		}),
	}
}

func (k kind[T]) delete(s *commandSet) *cli.Command {
	return &cli.Command{
		Name: "delete", Usage: "delete " + k.one(), Flags: console.AgentFlags(k.idFlags(console.DatacenterFlag())...),
		Action: s.aclAction("delete the "+k.name, func(c *cli.Context, agent *client.Client) error {
			id, err := k.selectedID(c, agent)
			if err != nil {
				return err
			}
			if err := k.rows(agent).Delete(c.Context, id, console.Query(c)); err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "%s %q deleted successfully\n", strings.ToUpper(k.name[:1])+k.name[1:], id)
			return nil
		}),
	}
}

// create returns the "create" command. row builds the new object from the flags.
func (k kind[T]) create(s *commandSet, usage string, flags []cli.Flag, row func(*cli.Context, *client.Client) (T, error)) *cli.Command {
	return &cli.Command{
		Name: "create", Usage: usage, Flags: console.AgentFlags(append(flags, console.DatacenterFlag(), metaFlag(), console.FormatFlag())...),
		Action: s.aclAction("create the "+k.name, func(c *cli.Context, agent *client.Client) error {
			in, err := row(c, agent)
			if err != nil {
				return err
			}
			created, err := k.rows(agent).Create(c.Context, in, console.Query(c))
			if err != nil {
				return err
			}
			return s.showACL(c, created, k.text(created, c.Bool("meta")))
		}),
	}
}

// update returns the "update" command. change applies the flags to the object, and runs again if somebody else has
// updated the object at the same time.
func (k kind[T]) update(s *commandSet, description string, flags []cli.Flag, change func(*cli.Context, *client.Client, *T) error) *cli.Command {
	return &cli.Command{
		Name: "update", Usage: "change " + k.one(), Description: description,
		Flags: console.AgentFlags(append(flags, console.DatacenterFlag(), metaFlag(), console.FormatFlag())...),
		Action: s.aclAction("update the "+k.name, func(c *cli.Context, agent *client.Client) error {
			id, err := k.selectedID(c, agent)
			if err != nil {
				return err
			}

			row, err := k.rows(agent).Change(c.Context, id, console.Query(c), func(row *T) error { return change(c, agent, row) })
			if err != nil {
				return err
			}
			return s.showACL(c, row, k.text(row, c.Bool("meta")))
		}),
	}
}
