// Package resolver implements "muster resolver", which makes this host's resolver forward muster's zones to muster.
package resolver

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/tools/hostdns"
	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Command returns "muster resolver".
func Command(c *console.Console) *cli.Command {
	s := &commandSet{c}
	return &cli.Command{
		Name:        "resolver",
		Usage:       "set up this host's resolver to ask muster for its zones",
		Subcommands: []*cli.Command{s.planCommand(), s.applyCommand(), s.checkCommand(), s.undoCommand()},
	}
}

const forContainers = "set up the containers of this host, instead of its resolver"

func (s *commandSet) planCommand() *cli.Command {
	return &cli.Command{
		Name:        "plan",
		Usage:       "show what apply would write",
		Description: "The exit code is 0 if apply can do it or has nothing to do, and 1 if you must do it by hand.",
		Flags:       console.AgentFlags(append(targetFlags(), withFlag(), rootFlag(), noAnchorsFlag(), containersFlag(forContainers), console.FormatFlag())...),
		Action:      s.plan,
	}
}

func (s *commandSet) applyCommand() *cli.Command {
	return &cli.Command{
		Name:  "apply",
		Usage: "write the resolver's configuration, reload the resolver, and check",
		Description: "apply never touches files that muster did not write, or that someone has edited since. It reverts what the resolver's own checker rejects.\n" +
			"The exit code is 0 if every step of `muster resolver check` then gets muster's answer.",
		Flags: console.AgentFlags(append(targetFlags(), withFlag(), atFlag(), rootFlag(), noAnchorsFlag(), containersFlag(forContainers),
			console.SwitchFlag("dry-run", "show the plan, and write nothing"))...),
		Action: s.apply,
	}
}

func (s *commandSet) checkCommand() *cli.Command {
	return &cli.Command{
		Name:      "check",
		Usage:     "look up a name as programs do, and show where the lookup fails",
		UsageText: s.Name + " resolver check [options] [NAME]",
		Description: "NAME is consul.service.DOMAIN unless given. The check asks muster, the resolver, the servers in resolv.conf, and the system's own lookup, in this order.\n" +
			"If Docker's containers ask the agent, it also asks from their bridges, which needs root.\n" +
			"The exit code is 0 if all give muster's answer.",
		Flags:  console.AgentFlags(append(targetFlags(), withFlag(), atFlag(), rootFlag(), console.FormatFlag())...),
		Action: s.check,
	}
}

func (s *commandSet) undoCommand() *cli.Command {
	return &cli.Command{
		Name:        "undo",
		Usage:       "remove what apply wrote, and reload the resolver",
		Description: "This removes only files that muster wrote and that no one has changed since. It warns of other files that send lookups to muster.",
		Flags: []cli.Flag{
			withFlag(), containersFlag("remove only what apply -containers wrote"), rootFlag(),
			console.SwitchFlag("dry-run", "show what would be removed, and remove nothing"),
		},
		Action: s.undo,
	}
}

// targetFlags returns the flags that choose the zones to forward and the server to forward them to.
func targetFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "domain", Usage: "`ZONE` to ask muster for (repeatable)", DefaultText: "those of the agent"},
		&cli.StringFlag{Name: "dns-addr", Usage: "`ADDRESS:PORT` of muster's DNS", DefaultText: "the agent's"},
		&cli.StringFlag{Name: "dns-tls-name", Usage: "ask muster over TLS, with a certificate for `NAME`", DefaultText: "in plain text"},
		&cli.StringSliceFlag{Name: "reverse", Usage: "`NETWORK` whose reverse zone to ask muster for (repeatable)", DefaultText: "dns_config.reverse_networks of the agent"},
		&cli.StringSliceFlag{Name: "recursor", Usage: "`ADDRESS` to which the agent forwards other names (repeatable)", DefaultText: "recursors of the agent"},
	}
}

func noAnchorsFlag() cli.Flag {
	return console.SwitchFlag("no-trust-anchors", "leave out the zones' trust anchors, before \"muster dnssec disable\"")
}

func withFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "with", Usage: "the `PROGRAM` that resolves names here: " + kindNames(), DefaultText: "detected from resolv.conf",
		Action: func(c *cli.Context, name string) error {
			if !slices.Contains(hostdns.Kinds(), hostdns.Kind(name)) {
				return console.Usagef(c, "-with %q is not one of %s", name, kindNames())
			}
			return nil
		},
	}
}

func kindNames() string {
	var names []string
	for _, k := range hostdns.Kinds() {
		names = append(names, string(k))
	}
	return strings.Join(names, ", ")
}

func rootFlag() cli.Flag {
	return &cli.StringFlag{Name: "root", Usage: "set up a system that is not running, such as an image, below `DIRECTORY`"}
}

func atFlag() cli.Flag {
	return &cli.StringFlag{Name: "at", Usage: "`ADDRESS` or ADDRESS:PORT of the resolver", DefaultText: "detected from the listening sockets"}
}
