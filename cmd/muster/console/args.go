package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/pkg/decode"
)

// expandHelp turns "help kv get" into "kv get -h".
func expandHelp(args []string) []string {
	if len(args) < 2 || args[1] != "help" {
		return args
	}
	return slices.Concat(args[:1], args[2:], []string{"-h"})
}

// reorder moves a command's flags in front of its arguments, because the flag parser stops at the first argument. So
// "kv get web/ -recurse" works. Nothing after "--" is a flag.
//
// Some commands keep their order. The value of "kv put" may look like a flag, as in "kv put offset -5", and must never
// be mistaken for one. Commands that run another program pass everything after their first argument to it.
func reorder(commands []*cli.Command, args []string) []string {
	command, at := findCommand(commands, args)
	switch {
	case command == nil:
		return args
	case at+1 < len(args) && isHelp(args[at+1]):
		return args[:at+2]
	case args[at-1] == "kv" && command.Name == "put", at == 1 && slices.Contains(wrapperCommands(), command.Name):
		return args
	}
	var flags, rest []string
	for i := at + 1; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--":
			rest = append(rest, args[i+1:]...)
			i = len(args)
		case isHelp(arg):
			return append(args[:at+1:at+1], arg) // the library would treat the arguments as a help topic
		case len(arg) < 2 || arg[0] != '-':
			rest = append(rest, arg)
		case TakesValue(command, arg):
			if i+1 == len(args) {
				return args // the parser reports the missing value
			}
			flags = append(flags, arg, args[i+1])
			i++
		default:
			flags = append(flags, arg)
		}
	}
	return slices.Concat(args[:at+1], flags, []string{"--"}, rest)
}

// wrapperCommands returns the commands whose arguments are another command line.
func wrapperCommands() []string { return []string{"exec", "lock", "watch"} }

func isHelp(arg string) bool {
	return slices.Contains([]string{"-h", "--h", "-help", "--help"}, arg)
}

// findCommand returns the leaf command that args name, and the index of its name.
func findCommand(commands []*cli.Command, args []string) (*cli.Command, int) {
	for i := 1; i < len(args); i++ {
		at := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.HasName(args[i]) })
		if at < 0 {
			break
		}
		if len(commands[at].Subcommands) == 0 {
			return commands[at], i
		}
		commands = commands[at].Subcommands
	}
	return nil, 0
}

// TakesValue reports whether the flag arg takes the next argument as its value.
func TakesValue(c *cli.Command, arg string) bool {
	name := strings.TrimPrefix(arg[1:], "-")
	for _, f := range c.Flags {
		if slices.Contains(f.Names(), name) {
			doc, ok := f.(cli.DocGenerationFlag)
			return ok && doc.TakesValue()
		}
	}
	return false
}

// consulAlternatives maps each Consul command that muster lacks to advice on what to use instead.
var consulAlternatives = map[string]string{
	"config":          "muster has no config entries. Settings are in the agent's configuration files; check them with \"muster validate\"",
	"connect":         "muster has no service mesh. Programs find each other by DNS; \"muster why NAME\" shows the answer and the reasons",
	"intention":       "muster has no service mesh, so it has no intentions. Firewalls limit who may connect; ACL policies limit who may look up a service (\"muster acl policy\")",
	"license":         "muster needs no license",
	"namespace":       "muster has no namespaces. Put the team into the service's name, and limit access with ACL policies (\"muster acl policy\")",
	"partition":       "muster has no partitions. Use one datacenter for each; \"muster join -wan\" connects them",
	"peering":         "muster has no peerings. Connect datacenters with \"muster join -wan\"",
	"resource":        "muster has no resource API. See \"muster catalog\", \"muster services\" and \"muster kv\"",
	"troubleshoot":    "Use \"muster doctor\" for the agent and the cluster, and \"muster why NAME\" for one name",
	"operator area":   "muster has no network areas. Connect datacenters with \"muster join -wan\"",
	"services export": "muster has no peerings. Connected datacenters see each other's services: \"muster join -wan\"",

	"operator utilization":       "muster needs no license. \"muster operator usage instances\" counts nodes and services",
	"services exported-services": "muster has no peerings. Connected datacenters see all of \"muster catalog services\"",
	"snapshot decode":            "Use \"muster snapshot inspect\", or restore the snapshot into \"muster agent -dev\" and read it there",
}

// guessedCommands maps the names that people try to the commands that they mean. The nearest spelling would be bad
// advice: for "leader", that is "leave".
var guessedCommands = map[string]string{
	"backup":        `"muster snapshot save FILE" backs up the cluster`,
	"health":        `"muster status" shows the health of all services, "muster why NAME" that of one, and "muster doctor" that of the agent`,
	"leader":        `"muster status" names the leader, and "muster operator raft list-peers" lists all servers`,
	"log":           logsAdvice,
	"logs":          logsAdvice,
	"nodes":         `"muster members" lists the agents, and "muster catalog nodes" all nodes`,
	"restore":       `"muster snapshot restore FILE" restores a backup`,
	"services list": `"muster catalog services" lists the services`,
	"undrain":       `"muster drain -end" ends the drain of this node, and with -service ID that of an instance`,
}

const logsAdvice = `"muster monitor" follows the agent's log. With the package, "journalctl -u muster" has its past`

// unknownCommand returns the usage error for an unknown command.
func unknownCommand(c *cli.Context, name string, commands []*cli.Command) error {
	_, group, _ := strings.Cut(c.Command.HelpName, " ")
	typed := strings.TrimSpace(group + " " + name)
	if text := cmp.Or(consulAlternatives[typed], guessedCommands[typed]); text != "" {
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
	for _, f := range c.VisibleFlags() {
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

// CheckArgs returns a usage error if a command has too few or too many arguments. what names them in order. Without
// it, they have the names of the command's help.
func CheckArgs(c *cli.Context, minArgs, maxArgs int, what ...string) error {
	if len(what) == 0 {
		what = strings.Fields(c.Command.ArgsUsage)
	}
	n := c.NArg()
	switch {
	case n < minArgs:
		return Usagef(c, "%s is missing", what[n])
	case n > maxArgs && maxArgs == 0:
		return Usagef(c, "unexpected argument %q", c.Args().First())
	case n > maxArgs:
		return Usagef(c, "unexpected argument %q after %s", c.Args().Get(maxArgs), what[maxArgs-1])
	}
	return nil
}
