package console

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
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
