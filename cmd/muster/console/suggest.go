package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/pkg/decode"
)

// consulAlternatives maps each Consul command that muster lacks to advice on what to use instead.
var consulAlternatives = map[string]string{
	"config":           "muster has no config entries. Settings are in the agent's configuration files; check them with \"muster validate\"",
	"connect":          "muster has no service mesh. Programs find each other by DNS; \"muster why NAME\" shows the answer and the reasons",
	"intention":        "muster has no service mesh, so it has no intentions. Firewalls limit who may connect; ACL policies limit who may look up a service (\"muster acl policy\")",
	"license":          "muster needs no license",
	"login":            "muster has no auth methods. Create a token with \"muster acl token create\"",
	"logout":           "muster has no auth methods. Delete a token with \"muster acl token delete\"",
	"namespace":        "muster has no namespaces. Put the team into the service's name, and limit access with ACL policies (\"muster acl policy\")",
	"partition":        "muster has no partitions. Use one datacenter for each; \"muster join -wan\" connects them",
	"peering":          "muster has no peerings. Connect datacenters with \"muster join -wan\"",
	"resource":         "muster has no resource API. See \"muster catalog\", \"muster services\" and \"muster kv\"",
	"troubleshoot":     "Use \"muster doctor\" for the agent and the cluster, and \"muster why NAME\" for one name",
	"acl auth-method":  "muster has no auth methods. Create tokens with \"muster acl token create\"",
	"acl binding-rule": "muster has no auth methods. Create tokens with \"muster acl token create\"",
	"operator area":    "muster has no network areas. Connect datacenters with \"muster join -wan\"",
	"services export":  "muster has no peerings. Connected datacenters see each other's services: \"muster join -wan\"",
}

// unknownCommand returns the usage error for an unknown command.
func unknownCommand(c *cli.Context, name string, commands []*cli.Command) error {
	_, group, _ := strings.Cut(c.Command.HelpName, " ")
	if text := consulAlternatives[strings.TrimSpace(group+" "+name)]; text != "" {
		return Usagef(c, "there is no command %q. %s", name, text)
	}
	var names []string
	for _, known := range commands {
		if !known.Hidden {
			names = append(names, known.Names()...)
		}
	}
	return Usagef(c, "there is no command %q%s", name, didYouMean("", name, names))
}

// unknownFlag returns the message for an unknown flag.
func unknownFlag(c *cli.Context, name string) string {
	commands := c.Command.Subcommands
	if c.Command.Name == c.App.Name {
		commands = c.App.Commands
	}
	if example := commandWith(commands, name); example != "" {
		return fmt.Sprintf("-%s goes after the command, for example: %s %s -%s", name, c.Command.HelpName, example, name)
	}
	return "there is no flag -" + name + didYouMean("-", name, flagNames(c.Command))
}

// commandWith returns the path of a command that has the flag, or "" if none does.
func commandWith(commands []*cli.Command, name string) string {
	common := []string{"list", "get", "members"} // prefer these as examples
	commands = slices.SortedStableFunc(slices.Values(commands), func(a, b *cli.Command) int {
		return slices.Index(common, b.Name) - slices.Index(common, a.Name)
	})
	for _, c := range commands {
		if name == "h" || name == "help" || c.Hidden {
			continue
		}
		if len(c.Subcommands) > 0 {
			if below := commandWith(c.Subcommands, name); below != "" {
				return c.Name + " " + below
			}
		} else if slices.Contains(flagNames(c), name) {
			return c.Name
		}
	}
	return ""
}

func flagNames(c *cli.Command) []string {
	var names []string
	for _, f := range c.Flags {
		names = append(names, f.Names()...)
	}
	return names
}

// didYouMean suggests the known word that is closest to a mistyped one. It returns "" if none is close.
func didYouMean(prefix, typed string, known []string) string {
	near := decode.Suggest(typed, known)
	if near == "" {
		return ""
	}
	return fmt.Sprintf(" (did you mean %q?)", prefix+near)
}
