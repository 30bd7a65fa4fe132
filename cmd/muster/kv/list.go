package kv

import (
	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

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
