package acl

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

var methodKind = kind[acl.AuthMethod]{
	name: "auth method", plural: "auth methods", flags: []string{"name"}, rows: client.AuthMethods,
	id: func(m acl.AuthMethod) string { return m.Name }, text: acl.AuthMethod.Text, entry: acl.AuthMethod.Entry,
}

var ruleKind = kind[acl.BindingRule]{
	name: "binding rule", plural: "binding rules", flags: []string{"id"}, rows: client.BindingRules, ofMethod: true,
	id: func(r acl.BindingRule) string { return r.ID }, text: acl.BindingRule.Text, entry: acl.BindingRule.Entry,
}

const updateHelp = "Settings without a flag stay unchanged. Existing tokens keep their permissions."

func (s *commandSet) methodCommands() []*cli.Command {
	own := []cli.Flag{
		&cli.StringFlag{Name: "config", Usage: "`JSON` with the keys, audiences and claims; @FILE reads it from a file, - from standard input"},
		&cli.StringFlag{Name: "display-name", Usage: "a `NAME` for people"},
		&cli.StringFlag{Name: "description", Usage: "`TEXT` that describes the method"},
		&cli.DurationFlag{Name: "max-token-ttl", Usage: "its tokens expire after `TIME`, at least 1m", DefaultText: "never"},
		&cli.IntFlag{Name: "max-tokens", Usage: "the method may have at most `N` tokens, of which a single workload may have a quarter", Value: acl.DefaultMaxTokens},
		&cli.StringFlag{Name: "token-locality", Usage: "its tokens are `local` or global", DefaultText: "local"},
	}
	return []*cli.Command{
		methodKind.create(s, "create an auth method", append([]cli.Flag{
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the method"},
			&cli.StringFlag{Name: "type", Usage: "`TYPE` of the method; there is only jwt", Value: acl.TypeJWT},
		}, own...), func(c *cli.Context, _ *client.Client) (acl.AuthMethod, error) {
			m := acl.AuthMethod{Name: c.String("name"), Type: c.String("type")}
			if m.Type != acl.TypeJWT {
				return m, m.Check()
			}
			if err := requireFlags(c, "name", "config"); err != nil {
				return m, err
			}
			return m, s.changeMethod(c, &m)
		}),
		methodKind.read(s),
		methodKind.update(s, updateHelp, methodKind.idFlags(append(slices.Clone(own), noMergeFlag())...),
			func(c *cli.Context, _ *client.Client, m *acl.AuthMethod) error {
				if c.Bool("no-merge") {
					*m = acl.AuthMethod{Name: m.Name, Type: m.Type}
				}
				return s.changeMethod(c, m)
			}),
		methodKind.delete(s),
		methodKind.list(s),
	}
}

func (s *commandSet) changeMethod(c *cli.Context, m *acl.AuthMethod) error {
	setFromFlags(c, map[string]*string{"display-name": &m.DisplayName, "description": &m.Description, "token-locality": &m.TokenLocality})
	if c.IsSet("max-token-ttl") {
		m.MaxTokenTTL = c.Duration("max-token-ttl")
	}
	if c.IsSet("max-tokens") {
		m.MaxTokens = c.Int("max-tokens")
	}
	if !c.IsSet("config") {
		return nil
	}
	config, err := s.readOnce(c.String("config"))
	if err != nil {
		return err
	}
	m.Config = new(acl.JWTConfig)
	return acl.DecodeBody(config, m.Config)
}

// setFromFlags copies the flags that are set into their fields.
func setFromFlags(c *cli.Context, fields map[string]*string) {
	for flag, field := range fields {
		if c.IsSet(flag) {
			*field = c.String(flag)
		}
	}
}

func (s *commandSet) ruleCommands() []*cli.Command {
	own := []cli.Flag{
		&cli.StringFlag{Name: "selector", Usage: "`EXPRESSION` that a login must match. value.NAME and list.NAME are the JWT's claims, as the auth method maps them", DefaultText: "every login"},
		&cli.StringFlag{Name: "bind-type", Usage: "`TYPE` of the grant: service, node, role, policy or templated-policy", DefaultText: "service"},
		&cli.StringFlag{Name: "bind-name", Usage: "`NAME` of the grant; may contain ${value.NAME}"},
		&cli.StringFlag{Name: "bind-vars", Usage: "`name=VALUE` for a templated policy; may contain ${value.NAME}"},
		&cli.StringFlag{Name: "description", Usage: "`TEXT` that describes the rule"},
	}
	return []*cli.Command{
		ruleKind.create(s, "create a binding rule", append([]cli.Flag{&cli.StringFlag{Name: "method", Usage: "`NAME` of its auth method"}}, own...),
			func(c *cli.Context, _ *client.Client) (acl.BindingRule, error) {
				r := acl.BindingRule{AuthMethod: c.String("method"), BindType: acl.BindService}
				if err := requireFlags(c, "method", "bind-name"); err != nil {
					return r, err
				}
				return r, changeRule(c, &r)
			}),
		ruleKind.read(s),
		ruleKind.update(s, updateHelp, ruleKind.idFlags(append(slices.Clone(own), noMergeFlag())...),
			func(c *cli.Context, _ *client.Client, r *acl.BindingRule) error {
				if c.Bool("no-merge") {
					*r = acl.BindingRule{ID: r.ID, AuthMethod: r.AuthMethod, BindType: acl.BindService}
				}
				return changeRule(c, r)
			}),
		ruleKind.delete(s),
		ruleKind.list(s),
	}
}

func changeRule(c *cli.Context, r *acl.BindingRule) error {
	setFromFlags(c, map[string]*string{"selector": &r.Selector, "bind-type": (*string)(&r.BindType), "bind-name": &r.BindName, "description": &r.Description})
	if r.BindType != acl.BindTemplate {
		r.BindVars = nil
	}
	if c.IsSet("bind-vars") {
		name, value, _ := strings.Cut(c.String("bind-vars"), "=")
		if !strings.EqualFold(name, "name") {
			return console.Usagef(c, "-bind-vars %q: templates have one variable, write name=VALUE", c.String("bind-vars"))
		}
		r.BindVars = &acl.BindVars{Name: value}
	}
	return nil
}
