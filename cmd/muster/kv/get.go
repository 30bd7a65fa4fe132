package kv

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) getCommand() *cli.Command {
	return &cli.Command{
		Name:      "get",
		Usage:     "print a key's value, or all under a prefix",
		ArgsUsage: "[KEY or PREFIX]",
		Flags: console.ReadFlags(
			console.SwitchFlag("recurse", "print every key that begins with PREFIX"),
			console.SwitchFlag("keys", "print names only"),
			&cli.StringFlag{Name: "separator", Value: "/", Usage: "with -keys, print names only up to the next `STRING`"},
			console.SwitchFlag("detailed", "print flags and indexes too"),
			console.SwitchFlag("base64", "print values in base64"),
		),
		Action: s.get,
	}
}

func (s *commandSet) get(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 1, "KEY"); err != nil {
		return err
	}
	key := keyArgument(c)
	switch {
	case c.Bool("keys") && c.Bool("recurse") && c.Bool("detailed") && c.String("format") != "json":
		return s.printKeys(c, key)
	case c.Bool("keys"):
		separator := c.String("separator")
		if c.Bool("recurse") {
			separator = ""
		}
		return s.printKeyNames(c, key, separator)
	case c.Bool("recurse"):
		return s.printKeys(c, key)
	case key == "":
		return console.Usagef(c, "KEY is missing (a prefix may be empty, with -recurse or -keys)")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	pair, err := agent.Key(c.Context, key, console.Query(c))
	if client.IsNotFound(err) {
		// Scripts tell a missing key from an outage by either line. The second is Consul's.
		return fmt.Errorf("there is no key %q\nError! No key exists at: %s", key, key)
	}
	if err != nil {
		return err
	}
	return s.showValues(c, pair, func(w io.Writer) {
		if c.Bool("detailed") {
			printPair(c, w, pair)
		} else {
			fmt.Fprintln(w, valueText(pair, c.Bool("base64")))
		}
	})
}

func (s *commandSet) printKeys(c *cli.Context, prefix string) error {
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	pairs, err := agent.Keys(c.Context, prefix, console.Query(c))
	if err != nil {
		return err
	}
	if len(pairs) == 0 {
		s.warnOfHiddenKeys(agent)
	}

	return s.showValues(c, pairs, func(w io.Writer) {
		for i := range pairs {
			switch p := &pairs[i]; {
			case !c.Bool("detailed"):
				fmt.Fprintf(w, "%s:%s\n", console.Cell(p.Key), valueText(p, c.Bool("base64")))
			default:
				if i > 0 {
					fmt.Fprintln(w)
				}
				printPair(c, w, p)
			}
		}
	})
}

func (s *commandSet) printKeyNames(c *cli.Context, prefix, separator string) error {
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	names, err := agent.KeyNames(c.Context, prefix, separator, console.Query(c))
	if err != nil {
		return err
	}
	if len(names) == 0 {
		s.warnOfHiddenKeys(agent)
	}

	return s.Show(c, names, func(w io.Writer) {
		for _, name := range names {
			fmt.Fprintln(w, console.Cell(name))
		}
	})
}

// showValues prints values unchanged to files and pipes, and without control characters to terminals.
func (s *commandSet) showValues(c *cli.Context, data any, pretty func(io.Writer)) error {
	if s.Terminal(s.Stdout) != nil {
		return s.Show(c, data, pretty)
	}
	return s.ShowRaw(c, data, pretty)
}

func valueText(p *api.Pair, inBase64 bool) string {
	if inBase64 {
		return base64.StdEncoding.EncodeToString(p.Value)
	}
	return string(p.Value)
}

// printPair prints all fields of a pair. The value comes last, because it may contain tabs and newlines.
func printPair(c *cli.Context, w io.Writer, p *api.Pair) {
	fmt.Fprintf(w, "CreateIndex  %d\nFlags        %d\nKey          %s\nLockIndex    %d\nModifyIndex  %d\nSession      %s\n",
		p.CreateIndex, p.Flags, console.Cell(p.Key), p.LockIndex, p.ModifyIndex, cmp.Or(p.Session, "-"))
	if !c.Bool("keys") {
		fmt.Fprintf(w, "Value        %s\n", valueText(p, c.Bool("base64")))
	}
}

func (s *commandSet) listCommand() *cli.Command {
	return &cli.Command{
		Name:      "list",
		Usage:     "print the names of the keys that begin with PREFIX",
		ArgsUsage: "[PREFIX]",
		Flags: console.ReadFlags(
			&cli.StringFlag{Name: "separator", Usage: "print names only up to the next `STRING`", DefaultText: "none, whole names"},
		),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 1, "PREFIX"); err != nil {
				return err
			}
			return s.printKeyNames(c, keyArgument(c), c.String("separator"))
		},
	}
}
